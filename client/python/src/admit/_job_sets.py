"""Calls about many jobs: listing and cancelling them by filter, and groups."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, TypedDict

from ._errors import RpcError
from ._job import Job, check_names, from_entry
from ._options import check_type
from ._rpc import Rpc
from .v1 import due_work_service_pb2 as pb
from .v1 import entry_pb2

ListedState = Literal["QUEUED", "RUNNING", "DEAD"]

_PAGE_SIZE = 1000
_PAGE_TIMEOUT = 30.0  # a page may wait for other lists, and scan the pool
_GROUP_FILTER_LEVEL = 11  # below it, a node may ignore DeadFilter.group and redrive all of the tenant's dead letters
_STATES = {None: None, "QUEUED": entry_pb2.ENTRY_STATE_QUEUED, "RUNNING": entry_pb2.ENTRY_STATE_CLAIMED}


class ListFilter(TypedDict, total=False):
    tenant: str
    lane: str
    group: str
    key_prefix: str
    failure_code: str


class CancelFilter(TypedDict, total=False):
    tenant: str
    category: str
    group: str
    key_prefix: str


@dataclass(frozen=True, kw_only=True)
class ListedJob(Job):
    """A job from `list_jobs`."""

    tenant: str
    key: str
    keys: Mapping[str, str] = field(default_factory=dict, hash=False)  #: Its values for KEY buckets, as scheduled.


@dataclass(frozen=True)
class Group:
    """The progress of a group. Jobs that are done or cancelled are not counted."""

    queued: int  #: Due or not, including those that wait for a retry.
    running: int
    dead: int
    paused: bool


class Listing:
    """Reads a list one page at a time, while there is `more`."""

    def __init__(self, pool: str, state: ListedState | None, filters: Mapping[str, Any]) -> None:
        _check_filters(ListFilter, pool, filters)
        self.more, self._group = True, filters.get("group")
        self._request: pb.ListDeadRequest | pb.ListEntriesRequest
        if state == "DEAD":
            self._request = pb.ListDeadRequest(pool=pool, filter=pb.DeadFilter(**filters), page_size=_PAGE_SIZE)
        elif state in _STATES:
            self._request = pb.ListEntriesRequest(pool=pool, state=_STATES[state], page_size=_PAGE_SIZE, **filters)
        else:
            raise ValueError(f"state: expected QUEUED, RUNNING or DEAD, got {state!r}")

    async def next_page(self, rpc: Rpc) -> list[ListedJob]:
        page, _ = await rpc.call(self._request, timeout=_PAGE_TIMEOUT)
        self._request.page_token, self.more = page.next_page_token, bool(page.next_page_token)
        # An older node ignores DeadFilter.group.
        entries = (entry for entry in page.entries if self._group in (None, entry.group))
        return [
            ListedJob(**vars(from_entry(entry)), tenant=entry.tenant, key=entry.key, keys=dict(entry.keys))
            for entry in entries
        ]


async def cancel(rpc: Rpc, pool: str, dry_run: bool, filters: Mapping[str, Any]) -> int:
    _check_filters(CancelFilter, pool, filters)
    check_type("dry_run", dry_run, bool)
    request, cancelled = pb.CancelEntriesRequest(pool=pool, dry_run=dry_run, **filters), 0
    while True:
        page, _ = await rpc.call(request)
        cancelled += page.cancelled
        if not page.next_page_token:
            return int(cancelled)
        request.page_token = page.next_page_token


async def progress(rpc: Rpc, pool: str, tenant: str, group: str) -> Group:
    check_names(pool=pool, tenant=tenant, group=group)
    page, _ = await rpc.call(pb.ListGroupsRequest(pool=pool, tenant=tenant, group=group))
    found = page.groups[0]
    return Group(found.queued, found.running, found.dead, found.paused)


async def redrive(rpc: Rpc, pool: str, tenant: str, group: str) -> int:
    check_names(pool=pool, tenant=tenant, group=group)
    only = pb.DeadFilter(tenant=tenant, group=group)
    first, _ = await rpc.call(pb.ListDeadRequest(pool=pool, filter=only, page_size=1), timeout=_PAGE_TIMEOUT)
    if first.feature_level < _GROUP_FILTER_LEVEL:
        message = f"redrive_group needs feature level {_GROUP_FILTER_LEVEL}; finish the cluster's upgrade"
        raise RpcError("FAILED_PRECONDITION", "UPGRADE_REQUIRED", message)
    request, redriven = pb.RedriveRequest(pool=pool, filter=only), 0
    while True:
        page, _ = await rpc.call(request)
        redriven += page.redriven
        if not page.next_page_token:
            return int(redriven)
        request.page_token = page.next_page_token


async def set_paused(rpc: Rpc, pool: str, tenant: str, group: str, paused: bool) -> None:
    from .v1.policy_service_pb2 import GroupTarget, PauseRequest, ResumeRequest

    check_names(pool=pool, tenant=tenant, group=group)
    request = PauseRequest if paused else ResumeRequest
    try:
        await rpc.call(request(pool=pool, group=GroupTarget(tenant=tenant, group=group)))
    except RpcError as error:
        if error.code == "UNIMPLEMENTED":
            message = "a sidecar cannot pause or resume a group; connect to the cluster's nodes"
            raise RpcError(error.code, error.reason, message) from error
        raise


def _check_filters(schema: type, pool: str, filters: Mapping[str, Any]) -> None:
    """Unlike other options, a filter must not be None: a lookup that found nothing would then select every job."""
    for name in filters:
        if name not in schema.__annotations__:
            raise TypeError(f"unknown filter {name!r}; use one of: {', '.join(schema.__annotations__)}")
    check_names(pool=pool, **filters)
