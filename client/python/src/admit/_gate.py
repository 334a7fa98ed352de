"""Decides HTTP requests, for every web framework.

With a blocking Client the coroutines never suspend, so its adapters call them through run_blocking.
"""

import logging
import math
import re
import time
from collections.abc import Callable
from functools import partial
from http import HTTPStatus
from typing import Any

from ._async_client import AsyncClient
from ._charge import Charge, RefundStatus
from ._client import Client
from ._connection import Connection
from ._errors import AdmitError, RpcError, ShedError
from ._leases import Leases
from ._limited_log import LimitedLog
from ._limits import Headers, denial_headers
from ._options import Duration, PermitOptions, TakeOptions, check_type, parse, seconds
from ._outage import Breaker, Stats
from ._permit import Permit
from ._rejection import Refusal, Rejected, retry_after
from ._rpc import ATTEMPT_TIMEOUT
from ._stacked import Stacked
from ._tenant import EXEMPT, Exempt, TenantId, tenant_name
from ._waiting_threads import WaitingThreads
from ._watchdog import TICK, Ended, Verdict, Waiter, Watchdog

Tenant = TenantId | Exempt
"""What a tenant function returns."""

_FAIL_OPEN_TIMEOUT = 0.25
_MAX_REMEMBERED_DELAY = 60.0  # caps Retry-After of a cached refusal, as the policy may have changed since
_MAX_TEXT = 1024  # more than admit accepts in any field
# The response states the rule but does not echo the tenant name, which may be an API key.
_TENANT_RULE = ": the tenant must be 1 to 254 bytes of letters, digits and . _ : / - @ + | = ' & # % ! ~"
_SURROGATE = re.compile("[\ud800-\udfff]")

log = logging.getLogger("admit")
_waiting_threads = WaitingThreads()  # for all routes, since they share the server's threads


class _Down(Exception):
    """admit does not respond, or the circuit breaker is open."""


