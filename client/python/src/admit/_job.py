"""Following one job to its end, redriving it and running it now."""

import math
import time
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Literal

from ._options import Duration, check_type, seconds
from ._rpc import Rpc
from ._schedule import get_entry
from .v1 import entry_pb2
from .v1.due_work_service_pb2 import DeadFilter, RedriveRequest, RunNowRequest
from .v1.finished_pb2 import FinishedJob, ListFinishedRequest

State = Literal["QUEUED", "RUNNING", "DONE", "DEAD", "CANCELLED", "UNKNOWN"]

_FIRST_POLL, _LONGEST_POLL = 0.05, 1.0
_STATES: dict[int, State] = {
    entry_pb2.ENTRY_STATE_QUEUED: "QUEUED",
    entry_pb2.ENTRY_STATE_CLAIMED: "RUNNING",
    entry_pb2.ENTRY_STATE_DEAD: "DEAD",
}
_OUTCOMES: dict[int, State] = {
    FinishedJob.OUTCOME_DONE: "DONE",
    FinishedJob.OUTCOME_DEAD: "DEAD",
    FinishedJob.OUTCOME_CANCELLED: "CANCELLED",
}


@dataclass(frozen=True)
class Job:
    """The status of the latest job with a key. UNKNOWN means it was never scheduled, or ended and left no record."""

    state: State
    attempts: int = 0  #: Attempts spent, including a running one. A redrive or a new occurrence resets it.
    worker_id: str = ""  #: The worker that runs it, or ended it.
    failure_code: str = ""  #: The code of the last failed attempt. Empty once the job is DONE or CANCELLED.
    stopped_by: str = ""  #: The key of the dead letter that this ordered job waits for.
    due_at: datetime | None = None  #: If it is QUEUED, when it can next start.
    finished_at: datetime | None = None
    #: Seconds from when it was first due until its last attempt began, or until it ended in the queue. This field and
    #: the next two are None until the job has ended, if it left no record, and in a list of jobs.
    waited: float | None = None
    throttles: int | None = None  #: Its 429s, which use no attempt.
    last_failure_code: str | None = None  #: Like `failure_code`, but kept if the job then ends as DONE or CANCELLED.
    #: If it is UNKNOWN, how far back the tenant's records go, in each lane that has any. The job may have ended
    #: earlier, or in another lane.
    records_since: Mapping[str, datetime] | None = field(default=None, compare=False)


async def get(rpc: Rpc, pool: str, tenant: str, key: str) -> Job:
    check_names(pool=pool, tenant=tenant, key=key)
    # Look for a stored job first. If the key was scheduled again, its finished record describes the earlier run.
    entry = await get_entry(rpc, pool, tenant, key)
    if entry and entry.state != entry_pb2.ENTRY_STATE_DEAD:
        return from_entry(entry)
    page, _ = await rpc.call(ListFinishedRequest(pool=pool, tenant=tenant, key=key))
    if not entry and not page.jobs:
        return Job("UNKNOWN", records_since={h.lane: h.since.ToDatetime(UTC) for h in page.horizons})
    record = page.jobs[0] if page.jobs else FinishedJob()
    job = from_entry(entry) if entry else _from_record(record)
    if not record.HasField("waited") or _OUTCOMES.get(record.outcome) != job.state:
        return job
    waited = record.waited.ToNanoseconds() / 1e9
    return replace(job, waited=waited, throttles=record.throttles, last_failure_code=record.last_failure_code)


async def wait(rpc: Rpc, pool: str, tenant: str, key: str, timeout: Duration | None) -> Job:
    deadline = time.monotonic() + (math.inf if timeout is None else seconds("timeout", timeout))
    pause = _FIRST_POLL
    while (job := await get(rpc, pool, tenant, key)).state in ("QUEUED", "RUNNING"):
        if (left := deadline - time.monotonic()) <= 0:
            behind = f" behind the dead letter {job.stopped_by!r}" if job.stopped_by else ""
            raise TimeoutError(f"job {key!r} of tenant {tenant!r} is still {job.state}{behind}")
        await rpc.transport.sleep(min(pause, left))
        pause = min(pause * 2, _LONGEST_POLL)
    return job


async def redrive(rpc: Rpc, pool: str, tenant: str, key: str) -> bool:
    check_names(pool=pool, tenant=tenant, key=key)
    only = DeadFilter(tenant=tenant, key_prefix=key, exact_key=True)
    request, redriven = RedriveRequest(pool=pool, filter=only), False
    while True:
        page, _ = await rpc.call(request)
        redriven = redriven or page.redriven > 0
        if not page.next_page_token:
            return redriven
        request.page_token = page.next_page_token


async def run_now(rpc: Rpc, pool: str, tenant: str, key: str) -> Literal["QUEUED", "RUNNING"]:
    check_names(pool=pool, tenant=tenant, key=key)
    response, _ = await rpc.call(RunNowRequest(pool=pool, tenant=tenant, key=key), repeatable=False)
    return "RUNNING" if response.running else "QUEUED"


def check_names(**names: str) -> None:
    for name, value in names.items():
        check_type(name, value, str)
        if not value:  # in a filter it would match every job
            raise ValueError(f"{name} must not be empty")


def from_entry(entry: entry_pb2.Entry) -> Job:
    state = _STATES.get(entry.state, "UNKNOWN")
    last = entry.history[-1] if entry.history else entry_pb2.Attempt()
    return Job(
        state,
        entry.attempts,
        last.worker_id if state == "DEAD" else entry.worker_id,
        last.failure_code,
        entry.stopped_by,
        due_at=entry.due_at.ToDatetime(UTC) if state == "QUEUED" else None,
        finished_at=entry.died_at.ToDatetime(UTC) if state == "DEAD" else None,
    )


def _from_record(record: FinishedJob) -> Job:
    state = _OUTCOMES.get(record.outcome, "UNKNOWN")
    finished_at = record.finished_at.ToDatetime(UTC) if record.HasField("finished_at") else None
    return Job(state, record.attempts, record.worker_id, record.failure_code, finished_at=finished_at)
