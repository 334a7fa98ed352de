"""Passes a claim to a Celery worker, through a single-use ticket in Redis.

A worker that takes the ticket to start the task renews and releases the claim. Otherwise the dispatcher does.
"""

import logging
import time
import uuid
from collections.abc import Callable
from enum import Enum, auto

import celery
from kombu.exceptions import OperationalError
from redis import RedisError

from .._errors import Dead, NotStarted, Snooze
from .._options import Event
from .._permit import Claim
from .callers import Callers
from .jobs import Jobs
from .store import ATTEMPTS_HEADER, HEADER, Fate, Payload
from .workers import Workers

_MAX_RESEND_DELAY = 600
_FIRST_CHECK, _MAX_CHECK_DELAY = 2, 30  # seconds until the workers are asked why a message has not started
_UNSERVED_DELAY = 15  # seconds until a job for a queue without workers is tried again

log = logging.getLogger("admit")


class _GaveUp(Enum):
    STOPPING = auto()
    UNSERVED = auto()
    LOST = auto()


class Dispatcher:
    def __init__(self, app: celery.Celery, jobs: Jobs, callers: Callers, stop: Event) -> None:
        self._app, self._jobs, self._store, self._callers, self._stop = app, jobs, jobs.store, callers, stop
        self._workers = Workers(app)
        self._warned_at = -float(_UNSERVED_DELAY)

    def hand_over(self, claim: Claim) -> None:
        def stopping() -> bool:
            return self._stop.is_set() or claim.lost.is_set()

        claim._stops_in_outage = True  # its task has not started, and a worker cannot start it without admit
        ticket, payload = uuid.uuid4().hex, None
        while True:
            try:
                if payload is None and stopping():
                    raise NotStarted
                payload = payload or self._issue(ticket, claim)
                end = self._deliver(ticket, claim, payload, stopping)
                if isinstance(end, Fate) or self._store.withdraw(ticket):
                    break
            except (RedisError, OperationalError) as error:  # an outage must not use up attempts
                log.warning("sending job %r to Celery failed, retrying: %s", claim.key, error)
                if payload and stopping() and isinstance(error, RedisError):
                    claim._owner = None  # a worker may own the claim now; if none does, it expires
                    return
                time.sleep(1)
        self._settle(claim, payload, end)

    def _issue(self, ticket: str, claim: Claim) -> Payload:
        payload = self._store.get(claim.key)
        if payload is None or payload.tenant not in (None, claim.tenant):
            error = Dead(f"Redis has no payload for tenant {claim.tenant!r} at {self._store.job_key(claim.key)}")
            if payload is None:
                self._callers.payload_lost(claim.key, error)
            raise error
        if payload.done:
            self._jobs.remove(claim.tenant, payload)
            raise NotStarted
        if claim.attempt > 1 and not self._store.unreported([claim.key]):  # a redrive would start from 1
            raise Dead("a worker has reported its failure, as after its time limit, but could not release its claim")
        if self._store.issue(ticket, claim) and payload.signature["options"].get("retries"):
            afresh = Payload.encode(claim.key, claim.tenant, self._app.signature(payload.signature).set(retries=0))
            return afresh if self._store.swap(payload, afresh) else payload
        return payload

    def _deliver(self, ticket: str, claim: Claim, payload: Payload, stopping: Callable[[], bool]) -> Fate | _GaveUp:
        signature = self._app.signature(payload.signature)
        route = self._workers.route(signature)
        if stopping() or self._workers.still_unserved(route):
            return self._store.wait(ticket, block=False) or (_GaveUp.STOPPING if stopping() else _GaveUp.UNSERVED)
        headers = {**signature.options.get("headers", {}), HEADER: ticket, ATTEMPTS_HEADER: claim._stated_max_attempts}
        send_at, resend_delay = 0.0, claim._ttl
        check_at, check_delay, lost_before = time.monotonic() + _FIRST_CHECK, _FIRST_CHECK, False
        while not stopping():
            if time.monotonic() >= send_at:  # resend, because a killed worker loses its prefetched messages
                signature.apply_async(task_id=claim.key, headers=headers)
                send_at, resend_delay = time.monotonic() + resend_delay, min(resend_delay * 2, _MAX_RESEND_DELAY)
            if fate := self._store.wait(ticket):
                return fate
            if time.monotonic() < check_at:
                continue
            if self._workers.unserved(route.queue):
                return _GaveUp.UNSERVED
            if not self._workers.lost(signature, route, claim.key):
                check_delay = min(check_delay * 2, _MAX_CHECK_DELAY)
            elif lost_before:
                return _GaveUp.LOST
            elif fate := self._store.wait(ticket, block=False):
                return fate
            else:
                send_at, check_delay, lost_before = 0, _FIRST_CHECK, True
            check_at = time.monotonic() + check_delay
        return _GaveUp.STOPPING

    def _settle(self, claim: Claim, payload: Payload, end: Fate | _GaveUp) -> None:
        """Leave the claim to the worker that started it, or raise the exception that selects its outcome."""
        match end:
            case Fate.STARTED:
                claim._owner = None
                return
            case Fate.DEAD:
                raise Dead("a worker does not know the task, or failed before it started")
            case Fate.FAILED | _GaveUp.LOST:
                raise RuntimeError("the workers dropped the message without running it; see their logs")
            case Fate.CANCELLED:
                self._jobs.remove(claim.tenant, payload)
            case _GaveUp.UNSERVED:
                self._warn_unserved(payload)
                raise Snooze(_UNSERVED_DELAY, refund=True)
            case _GaveUp.STOPPING if claim._past_hold:
                claim.check()
        raise NotStarted

    def _warn_unserved(self, payload: Payload) -> None:
        signature = self._app.signature(payload.signature)
        if time.monotonic() - self._warned_at >= _UNSERVED_DELAY:
            self._warned_at = time.monotonic()
            log.warning("no worker consumes queue %r; its jobs wait in admit", self._workers.route(signature).queue)