class Gate:
    """Admits HTTP requests to one pool, and owns their circuit breaker.

    `kind` is the client class the adapter needs.
    """

    def __init__(
        self,
        kind: type[Client | AsyncClient],
        client: Client | AsyncClient,
        pool: str,
        rate_only: bool,
        settle: bool,
        fail_open: bool,
        rate_limit_headers: bool,
        timeout: Duration | None,
        stats: Stats | None,
        refund_status: RefundStatus | None,
        options: PermitOptions,
    ) -> None:
        check_type("client", client, kind)
        check_type("rate_only", rate_only, bool)
        check_type("settle", settle, bool)
        check_type("fail_open", fail_open, bool)
        check_type("rate_limit_headers", rate_limit_headers, bool)
        check_type("stats", stats, Stats, type(None))
        check_optional("of the status", refund_status=refund_status)
        default_timeout = _FAIL_OPEN_TIMEOUT if fail_open else math.inf
        self.timeout = default_timeout if timeout is None else seconds("timeout", timeout)
        if not self.timeout:
            raise ValueError(f"timeout must be more than 0 seconds, got {timeout!r}")
        self.release_within = self.timeout if self.timeout < math.inf else ATTEMPT_TIMEOUT
        self._schema = TakeOptions if rate_only else PermitOptions
        self._options = parse(self._schema, {"wait": 0, **options})
        check_type("pool", pool, str)
        self._client, self._pool, self._headers = client, pool, rate_limit_headers
        self.rate_only, self.fail_open, self._refund_status = rate_only, fail_open, refund_status
        self._settle = settle
        # report_limits makes a sidecar ask the cluster. A refund needs that, because a grant that a sidecar makes
        # locally cannot be refunded.
        self._report_limits = rate_limit_headers or (rate_only and refund_status is not None)
        self.stats = stats or Stats()
        self._breaker = Breaker(self.stats)
        self._served_log = LimitedLog(logging.ERROR, "admitting a request failed: %s; served %d without a decision")
        self._rejected_log = LimitedLog(logging.ERROR, "admitting a request failed: %s; rejected %d without a decision")
        self._invalid_log = LimitedLog(logging.WARNING, "a request is invalid: %.300s; rejected %d")

    def applies_to(self, tenant: object) -> bool:
        """Whether the request must be admitted. Raises ValueError if it has no tenant."""
        if tenant is None or tenant == "":
            raise ValueError(
                f"a request of pool {self._pool} has no tenant: the tenant function returned {tenant!r}; "
                "reject unknown callers before the limit, or return admit.EXEMPT to exempt the request"
            )
        return tenant is not EXEMPT

    def charge(self, permit: Permit) -> Charge:
        return Charge(self._watchdog(self._client._connection).leases, permit, self.rate_only, self._refund_status)

    async def admit(
        self, tenant: object, options: PermitOptions, caller_left: Callable[[], bool] | None, stacked: Stacked
    ) -> Permit | None:
        """Return a permit, or None to fail open. Raises Rejected. `caller_left` is polled if the request may wait."""
        name = tenant_name(tenant, "; return an ID, or admit.EXEMPT")
        parsed = self._options if options == {} else parse(self._schema, {**self._options, **options})
        fields = {**parsed, "pool": self._pool, "tenant": name}
        if self._report_limits:
            fields["report_limits"] = True
        if earlier := stacked.take_earlier_grants(self, self._pool, name):
            fields["earlier_grants"] = earlier
        try:
            permit = await self._admit_in_turn(fields, caller_left)
        except Rejected:
            stacked.refund(self._pool, name)
            raise
        if permit:
            stacked.add(self, permit, fields, self.rate_only)
        return permit

    async def _admit_in_turn(self, fields: dict[str, Any], caller_left: Callable[[], bool] | None) -> Permit | None:
        if isinstance(self._client, AsyncClient) or not fields["wait"]:
            return await self._admit(fields, caller_left)
        with _waiting_threads.place(fields["tenant"]) as may_wait:
            return await self._admit(fields if may_wait else {**fields, "wait": 0}, caller_left)

    async def _admit(self, fields: dict[str, Any], caller_left: Callable[[], bool] | None) -> Permit | None:
        connection, may_wait = self._client._connection, fields["wait"] > 0
        try:
            permit = await self._decide(self._watchdog(connection), fields, caller_left if may_wait else None)
        except _Down as down:
            self._without_decision(
                down.args[0], connection.refusals.remaining(fields), connection.refusals.cause(fields)
            )
            return None
        except ShedError as shed:
            refusal = Refusal._decode(shed.shed)
            if self.fail_open:
                connection.refusals.remember(fields, shed.retry_after, refusal)
            headers = (denial_headers(shed.shed) if self._headers else []) + retry_after(shed.retry_after)
            raise Rejected(HTTPStatus.TOO_MANY_REQUESTS, headers, refusal=refusal) from None
        except AdmitError as error:
            raise self._failure(error, fields["tenant"]) from None
        connection.refusals.forget(fields)
        return permit

    def headers(self, permit: Permit) -> Headers:
        return list(permit._headers) if self._headers else []

    def _watchdog(self, connection: Connection) -> Watchdog:
        return connection.aio_watchdog if isinstance(self._client, AsyncClient) else connection.blocking_watchdog

    async def _decide(
        self, watchdog: Watchdog, fields: dict[str, Any], caller_left: Callable[[], bool] | None
    ) -> Permit:
        leases = watchdog.leases
        if not _can_send(fields):
            raise RpcError(
                "INVALID_ARGUMENT", "INVALID_FIELD", "the tenant or one of the keys is too long, or not text"
            )
        if cause := self._breaker.cause(leases):
            raise _Down(cause)
        address = leases.rpc.nodes.current
        try:
            return await self._acquire(watchdog, fields, caller_left)
        except _Down as down:
            cause = down.args[0]
        except Ended as ended:
            if ended.verdict is Verdict.LEFT:
                raise Rejected(HTTPStatus.REQUEST_TIMEOUT) from None
            if ended.verdict is Verdict.BUSY:
                raise RpcError("DEADLINE_EXCEEDED", "", "admit is up, but did not decide in time") from None
            cause = leases.rpc.pulse.failure or RpcError("DEADLINE_EXCEEDED", "", f"{address} does not respond")
            leases.rpc.suspect(address)
        self._breaker.failed(leases, cause, self._pool, fields["tenant"])
        raise _Down(cause)

    async def _acquire(
        self, watchdog: Watchdog, fields: dict[str, Any], caller_left: Callable[[], bool] | None
    ) -> Permit:
        leases = watchdog.leases
        if caller_left and caller_left():
            raise Ended(Verdict.LEFT)
        if self.fail_open:
            waiter = Waiter(fields, self.timeout, max(leases.rpc.retry_for, self.timeout), caller_left)
            permit = await watchdog.watch(waiter, partial(self._persist, leases, fields, waiter.wait_until))
        elif caller_left:
            waiter = Waiter(fields, math.inf, math.inf, caller_left)
            permit = await watchdog.watch(waiter, partial(self._ask, leases, fields))
        else:
            return await self._ask(leases, fields)
        if caller_left and permit.token and caller_left():  # the HTTP client left since the watchdog's last check
            permit._refund()
            leases.rpc.transport.spawn(self.charge(permit).release)
            raise Ended(Verdict.LEFT)
        return permit

    async def _ask(self, leases: Leases, fields: dict[str, Any]) -> Permit:
        """Acquire a permit in fail-closed mode, where `timeout` is an ordinary deadline."""
        pulse = leases.rpc.pulse
        beats = pulse.beats
        try:
            return await leases.acquire(
                fields, rate_only=self.rate_only, settle=self._settle, middleware=True, within=self.timeout
            )
        except RpcError as error:
            if error.transient and pulse.beats == beats:
                raise _Down(error) from None
            raise

    async def _persist(self, leases: Leases, fields: dict[str, Any], wait_until: float) -> Permit:
        """Acquire a permit in fail-open mode, retrying through an outage until the watchdog interrupts.

        The client's own retries end by the wall clock, so an overloaded process could mistake its delay for an outage.
        The Watchdog discounts that delay, so it decides when to give up.
        """
        while True:
            try:
                return await leases.acquire(fields, rate_only=self.rate_only, settle=self._settle, middleware=True)
            except RpcError as error:
                if not error.transient or error.reason == "OVERLOADED":
                    raise
            await leases.rpc.transport.sleep(TICK)
            fields = {**fields, "wait": max(wait_until - time.monotonic(), 0)}

    def _without_decision(self, cause: AdmitError, refused_for: float, refusal: Refusal | None) -> None:
        """Handle a request while admit is down: count it, and raise Rejected unless it fails open."""
        if self.fail_open and not refused_for:
            self.stats.failed_open += 1
            self._served_log.add(cause)
            return
        self.stats.failed_closed += 1
        self._rejected_log.add(cause)
        if not self.fail_open:
            raise Rejected(HTTPStatus.SERVICE_UNAVAILABLE) from None
        headers = retry_after(min(refused_for, _MAX_REMEMBERED_DELAY))
        raise Rejected(HTTPStatus.TOO_MANY_REQUESTS, headers, refusal=refusal) from None

    def _failure(self, error: AdmitError, tenant: str) -> Rejected:
        match error:
            case RpcError(transient=True):
                self._rejected_log.add(error)
                self.stats.failed_closed += 1
                return Rejected(HTTPStatus.SERVICE_UNAVAILABLE, retry_after(error.retry_after))
            case RpcError(reason="UNKNOWN_TENANT"):
                return Rejected(HTTPStatus.FORBIDDEN)
            case RpcError(_misspelt_key=True):
                pass  # the application chose the name, unlike a key's value
            case RpcError(reason="INVALID_FIELD") if "tenant" in error.message or "keys" in error.message:
                self._invalid_log.add(error)
                in_tenant = "tenant" in error._fields or not _can_send({"tenant": tenant})
                return Rejected(HTTPStatus.BAD_REQUEST, detail=_TENANT_RULE if in_tenant else "")
        log.error("admitting a request failed: %s", error)
        return Rejected(HTTPStatus.INTERNAL_SERVER_ERROR)


def check_optional(of: str, **functions: object) -> None:
    for name, function in functions.items():
        if not (function is None or callable(function)):
            raise TypeError(f"{name} must be a function {of}, got {function!r}")


def check_functions(of: str, tenant: object, request_options: object, on_refusal: object) -> None:
    check_optional(of, request_options=request_options)
    check_optional("that returns a response", on_refusal=on_refusal)
    if not callable(tenant):
        raise TypeError(f"tenant must be a function {of}, got {tenant!r}")


def _can_send(fields: dict[str, Any]) -> bool:
    """Whether all strings are valid Unicode and short enough. A huge request could time out, and so fail open."""
    texts = [value for value in (*fields.values(), *fields.get("keys", {}).values()) if isinstance(value, str)]
    return all(len(text) <= _MAX_TEXT and not _SURROGATE.search(text) for text in texts)
