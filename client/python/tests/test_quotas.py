"""Meters, keys, reported limits, deadlines and RateLimit headers."""

import asyncio
import threading
from datetime import UTC, datetime, timedelta, timezone

import pytest
from programs import TESTS, entries, until

import admit
from admit.asgi import AdmitMiddleware

FREE = {"costs": {"input": 0, "output": 0}, "report_limits": True, "wait": 0}


@pytest.fixture
def node(start_node):
    return start_node("--policy-file", TESTS / "quotas.yaml")


def hours(n):
    return pytest.approx(n * 3600, abs=120)


def left(permit):
    return {limit.bucket: limit.remaining for limit in permit.limits}


def test_meters_are_charged_settled_and_lowered(client):
    with client.permit("llm", "acme", costs={"input": 300, "output": 50}, report_limits=True) as permit:
        assert admit.BucketLimit("input", "POOL", 1000, 700, hours(300)) in permit.limits
        permit.set_actual_costs({"output": 10})
        permit.set_observed({"input": 200})
    assert left(client.take("llm", "acme", **FREE)) == {"input": 200, "output": 90}
    assert client.take("llm", "acme").limits == []


def test_lower_costs(client):
    with client.permit("llm", "acme", costs={"input": 300, "output": 50}) as permit:
        client.lower_costs(permit, costs={"output": 10})
        assert left(client.take("llm", "acme", **FREE)) == {"input": 700, "output": 90}
    with pytest.raises(admit.LeaseLost):
        client.lower_costs(permit, costs={"output": 5})


def test_lower_costs_with_asyncio(node):
    async def lowered():
        async with admit.AsyncClient() as client, client.permit("trial", "acme", cost=5) as permit:
            await client.lower_costs(permit, cost=2)
            return left(await client.take("trial", "acme", report_limits=True, wait=0))

    assert asyncio.run(lowered()) == {"calls": 2}


def test_unbilled_call_costs_no_allowance(client: admit.Client) -> None:
    with client.permit("trial", "acme", cost=3) as permit:
        permit.set_unbilled()
    assert left(client.take("trial", "acme", report_limits=True)) == {"calls": 4}


def test_overloaded_lowers_an_adaptive_limit(client):
    limits = []
    for call in range(8):
        with client.permit("adaptive", "acme", report_limits=True) as permit:
            limits.append(permit.limits[0].capacity)
            if call > 0:
                permit.set_overloaded()
    assert limits == [1, 2, 2, 2, 2, 2, 2, 1]


def test_meters_with_asyncio(node):
    async def main():
        async with admit.AsyncClient() as client:
            async with client.permit("llm", "acme", costs={"input": 300, "output": 50}) as permit:
                permit.set_actual_costs({"input": 400, "output": 0})
            return await client.take("llm", "acme", keys={"user": "ada"}, **FREE)

    assert left(asyncio.run(main())) == {"input": 600, "output": 100, "per-user": 1}


def test_wrong_name_is_logged_and_the_permit_released(client, caplog):
    for _ in range(2):
        with client.permit("single", "acme", wait=0) as permit:
            permit.set_observed({"typo": 1})
    assert "typo" in caplog.text


def test_key_rate_and_fair_share(client):
    for user in ("zoë", "zoë", "ada"):
        client.take("llm", "acme", keys={"user": user}, wait=0)
    with pytest.raises(admit.ShedError, match=r"KEY_RATE \(per-user\)"):
        client.take("llm", "acme", keys={"user": "zoë"}, wait=0)
    with pytest.raises(admit.ShedError, match="FAIR_SHARE"):
        for _ in range(10):
            client.take("protected", "heavy", wait=0)


