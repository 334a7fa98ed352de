"""Fair scheduling for Celery: jobs wait in admit, and enter the broker once they are claimed.

A claim passes from the dispatcher to a worker through a single-use ticket in
Redis. The process that deletes the ticket renews and releases the claim.
"""

import json
import logging
import time
import uuid
from collections.abc import Callable, Mapping
from typing import Any, Unpack

import celery
import redis
from celery.exceptions import Ignore
from kombu.exceptions import OperationalError
from kombu.utils import json as payload_json

from ._client import Client
from ._errors import Dead, NotStarted, RpcError, ShedError
from ._options import Event, JobOptions, WorkOptions, check_type, parse
from ._permit import Claim, Permit
from ._signals import stop_event
from ._transport import run_blocking
from .v1 import permit_pb2
from .v1.shedding_pb2 import Shedding

_HEADER = "admit_ticket"
_TICKET_TTL = 600  # seconds until the ticket of a dead dispatcher is deleted
_MAX_RESEND_DELAY = 600

log = logging.getLogger("admit")


class FairQueue:
    """Schedules the tasks of a Celery app in one admit pool, with their arguments in Redis."""

    def __init__(self, app: celery.Celery, client: Client, pool: str, redis_url: str) -> None:
        check_type("app", app, celery.Celery)
        check_type("client", client, Client)
        check_type("pool", pool, str)
        check_type("redis_url", redis_url, str)
        self._app, self._client, self._pool = app, client, pool
        self._redis = redis.Redis.from_url(redis_url, decode_responses=True, socket_timeout=10, max_connections=10_000)
        run = self._run

        class Task(app.Task):  # type: ignore[misc]  # Celery has no type annotations
            def __call__(self, *args: Any, **kwargs: Any) -> Any:
                ticket = (self.request.headers or {}).get(_HEADER)
                if ticket is None:
                    return super().__call__(*args, **kwargs)
                return run(ticket, self.request, lambda: super(Task, self).__call__(*args, **kwargs))

        self.Task: type = Task
        """The base class for tasks: `@app.task(base=queue.Task)`."""

    def enqueue(self, tenant: str, signature: celery.Signature, **options: Unpack[JobOptions]) -> str:
        """Schedule `task.s(...)` for a tenant. Returns the entry's key, which is also the Celery task ID."""
        parse(JobOptions, options, tenant=tenant)
        check_type("signature", signature, celery.Signature)
        if not isinstance(self._app.tasks.get(signature.task), self.Task):
            raise TypeError(f"task {signature.task} must be declared with base=queue.Task")
        if timing := {"eta", "countdown", "expires"} & signature.options.keys():
            names = ", ".join(sorted(timing))
            raise ValueError(f"remove {names} from the signature; use due_at, due_in, deadline_at or deadline_in")
        key = str(uuid.uuid4())
        self._redis.set(self._key("job", key), payload_json.dumps(dict(signature)))
        try:
            self._client.schedule(self._pool, tenant, key, **options)
        except (RpcError, ShedError, ValueError) as error:
            if not (isinstance(error, RpcError) and error.transient):  # otherwise the entry may exist
                self._redis.delete(self._key("job", key))
            raise
        return key

    def dispatch(self, prefetch: int = 4, **options: Unpack[WorkOptions]) -> None:
        """Send jobs to Celery in fair order until stopped. At most `prefetch` wait for a worker."""
        with stop_event(options.get("stop")) as stop:
            options["stop"] = stop
            self._client.work(self._pool, lambda claim: self._hand_over(claim, stop), prefetch, **options)

    def _key(self, kind: str, name: str) -> str:
        return f"admit:{self._pool}:{kind}:{name}"

    def _hand_over(self, claim: Claim, stop: Event) -> None:
        ticket = uuid.uuid4().hex

        def stopping() -> bool:
            return stop.is_set() or claim.lost.is_set()

        payload = None
        while not stopping():
            try:
                payload = payload or self._issue(ticket, claim)
                if not self._publish_until_taken(ticket, claim, payload, stopping):
                    break
            except (redis.RedisError, OperationalError) as error:  # an outage must not use up attempts
                log.warning("sending job %r to Celery failed, retrying: %s", claim.key, error)
                time.sleep(1)
            else:
                claim._owner = None
                return
        if payload is None or self._redis.delete(self._key("ticket", ticket)):
            raise NotStarted
        claim._owner = None

    def _issue(self, ticket: str, claim: Claim) -> Mapping[str, Any]:
        """Store the ticket and return the job's payload."""
        payload = self._redis.get(self._key("job", claim.key))
        if payload is None:
            raise Dead(f"Redis has no payload at {self._key('job', claim.key)}")
        permit = {name: getattr(claim, name) for name in ("token", "fence", "pool", "tenant", "lane")}
        self._redis.set(self._key("ticket", ticket), json.dumps(permit), ex=_TICKET_TTL)
        return dict(payload_json.loads(payload))

    def _publish_until_taken(
        self, ticket: str, claim: Claim, payload: Mapping[str, Any], stopping: Callable[[], bool]
    ) -> bool:
        signature = self._app.signature(payload)
        headers = {**signature.options.get("headers", {}), _HEADER: ticket}
        send_at, delay = 0.0, claim._ttl
        while self._redis.expire(self._key("ticket", ticket), _TICKET_TTL):
            if stopping():
                return False
            if time.monotonic() >= send_at:  # a killed worker takes its prefetched messages with it
                signature.apply_async(task_id=claim.key, headers=headers)
                send_at, delay = time.monotonic() + delay, min(delay * 2, _MAX_RESEND_DELAY)
            self._redis.blpop([self._key("taken", ticket)], timeout=1)
        return True

    def _run(self, ticket: str, request: Any, body: Callable[[], Any]) -> Any:
        taken = self._key("taken", ticket)
        redeem = self._redis.pipeline()
        redeem.getdel(self._key("ticket", ticket))
        redeem.rpush(taken, 1)
        redeem.expire(taken, 60)
        stored = redeem.execute()[0]
        if stored is None:
            raise Ignore("duplicate or withdrawn message")
        # With no time left on it, the permit is renewed before the task starts.
        message = permit_pb2.Permit(state=permit_pb2.PERMIT_STATE_LIVE, **json.loads(stored))
        permit = request.admit_permit = Permit(message, Shedding(), time.monotonic())
        leases = self._client._connection.blocking
        run_blocking(leases.hold([permit]))
        try:
            if not permit._usable():
                raise Ignore("the claim expired or was cancelled")
            result = body()
        except BaseException as error:
            run_blocking(leases.finish(permit, error))
            raise
        run_blocking(leases.finish(permit, None))
        self._redis.delete(self._key("job", request.id))
        return result
