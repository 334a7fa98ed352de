"""Adding, reading and removing jobs."""

import logging
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Literal

from ._errors import AdmitError, RpcError, ScheduleError, ShedError
from ._options import Entry, check_type, for_proto, parse
from ._rpc import ATTEMPT_TIMEOUT, Rpc
from .v1.decision_pb2 import Shed
from .v1.due_work_service_pb2 import GetEntryRequest, ScheduleRequest, ScheduleResult, UnscheduleRequest
from .v1.entry_pb2 import Entry as StoredEntry
from .v1.entry_pb2 import EntrySpec
from .v1.shedding_pb2 import Shedding

CancelResult = Literal["CANCELLED", "RUNNING", "DONE", "DEAD", "UNKNOWN"]

_ENDED: dict[str, CancelResult] = {"DONE": "DONE", "DEAD": "DEAD", "CANCELLED": "CANCELLED"}
_INVALID_JOB = ("INVALID_FIELD", "UNKNOWN_CATEGORY", "UNKNOWN_TENANT")
_DELETING = "is being deleted"  # in a job's result, only the message tells such a tenant from an unknown one

log = logging.getLogger("admit")


async def schedule(rpc: Rpc, pool: str, entry: Mapping[str, Any]) -> str:
    [result] = await schedule_each(rpc, pool, [entry])
    if isinstance(result, AdmitError):
        raise result
    return result


async def schedule_many(rpc: Rpc, pool: str, entries: Iterable[Mapping[str, Any]]) -> list[str]:
    jobs = list(entries)
    results = await schedule_each(rpc, pool, jobs)
    return all_accepted(jobs, results)


def all_accepted(jobs: Sequence[Mapping[str, Any]], results: Sequence[str | AdmitError]) -> list[str]:
    """Return the results of a bulk call, or raise ScheduleError if any of them is an error."""
    accepted = [result for result in results if isinstance(result, str)]
    if len(accepted) < len(results):
        error = ScheduleError([job.get("key", "") for job in jobs], results)
        error._repeats = any(isinstance(r, str) and not job.get("dedupe") for job, r in zip(jobs, results, strict=True))
        raise error
    return accepted


async def schedule_each(rpc: Rpc, pool: str, entries: Iterable[Mapping[str, Any]]) -> list[str | AdmitError]:
    """Return the status or the error of each job."""
    check_type("pool", pool, str)
    request = ScheduleRequest(pool=pool, entries=[spec(e) for e in entries])
    if not request.entries:
        return []
    timeout = ATTEMPT_TIMEOUT + len(request.entries) / 100  # a large batch takes longer in a busy cluster
    request.request_id = rpc.ids.for_retries(timeout)
    response, _ = await rpc.call(request, timeout=timeout)
    if dead := [entry.key for entry, result in zip(request.entries, response.results, strict=False) if result.dead]:
        log.warning("%d jobs of pool %r will not run: they are dead letters, such as %r", len(dead), pool, dead[0])
    return [_result(result, response.shedding) for result in response.results]


async def unschedule(rpc: Rpc, pool: str, tenant: str, key: str) -> CancelResult:
    try:
        response, _ = await rpc.call(UnscheduleRequest(**parse(Entry, {"tenant": tenant, "key": key}, pool=pool)))
    except RpcError as error:
        if error.reason != "ENTRY_NOT_FOUND":
            raise
        return _ENDED.get(error._outcome, "UNKNOWN")
    return "RUNNING" if response.was_claimed else "CANCELLED"


async def get_entry(rpc: Rpc, pool: str, tenant: str, key: str) -> StoredEntry | None:
    try:
        response, _ = await rpc.call(GetEntryRequest(pool=pool, tenant=tenant, key=key))
    except RpcError as error:
        if error.reason != "ENTRY_NOT_FOUND":
            raise
        return None
    entry: StoredEntry = response.entry
    return entry


def spec(entry: Mapping[str, Any]) -> EntrySpec:
    check_type("entry", entry, Mapping)
    fields = parse(Entry, entry)
    for first, second in (("due_at", "due_in"), ("every", "cadence"), ("deadline_at", "deadline_in")):
        if first in fields and second in fields:  # protobuf would silently keep the last
            raise ValueError(f"set either {first} or {second}, not both")
    if (mode := fields.get("catch_up")) is not None:
        if mode not in ("OLDEST", "LATEST"):
            raise ValueError(f"catch_up must be 'OLDEST' or 'LATEST', got {mode!r}")
        fields["catch_up"] = f"CATCH_UP_{mode}"
    return EntrySpec(**for_proto(fields))


def _result(result: ScheduleResult, shedding: Shedding) -> str | AdmitError:
    if result.status == ScheduleResult.STATUS_SHED:
        shed = ShedError(Shed(reason=result.reason), shedding)
        shed._cause, shed._invalid_job = result.error.message, shed.reason == "NEVER_GRANTABLE"
        shed._refusal_passes = not shed._invalid_job
        return shed
    if result.status == ScheduleResult.STATUS_ERROR:
        code = "INVALID_ARGUMENT" if result.error.reason == "INVALID_FIELD" else "UNKNOWN"  # items have no gRPC status
        error = RpcError(code, result.error.reason, result.error.message)
        error._invalid_job = error.reason in _INVALID_JOB
        error._refusal_passes = error.reason == "UNKNOWN_TENANT" and _DELETING in error.message
        return error
    return ScheduleResult.Status.Name(result.status).removeprefix("STATUS_")
