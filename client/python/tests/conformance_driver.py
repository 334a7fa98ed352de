"""The driver for e2e/conformance. Usage: conformance_driver.py sync|asyncio POOL"""

import asyncio
import json
import os
import re
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import aclosing, closing, contextmanager
from datetime import datetime, timedelta, timezone

import admit
from admit.asgi import AdmitMiddleware

MODE, POOL = sys.argv[1:]
ZONE = timezone(timedelta(hours=9))  # not UTC, so that a dropped offset shows
SESSION = not os.environ.get("DRIVER_UNARY")
MAX_THREADS = 1500
NEXT_RUN = datetime(2100, 1, 1, 9, tzinfo=ZONE)
RETURNED = {"returns_snooze": admit.Snooze(3600), "returns_error": OSError()}
outcomes, permits = {}, {}
stop = threading.Event()


class Failed(Exception):
    pass


def emit(*words):
    os.write(1, f"{' '.join(words)}\n".encode())


@contextmanager
def report(name):
    try:
        yield
        emit(name, "ok")
    except admit.ShedError as e:
        details = f"limit={e.limits[0].name} retry={e.retry_after / 3600:.0f}h lanes={len(e.shedding.lanes)}"
        emit(name, "shed", e.reason, details)
    except admit.ScheduleError as e:
        statuses = " ".join("SHED" if isinstance(result, admit.ShedError) else result for result in e.results)
        emit(name, f"{statuses}: {e}")
    except admit.EventsExpired as e:
        emit(name, f"expired offset={e.offset} first={e.first_offset}")
    except admit.LeaseLost:
        emit(name, "lost")
    except admit.RpcError as e:
        emit(name, "invalid" if e.code == "INVALID_ARGUMENT" else f"error {e!r}")
    except Exception as e:
        known = {admit.Throttled: "throttled", Failed: "failed"}
        emit(name, known.get(type(e), f"error {e!r}"))


def call(client, command, job):
    """Call either client; their methods take the same arguments."""

    def handle(*claims):
        return job("+".join(sorted(f"{c.key}#{c.attempt}" for c in claims)), *claims)

    def handle_call(claims):
        for claim in claims:
            if claim.tenant == "acme":
                claim.fail(admit.Dead())
        return handle(*claims)

    ttl = command.get("ttl")
    match command["op"]:
        case "take":
            keys = {command["key"]: "ann"} if "key" in command else {}
            return client.take(POOL, "acme", wait=command["wait"], keys=keys)
        case "permit":
            return client.permit(POOL, "acme", wait=command["wait"], ttl=ttl, dedupe_key=command["id"])
        case "reserve":
            if_lost = {"cost_if_lost": 50, "costs_if_lost": {"output": 30}}
            return client.permit(POOL, "acme", worker_id=command["id"], cost=800, costs={"output": 600}, **if_lost)
        case "burst":
            pool, tenants = command.get("pool") or POOL, command["tenants"]
            return [client.permit(pool, f"{command['id']}-{n % tenants}") for n in range(command["count"])]
        case "schedule":
            due_at = datetime.fromtimestamp(command["at"], ZONE)
            return client.schedule(POOL, "acme", command["id"], due_at=due_at, rerun=command.get("rerun"))
        case "bulk":
            keys = [f"{command['id']}{n}" for n in range(command["count"])]
            return client.schedule_many(POOL, [{"tenant": "acme", "key": key} for key in keys])
        case "run_now":
            return client.run_now(POOL, "acme", command["id"])
        case "delete":
            return client.delete_tenant(POOL, "acme")
        case "fan_out":
            good = {"tenant": "globex", "key": command["id"], "due_in": 3600, "dedupe": command["dedupe"]}
            jobs = [good, {"tenant": "globex", "key": "bad", "category": "typo"}]
            return client.work(POOL, lambda _: client.schedule_many(POOL, jobs), stop=stop)
        case "work":
            return client.work(POOL, handle, command["concurrency"], ttl=ttl, stop=stop)
        case "batch":
            return client.work_batches(POOL, lambda claims: handle(*claims), size=command["concurrency"], stop=stop)
        case "calls":
            return client.work_batches(POOL, handle_call, size=3, ttl=ttl, stop=stop)
        case "publish":
            return client.publish(POOL, command["type"], tenant="acme", key=command["id"])
        case "watch":
            start = {"from_offset": command.get("from"), "consumer": command.get("consumer")}
            return client.events(POOL, types=[command["type"]], tenant="acme", stop=stop, **start)


def finished(name, held):
    outcome = outcomes.get(name)
    if outcome == "grouped":
        raise ExceptionGroup("the calls failed", [Failed(), admit.Dead(), admit.Throttled(600)])
    if outcome == "nothing":
        raise ExceptionGroup("the polls found nothing", [admit.NothingFound(), admit.NothingFound()])
    snoozes = {"snoozed": admit.Snooze(3600), "snoozed_until": admit.Snooze(until=NEXT_RUN)}
    snoozes["refunded"] = admit.Snooze(3600, refund=True)
    if error := {"failed": Failed(), "throttled": admit.Throttled(600), **snoozes}.get(outcome):
        raise error
    if outcome == "again":
        for claim in held:
            claim.set_next_run(NEXT_RUN)
    return outcome in ("done", "again", *RETURNED)


