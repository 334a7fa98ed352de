"""Keeps a job in admit (its entry) consistent with its payload in Redis."""

import uuid
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Any, NamedTuple, cast

import celery
from celery.utils.time import maybe_iso8601, maybe_make_aware

from .. import _schedule
from .._client import Client
from .._errors import AdmitError, RpcError, Snooze
from .._transport import run_blocking
from ..v1 import entry_pb2
from .store import HEADER, Payload, Store


class DuplicateTask(AdmitError):
    """A job with this task ID is queued, running or dead-lettered, or another tenant has the ID."""


class NewJob(NamedTuple):
    payload: Payload
    entry: dict[str, Any]


def prepare(app: celery.Celery, tenant: str, signature: Mapping[str, Any], options: Mapping[str, Any]) -> NewJob:
    """Split a signature into a payload and an entry. Its timing goes to the entry, because jobs wait in admit."""
    sent = dict(signature["options"])
    key = sent.pop("task_id", None) or str(uuid.uuid4())
    entry = {name: value for name, value in options.items() if value is not None} | {"tenant": tenant, "key": key}
    countdown, eta, expires = (sent.pop(name, None) for name in ("countdown", "eta", "expires"))
    if countdown or eta:
        if entry.keys() & {"due_at", "due_in"}:
            raise ValueError("set either the signature's countdown or eta, or due_at or due_in, not both")
        entry |= {"due_in": max(countdown, 0)} if countdown else {"due_at": _time(app, eta)}
    if expires is not None:
        if entry.keys() & {"deadline_at", "deadline_in"}:
            raise ValueError("set either the signature's expires, or deadline_at or deadline_in, not both")
        entry["deadline_at"] = _time(app, expires)
    sent["headers"] = {name: value for name, value in (sent.get("headers") or {}).items() if name != HEADER}
    _schedule.spec(entry)
    return NewJob(Payload.encode(key, tenant, {**signature, "options": sent}), entry)


class Successor(NamedTuple):
    """What `retry` or `replace` asked to run next as the same job, and when."""

    payload: Payload
    snooze: Snooze


def prepare_successor(app: celery.Celery, tenant: str, signature: Mapping[str, Any]) -> Successor:
    payload, entry = prepare(app, tenant, signature, {})
    if expires := entry.get("deadline_at"):  # the job keeps its own deadline, so Celery must enforce this one
        timed = app.signature(payload.signature).set(expires=expires.isoformat())
        payload = Payload.encode(payload.key, tenant, timed)
    return Successor(payload, Snooze(until=entry["due_at"]) if "due_at" in entry else Snooze(entry.get("due_in", 0)))


def _time(app: celery.Celery, value: float | str | datetime) -> datetime:
    if isinstance(value, int | float):
        return datetime.now(UTC) + timedelta(seconds=value)
    return cast(datetime, maybe_make_aware(maybe_iso8601(value), app.timezone))


class Jobs:
    def __init__(self, client: Client, pool: str, store: Store) -> None:
        self.client, self.pool, self.store = client, pool, store

    def entry(self, tenant: str, key: str) -> entry_pb2.Entry | None:
        return run_blocking(_schedule.get_entry(self.client._connection.blocking.rpc, self.pool, tenant, key))

    def add(self, jobs: Sequence[NewJob]) -> list[str | AdmitError]:
        """Store and schedule up to 1,000 jobs. Returns the key or the error of each."""
        results: list[str | AdmitError] = [job.payload.key for job in jobs]
        stored: dict[str, int] = {}
        for i, (job, added) in enumerate(zip(jobs, self.store.add([job.payload for job in jobs]), strict=True)):
            key = job.payload.key
            if key in stored:
                holder = jobs[stored[key]].payload
            else:
                holder = job.payload if added else self._take_over(job.payload)
            if holder is job.payload:
                stored[key] = i
            elif holder.tenant not in (None, job.payload.tenant):
                results[i] = DuplicateTask(f"task ID {key!r} is in use by another tenant; put the tenant in the ID")
            elif not job.entry.get("dedupe"):
                results[i] = DuplicateTask(f"task ID {key!r} is in use; choose another, or pass dedupe=True to skip it")
        # Two producers of one task ID can both get here. A rerun would find the payload gone, and report a failure.
        entries = [jobs[i].entry | {"rerun": False} for i in stored.values()]
        try:
            statuses = run_blocking(_schedule.schedule_each(self.client._connection.blocking.rpc, self.pool, entries))
        except RpcError as error:
            if not error.transient:  # after a transient error the jobs may be scheduled, so keep their payloads
                for i in stored.values():
                    self.store.swap(jobs[i].payload, None)
            raise
        for i, status in zip(stored.values(), statuses, strict=True):
            if isinstance(status, AdmitError):
                results[i] = status
                self.store.swap(jobs[i].payload, None)
            elif status == "DUPLICATE" and not self._is_scheduled(jobs[i].payload):
                self.store.swap(jobs[i].payload, None)
        return results

    def _take_over(self, new: Payload) -> Payload:
        """Replace the payload of the tenant's earlier job with this ID if that job is gone. Return the one that stays.

        Another tenant's payload always stays, because its producer may be about to schedule it.
        """
        while (old := self.store.get(new.key)) is None:
            if self.store.add([new])[0]:
                return new
        replaced = old.tenant == new.tenant and not self._is_scheduled(old) and self.store.swap(old, new)
        return new if replaced else old

    def _is_scheduled(self, payload: Payload) -> bool:
        return payload.tenant is None or self.entry(payload.tenant, payload.key) is not None

    def remove(self, tenant: str, payload: Payload) -> _schedule.CancelResult:
        result = self.client.unschedule(self.pool, tenant, payload.key)
        if not self.store.swap(payload, None) and (retry := self.store.get(payload.key)) and retry.tenant == tenant:
            self.remove(tenant, retry)  # a running attempt has just stored it
        return result
