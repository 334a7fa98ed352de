"""Acquiring and releasing permits."""

import logging
import math
import os
import time
from collections.abc import Mapping, Sequence
from typing import Any

from ._acquisition import Acquisition, Acquisitions
from ._batch_release import release_together
from ._errors import AdmitError, NotStarted, PermitLost, RpcError
from ._late_costs import LateCosts, warn_if_forgotten, warn_ignored
from ._late_releases import LateReleases, OnReleased
from ._limits import BucketLimit, limit_headers
from ._options import check_tokens, check_type, for_proto, named
from ._outcome import outcome_fields
from ._permit import Claim, Grant, Permit
from ._renewer import Renewer
from ._wait import MAX_WAIT
from .v1 import permit_pb2 as pb
from .v1.admission_service_pb2 import AcquireRequest, ReleaseRequest, ReleaseResponse, RenewRequest

_MAX_EXPIRED = 3  # retries after a permit arrives already expired; each one costs bucket tokens
_MIN_TTL = 0.5  # seconds; a permit that arrives with less, as after a retry, is renewed at once

log = logging.getLogger("admit")


class Leases:
    def __init__(self, acquisitions: Acquisitions, renewer: Renewer, late: LateReleases, late_costs: LateCosts) -> None:
        self.rpc, self.acquisitions, self._renewer = acquisitions.rpc, acquisitions, renewer
        self.late, self._late_costs = late, late_costs
        self._warned: set[str] = set()  # pools whose warning has been logged

    async def acquire(
        self,
        fields: dict[str, Any],
        *,
        rate_only: bool = False,
        settle: bool = False,
        middleware: bool = False,
        within: float = math.inf,
    ) -> Permit:
        """Acquire a permit and start renewing it. Each call may take `within` seconds longer than its wait.

        With `middleware`, the cluster explains a denial. A rate-only grant then needs no release, but can be refunded
        by one if it has a permit token. With `settle` too, the cluster's grant is a live permit, which must be
        released.
        """
        wait = math.inf
        if len(fields) > 2:  # more than the pool and the tenant
            fields = for_proto(dict(fields))
            wait = fields.pop("wait", wait)
        deadline = time.monotonic() + wait
        for _ in range(1 + _MAX_EXPIRED):
            request = AcquireRequest(**fields)
            request.request_id = self.rpc.ids.for_retries(wait if wait < MAX_WAIT else MAX_WAIT)
            if rate_only:
                request.rate_only, request.release_optional = True, not settle
            if middleware:
                request.settle, request.explain_denial = rate_only, True
            with Acquisition(self.acquisitions, request, within) as acquisition:
                response, sent = await acquisition.grant(fields, deadline)
                permit = Permit(response.decision.permit, response.shedding, sent)
                if response.warning and request.pool not in self._warned:
                    self._warned.add(request.pool)
                    log.warning("%s", response.warning)
                if fields.get("report_limits"):
                    limits = response.limits[:]
                    permit.limits = [BucketLimit._decode(limit) for limit in limits]
                    if middleware:
                        permit._headers = limit_headers(limits)
                if permit._live:
                    await self.hold([permit], within)
                elif request.settle and permit.token:
                    permit._owner = os.getpid()
                else:
                    permit._warn_spent = self._late_costs.warn_spent
            if permit._usable():
                return permit
            await self.finish(permit, NotStarted())
        raise PermitLost

    async def take(self, fields: dict[str, Any]) -> Grant:
        permit = await self.acquire(fields, rate_only=True)
        grant = Grant(permit.pool, permit.tenant, permit.lane, permit.fence, permit._shedding)
        grant.limits = permit.limits
        return grant

    async def lower(self, permit: Permit, cost: int | None, costs: Mapping[str, int] | None) -> None:
        """Renew a permit with lower costs."""
        check_type("permit", permit, Permit)
        if cost is not None:
            check_tokens("cost", cost)
        request = RenewRequest(
            tokens=[permit.token],
            cost=None if cost is None else max(cost, 1),
            costs=named("costs", costs or {}, int),
            until_released=True,
        )
        response, sent = await self.rpc.call(request)
        permit._renewed(response.results[0], sent)
        permit.check()

    async def responds(self, pool: str, tenant: str, within: float = math.inf) -> bool:
        """Whether admit responds to a single dry-run Acquire within `within` seconds. OVERLOADED does not count."""
        try:
            await self.rpc.call(AcquireRequest(pool=pool, tenant=tenant, dry_run=True), retry=False, within=within)
        except AdmitError as error:
            return not (isinstance(error, RpcError) and error.transient)
        return True

    async def hold(self, permits: Sequence[Permit], within: float = math.inf) -> None:
        """Start renewing permits. Any that arrived with little time left are renewed before this returns."""
        now = time.monotonic()
        if late := [p for p in permits if p._live and (p._renew_at <= now or p._ttl < _MIN_TTL)]:
            request = RenewRequest(tokens=[p.token for p in late], until_released=True)
            response, sent = await self.rpc.call(request, within=within)
            for permit, result in zip(late, response.results, strict=True):
                permit._renewed(result, sent)
        self._renewer.add(permits)

    async def finish(self, permit: Permit, error: BaseException | None) -> None:
        """Release the permit of a block that raised `error`, if any. Raise LeaseLost if its result is lost."""
        await self.release_or_log([permit], error)
        if error is None and permit._interrupted():
            raise PermitLost(permit._stop_reason)

    async def release_or_log(
        self, permits: Sequence[Permit], error: BaseException | None, within: float = math.inf
    ) -> None:
        """Like release, but a failure is logged, so that it neither masks `error` nor fails finished work."""
        try:
            await self.release(permits, error, within=within)
        except AdmitError as failure:
            if permits[0]._stop_reason != "CLOSED" or isinstance(permits[0], Claim):  # its job may run again
                log.warning("releasing a permit of pool %s failed: %s", permits[0].pool, failure)

    def end_spent(self, permit: Permit) -> None:
        """End a rate-only grant locally: the cluster already counts it as DONE. Costs set later are still sent."""
        permit._outcome, permit._released_at = {"outcome": pb.OUTCOME_DONE}, time.monotonic()
        permit._send_late_cost = self._late_costs.add

    async def release(
        self,
        permits: Sequence[Permit],
        error: BaseException | None,
        on_late: OnReleased = None,
        within: float = math.inf,
    ) -> None:
        """Release permits after work that raised `error`, if any.

        If admit is unavailable, this raises, and the releases are retried in the background. `on_late` is called when
        such a retry succeeds.
        """
        await self.deliver(self.conclude(permits, error), on_late, within)

    def conclude(self, permits: Sequence[Permit], error: BaseException | None) -> dict[Permit, ReleaseRequest]:
        """End the renewals, and return the releases to deliver."""
        self._renewer.remove(permits)
        pending = {}
        for permit in permits:
            if permit._owner != os.getpid():
                continue
            permit._outcome, permit._released_at = outcome_fields(permit, error, len(permits) > 1), time.monotonic()
            # Set this before reading the costs, so that a cost set concurrently is in the release or amends it.
            permit._send_late_cost = self._late_costs.add
            pending[permit] = permit._release_request()
        return pending

    async def deliver(
        self, releases: dict[Permit, ReleaseRequest], on_late: OnReleased = None, within: float = math.inf
    ) -> None:
        """Send the releases that `conclude` returned. After a transient error, raise and retry in the background."""
        pending = dict(releases)
        try:
            await self._release_all(pending, within)
        except RpcError as failure:
            if failure.transient:
                self.late.add(pending.values(), on_late)
            elif failure._may_pass:  # renewals fail too, so the leases end
                self.late.add(pending.values(), on_late, max(permit._ttl for permit in pending))
            raise

    async def _release_all(self, pending: dict[Permit, ReleaseRequest], within: float) -> None:
        """Send the releases, removing each from `pending` once admit responds.

        A rejected one does not stop the rest.
        """
        responses = await release_together(self.rpc, list(pending.values()), within=within)
        for permit, response in zip(list(pending), responses, strict=True):
            if response is not None:
                _check_response(permit, pending.pop(permit), response)
        rejection = None
        for permit, request in list(pending.items()):
            try:
                response, _ = await self.rpc.call(request, within=within)
                _check_response(permit, request, response)
            except RpcError as error:
                if error._may_pass:
                    raise
                rejection = error
            del pending[permit]
        if rejection:
            raise rejection


def _check_response(permit: Permit, request: ReleaseRequest, response: ReleaseResponse) -> None:
    if response.bucket_ignored:
        warn_ignored(permit, request)
    if response.result in (pb.LEASE_RESULT_LEASE_LOST, pb.LEASE_RESULT_CANCELLED):
        warn_if_forgotten(request, response)
        permit._ended(response)