async def async_job(name, *held):
    emit(name, "started")
    while not finished(name, held):
        try:
            await asyncio.sleep(0.02)
        except asyncio.CancelledError:
            emit(name, "interrupted")
    return RETURNED.get(outcomes[name])


class Web:
    """An ASGI application behind the middleware, in an event loop of its own."""

    def __init__(self, command):
        self.client, self.loop = admit.AsyncClient(session=SESSION), asyncio.new_event_loop()
        options = {"fail_open": command["fail_open"], "timeout": command["timeout"], "ttl": command.get("ttl")}
        self.middleware = AdmitMiddleware(self.app, client=self.client, pool=POOL, tenant=lambda _: "acme", **options)
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def start(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop)

    async def app(self, scope, _receive, send):
        if scope["command"]["hold"]:
            await async_job(scope["command"]["id"])
        await send({"type": "http.response.start", "status": 200})

    async def request(self, command):
        sent = asyncio.Queue()
        await self.middleware({"type": "http", "command": command}, None, sent.put)
        start = sent.get_nowait()
        headers = {name.decode(): value.decode() for name, value in start.get("headers", ())}
        state = re.sub(r"\d+$", lambda seconds: f"{int(seconds[0]) / 3600:.0f}h", headers.get("ratelimit", ""))
        emit(command["id"], f"{start['status']} {headers.get('ratelimit-policy', '')} {state}".strip())

    async def stats(self, command):
        s = self.middleware.stats
        while command["wait"] and s.breaker_open:
            await asyncio.sleep(0.02)
        state = "open" if s.breaker_open else "closed"
        emit(command["id"], f"failed_open={s.failed_open} failed_closed={s.failed_closed} breaker={state}")


def read_commands(start):
    web = None
    for command in map(json.loads, sys.stdin):
        if command["op"] == "middleware":
            web = Web(command)
        elif command["op"] in ("request", "stats"):
            web.start(getattr(web, command["op"])(command))
        elif command["op"] == "finish":
            outcomes[command["id"]] = command["outcome"]
        elif command["op"] == "cost":
            with report(command["id"]):
                permits[command["id"]].set_actual_cost(command["count"])
        elif command["op"] == "meter":
            with report(command["id"]):
                costs = {command["meter"]: command["count"]} if "meter" in command else {}
                permits[command["id"]].set_actual_costs(costs)
        elif command["op"] == "stop":
            stop.set()
            emit("stopping")
        else:
            start(command)
    if web:
        web.start(web.client.close()).result()


def main_sync():
    def job(name, *held):
        emit(name, "started")
        interrupted = False
        while not finished(name, held):
            time.sleep(0.02)
            try:
                for permit in held:
                    if permit._batch:  # a lone job's check would leave it unfinished
                        permit.check()
                stopped = bool(held) and held[0].lost.is_set()
            except admit.LeaseLost:
                stopped = True
            if stopped and not interrupted:
                interrupted = True
                emit(name, "interrupted")
        return RETURNED.get(outcomes[name])

    def hold(scope):
        with scope:
            time.sleep(0.001)

    def run(command):
        with report(command["id"]):
            result = call(client, command, job)
            if command["op"] in ("permit", "reserve"):
                with result as permit:
                    permits[command["id"]] = permit
                    job(command["id"], permit)
            elif command["op"] == "burst":
                with ThreadPoolExecutor(MAX_THREADS) as threads:
                    list(threads.map(hold, result))
            elif command["op"] == "watch":
                with closing(result):
                    for event in result:
                        job(f"{event.key}@{event.offset}")
            elif command["op"] == "run_now":
                emit(command["id"], result)

    with admit.Client(session=SESSION) as client:
        read_commands(lambda command: threading.Thread(target=run, args=[command]).start())


async def main_asyncio():
    async def hold(scope):
        async with scope:
            await asyncio.sleep(0.001)

    async def run(command):
        with report(command["id"]):
            result = call(client, command, async_job)
            if command["op"] in ("permit", "reserve"):
                async with result as permit:
                    permits[command["id"]] = permit
                    await async_job(command["id"], permit)
            elif command["op"] == "burst":
                await asyncio.gather(*map(hold, result))
            elif command["op"] == "watch":
                async with aclosing(result):
                    async for event in result:
                        await async_job(f"{event.key}@{event.offset}")
            elif command["op"] == "run_now":
                emit(command["id"], await result)
            else:
                await result

    loop = asyncio.get_running_loop()
    async with admit.AsyncClient(session=SESSION) as client:
        await asyncio.to_thread(read_commands, lambda command: asyncio.run_coroutine_threadsafe(run(command), loop))


if MODE == "sync":
    main_sync()
else:
    asyncio.run(main_asyncio())