def test_entry_costs(client):
    seen, stop = {}, threading.Event()

    def handle(claim):
        seen[claim.key] = (claim.cost, claim.costs)
        if claim.costs:
            claim.set_actual_costs({"input": 100})
        if len(seen) == 2:
            stop.set()

    client.schedule("llm", "acme", "costly", cost=7, costs={"input": 300}, deadline_in=timedelta(hours=1))
    client.schedule("llm", "acme", "plain")
    client.work("llm", handle, stop=stop)
    assert seen == {"costly": (7, {"input": 300}), "plain": (1, {})}
    assert left(client.take("llm", "acme", **FREE)) == {"input": 899, "output": 92}


def test_entry_deadlines(client):
    tomorrow = datetime.now(timezone(timedelta(hours=9))) + timedelta(days=1)
    client.schedule("llm", "acme", "fresh", deadline_at=tomorrow)
    client.schedule("llm", "acme", "stale", deadline_in=0.05)
    assert list(until(lambda: entries("dead", "llm"))) == ["stale"]
    assert abs(datetime.fromisoformat(entries("due", "llm")["fresh"]["deadline_at"]) - tomorrow) < timedelta(minutes=1)


def test_bad_input(client):
    with client.permit("llm", "acme") as permit:
        for message, call in {
            "costs must be Mapping": lambda: client.take("llm", "a", costs=3),
            r"costs\['input'\] must be int": lambda: client.take("llm", "a", costs={"input": 1.5}),
            r"keys\['user'\] must be str": lambda: client.take("llm", "a", keys={"user": 7}),
            "a name in keys must be str": lambda: client.take("llm", "a", keys={7: "ada"}),
            "report_limits must be bool": lambda: client.take("llm", "a", report_limits=1),
            "no time zone": lambda: client.schedule("llm", "a", "k", deadline_at=datetime.now()),
            "not both": lambda: client.schedule("llm", "a", "k", deadline_at=datetime.now(UTC), deadline_in=1),
            "must be from 0": lambda: permit.set_actual_costs({"input": -1}),
            "got 'in put'": lambda: permit.set_observed({"in put": 1}),
            "at most 32": lambda: permit.set_observed({str(n): n for n in range(33)}),
        }.items():
            with pytest.raises((TypeError, ValueError), match=message):
                call()
    with pytest.raises(admit.RpcError, match=r"INVALID_FIELD.*typo"):
        client.take("llm", "acme", costs={"typo": 1})


@pytest.mark.parametrize("rate_only", [False, True])
def test_rate_limit_headers(client, rate_only):
    def get(user, pool="llm", own=(), **options):
        async def app(scope, receive, send):
            await send({"type": "http.response.start", "status": 200, "headers": iter(own)})

        async def main():
            sent = asyncio.Queue()
            async with admit.AsyncClient() as client:
                middleware = AdmitMiddleware(
                    app,
                    client=client,
                    pool=pool,
                    tenant=lambda _: "acme",
                    request_options=lambda scope: {"keys": {"user": scope["user"]}},
                    **{"rate_only": rate_only, **options},
                )
                await middleware({"type": "http", "user": user}, None, sent.put)
            return sent.get_nowait()

        start = asyncio.run(main())
        numbers = (b"ratelimit-limit", b"ratelimit-remaining", b"ratelimit-reset")
        return start["status"], *(int(value) for name, value in start["headers"] if name in numbers)

    assert get("ada") == (200, 2, 1, hours(1))
    assert get("ada") == (200, 2, 0, hours(2))
    assert get("ada") == (429, 2, 0, hours(1))
    assert get("ada", rate_limit_headers=False) == (429,)
    assert get("bob", costs={"input": 898}) == (200, 2, 1, hours(1))  # input has less left, but is shared
    assert get("ada", costs={"input": 105}) == (429, 2, 0, hours(1))
    assert get("eve", rate_limit_headers=False, report_limits=True) == (200,)
    assert get("eve", own=[(b"ratelimit-limit", b"7")]) == (200, 7)
    assert get("x" * 257) == (400,)
    with client.permit("single", "acme"):
        assert get("ada", "single", rate_only=False) == (429,)
