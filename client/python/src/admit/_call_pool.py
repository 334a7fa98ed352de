"""The call pool of `work_batches`: a second pool that limits provider calls, each carrying jobs of many tenants."""

import logging
import time
from typing import Any

from ._errors import AdmitError, LeaseLost, NothingFound, NotStarted, RpcError, ShedError, Throttled
from ._leases import Leases
from ._outcome import GivenBack
from ._permit import Claim, Permit

_WAIT = 1.0  # seconds to wait for a permit; short, so that the worker soon notices that it must stop
# Seconds for which the worker keeps the jobs of a call that got a 429. It prevents a busy loop if the 429 pauses
# nothing, and is well below a second, the shortest usual pause.
_THROTTLED_HOLD = 0.25

log = logging.getLogger("admit")


class CallPool:
    """Pairs a batch of jobs with a permit for one provider call.

    The worker never holds one while it waits for the other. If a worker held a job while it waited, the job would miss
    another worker's next call. If idle workers held permits while they waited for jobs, they would all use them at
    once, long after the grants, and exceed the provider's limit.

    So an idle worker long-polls for one job. If it is refused a permit, it releases the job and waits for the permit.
    It then fills the batch with a poll that does not wait, and refunds the permit if no job is left.
    """

    def __init__(self, leases: Leases, name: str, worker: dict[str, Any]) -> None:
        """`worker` has the worker's parsed options. All workers of a pool are one tenant of the call pool."""
        lanes = worker.get("lanes", [])
        if len(lanes) != 1:
            raise ValueError(f"call_pool needs exactly one lane, got lanes={lanes}; run a worker for each")
        if name in ("", worker["pool"]):
            raise ValueError(f"call_pool is {name!r}; name a pool of its own, which limits the calls")
        self._leases, self._name = leases, name
        self._fields = {"pool": name, "tenant": worker["pool"], "worker_id": worker["worker_id"]}
        if "ttl" in worker:
            self._fields["ttl"] = worker["ttl"]
        #: The category of jobs that are probably waiting, or None. If set, the worker gets a permit before it claims.
        self.backlog: str | None = None
        self._failing = False

    async def acquire(self, jobs: list[Claim]) -> Permit | None:
        """Return a permit for one provider call, or None if there is none.

        With `jobs`, ask once without waiting, and release the jobs on failure. Without them, wait briefly for a permit
        in the `backlog` category.
        """
        category = jobs[0].category if jobs else self.backlog
        until = time.monotonic() + (0 if jobs else _WAIT)
        try:
            call = await self._leases.acquire({**self._fields, "category": category, "wait": 0 if jobs else _WAIT})
        except AdmitError as error:
            self.backlog = category
            await self.give_back(jobs, None)
            self._check(error)
            pause = min(error.retry_after or _WAIT, _WAIT) if isinstance(error, ShedError) else _WAIT
            await self._leases.rpc.transport.sleep(max(min(pause, until - time.monotonic()), 0))
            return None
        self._failing = False
        return call

    def _check(self, error: AdmitError) -> None:
        """Raise the error if no retry can fix it. Otherwise log the first error in a row. Sheds are ignored."""
        if isinstance(error, ShedError):
            return
        passing = isinstance(error, RpcError) and (error.transient or error.code in ("INTERNAL", "UNKNOWN"))
        if not passing and not isinstance(error, LeaseLost):
            error.add_note(f"The worker needs a permit of its call_pool {self._name!r}, with the job's category.")
            raise error
        if not self._failing:
            log.warning("getting a permit of the call pool %s failed, retrying: %s", self._name, error)
        self._failing = True

    async def give_back(self, jobs: list[Claim], call: Permit | None) -> None:
        """Release jobs whose handler never started, and refund their call."""
        await self._leases.release_or_log(jobs, GivenBack())
        if call:
            await self._leases.release_or_log([call], NotStarted())

    async def end(self, call: Permit, error: BaseException | None) -> BaseException | None:
        """Release the permit of a handler that raised `error`, and return the error for its jobs.

        A 429 pauses the call pool, and the jobs return without a delay of their own. An urgent worker is then already
        waiting in the call pool when the pause ends or an operator lifts it, and so goes before the lower lanes.
        """
        if isinstance(error, Throttled):
            await self._leases.release_or_log([call], error)
            await self._leases.rpc.transport.sleep(_THROTTLED_HOLD)
            return GivenBack()
        # The handler has started, so report any other error, even NotStarted, as a failure without a refund.
        failed = None if error is None or isinstance(error, NothingFound) else AdmitError("the call failed")
        await self._leases.release_or_log([call], failed)
        return error
