import datetime

from admit.v1 import decision_pb2 as _decision_pb2
from admit.v1 import entry_pb2 as _entry_pb2
from admit.v1 import finished_pb2 as _finished_pb2
from admit.v1 import log_position_pb2 as _log_position_pb2
from admit.v1 import permit_pb2 as _permit_pb2
from admit.v1 import shedding_pb2 as _shedding_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ScheduleRequest(_message.Message):
    __slots__ = ("pool", "entries", "request_id")
    POOL_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    pool: str
    entries: _containers.RepeatedCompositeFieldContainer[_entry_pb2.EntrySpec]
    request_id: str
    def __init__(self, pool: _Optional[str] = ..., entries: _Optional[_Iterable[_Union[_entry_pb2.EntrySpec, _Mapping]]] = ..., request_id: _Optional[str] = ...) -> None: ...

class ScheduleResponse(_message.Message):
    __slots__ = ("results", "shedding", "decided")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    SHEDDING_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[ScheduleResult]
    shedding: _shedding_pb2.Shedding
    decided: _containers.RepeatedCompositeFieldContainer[_log_position_pb2.LogPosition]
    def __init__(self, results: _Optional[_Iterable[_Union[ScheduleResult, _Mapping]]] = ..., shedding: _Optional[_Union[_shedding_pb2.Shedding, _Mapping]] = ..., decided: _Optional[_Iterable[_Union[_log_position_pb2.LogPosition, _Mapping]]] = ...) -> None: ...

class ScheduleResult(_message.Message):
    __slots__ = ("status", "reason", "error", "replayed", "dead", "stops_order")
    class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STATUS_UNSPECIFIED: _ClassVar[ScheduleResult.Status]
        STATUS_SCHEDULED: _ClassVar[ScheduleResult.Status]
        STATUS_UNCHANGED: _ClassVar[ScheduleResult.Status]
        STATUS_REPLACED: _ClassVar[ScheduleResult.Status]
        STATUS_SHED: _ClassVar[ScheduleResult.Status]
        STATUS_ERROR: _ClassVar[ScheduleResult.Status]
        STATUS_DUPLICATE: _ClassVar[ScheduleResult.Status]
        STATUS_RERUN: _ClassVar[ScheduleResult.Status]
    STATUS_UNSPECIFIED: ScheduleResult.Status
    STATUS_SCHEDULED: ScheduleResult.Status
    STATUS_UNCHANGED: ScheduleResult.Status
    STATUS_REPLACED: ScheduleResult.Status
    STATUS_SHED: ScheduleResult.Status
    STATUS_ERROR: ScheduleResult.Status
    STATUS_DUPLICATE: ScheduleResult.Status
    STATUS_RERUN: ScheduleResult.Status
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    STOPS_ORDER_FIELD_NUMBER: _ClassVar[int]
    status: ScheduleResult.Status
    reason: _shedding_pb2.Reason
    error: _decision_pb2.ItemError
    replayed: bool
    dead: bool
    stops_order: bool
    def __init__(self, status: _Optional[_Union[ScheduleResult.Status, str]] = ..., reason: _Optional[_Union[_shedding_pb2.Reason, str]] = ..., error: _Optional[_Union[_decision_pb2.ItemError, _Mapping]] = ..., replayed: _Optional[bool] = ..., dead: _Optional[bool] = ..., stops_order: _Optional[bool] = ...) -> None: ...

class UnscheduleRequest(_message.Message):
    __slots__ = ("pool", "tenant", "key")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    key: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class UnscheduleResponse(_message.Message):
    __slots__ = ("was_claimed", "decided")
    WAS_CLAIMED_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    was_claimed: bool
    decided: _log_position_pb2.LogPosition
    def __init__(self, was_claimed: _Optional[bool] = ..., decided: _Optional[_Union[_log_position_pb2.LogPosition, _Mapping]] = ...) -> None: ...

class CancelEntriesRequest(_message.Message):
    __slots__ = ("pool", "tenant", "category", "group", "key_prefix", "dry_run", "page_token")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    category: str
    group: str
    key_prefix: str
    dry_run: bool
    page_token: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., category: _Optional[str] = ..., group: _Optional[str] = ..., key_prefix: _Optional[str] = ..., dry_run: _Optional[bool] = ..., page_token: _Optional[str] = ...) -> None: ...

class CancelEntriesResponse(_message.Message):
    __slots__ = ("cancelled", "claimed", "next_page_token", "examples", "decided")
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    CLAIMED_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    EXAMPLES_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    cancelled: int
    claimed: int
    next_page_token: str
    examples: _containers.RepeatedCompositeFieldContainer[_entry_pb2.Entry]
    decided: _log_position_pb2.LogPosition
    def __init__(self, cancelled: _Optional[int] = ..., claimed: _Optional[int] = ..., next_page_token: _Optional[str] = ..., examples: _Optional[_Iterable[_Union[_entry_pb2.Entry, _Mapping]]] = ..., decided: _Optional[_Union[_log_position_pb2.LogPosition, _Mapping]] = ...) -> None: ...

class RunNowRequest(_message.Message):
    __slots__ = ("pool", "tenant", "key")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    key: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class RunNowResponse(_message.Message):
    __slots__ = ("running", "decided")
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    running: bool
    decided: _log_position_pb2.LogPosition
    def __init__(self, running: _Optional[bool] = ..., decided: _Optional[_Union[_log_position_pb2.LogPosition, _Mapping]] = ...) -> None: ...

class RunEntriesNowRequest(_message.Message):
    __slots__ = ("pool", "tenant", "category", "group", "key_prefix", "dry_run", "page_token")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    category: str
    group: str
    key_prefix: str
    dry_run: bool
    page_token: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., category: _Optional[str] = ..., group: _Optional[str] = ..., key_prefix: _Optional[str] = ..., dry_run: _Optional[bool] = ..., page_token: _Optional[str] = ...) -> None: ...

class RunEntriesNowResponse(_message.Message):
    __slots__ = ("made_due", "next_page_token", "examples", "decided")
    MADE_DUE_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    EXAMPLES_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    made_due: int
    next_page_token: str
    examples: _containers.RepeatedCompositeFieldContainer[_entry_pb2.Entry]
    decided: _log_position_pb2.LogPosition
    def __init__(self, made_due: _Optional[int] = ..., next_page_token: _Optional[str] = ..., examples: _Optional[_Iterable[_Union[_entry_pb2.Entry, _Mapping]]] = ..., decided: _Optional[_Union[_log_position_pb2.LogPosition, _Mapping]] = ...) -> None: ...

class ListEntriesRequest(_message.Message):
    __slots__ = ("pool", "tenant", "lane", "due_before", "page_size", "page_token", "stale", "state", "key_prefix", "exact_key", "retrying", "failure_code", "group")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    DUE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    EXACT_KEY_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    FAILURE_CODE_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    lane: str
    due_before: _timestamp_pb2.Timestamp
    page_size: int
    page_token: str
    stale: bool
    state: _entry_pb2.EntryState
    key_prefix: str
    exact_key: bool
    retrying: bool
    failure_code: str
    group: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., lane: _Optional[str] = ..., due_before: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ..., state: _Optional[_Union[_entry_pb2.EntryState, str]] = ..., key_prefix: _Optional[str] = ..., exact_key: _Optional[bool] = ..., retrying: _Optional[bool] = ..., failure_code: _Optional[str] = ..., group: _Optional[str] = ...) -> None: ...

class ListEntriesResponse(_message.Message):
    __slots__ = ("entries", "next_page_token", "log_index", "age")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[_entry_pb2.Entry]
    next_page_token: str
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, entries: _Optional[_Iterable[_Union[_entry_pb2.Entry, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class GetEntryRequest(_message.Message):
    __slots__ = ("pool", "tenant", "key", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    key: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., key: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class GetEntryResponse(_message.Message):
    __slots__ = ("entry", "log_index", "age")
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    entry: _entry_pb2.Entry
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, entry: _Optional[_Union[_entry_pb2.Entry, _Mapping]] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class DeadFilter(_message.Message):
    __slots__ = ("tenant", "lane", "key_prefix", "outcome", "failure_code", "exact_key", "group")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    FAILURE_CODE_FIELD_NUMBER: _ClassVar[int]
    EXACT_KEY_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    lane: str
    key_prefix: str
    outcome: _permit_pb2.Outcome
    failure_code: str
    exact_key: bool
    group: str
    def __init__(self, tenant: _Optional[str] = ..., lane: _Optional[str] = ..., key_prefix: _Optional[str] = ..., outcome: _Optional[_Union[_permit_pb2.Outcome, str]] = ..., failure_code: _Optional[str] = ..., exact_key: _Optional[bool] = ..., group: _Optional[str] = ...) -> None: ...

class ListDeadRequest(_message.Message):
    __slots__ = ("pool", "filter", "page_size", "page_token", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    filter: DeadFilter
    page_size: int
    page_token: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., filter: _Optional[_Union[DeadFilter, _Mapping]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class ListDeadResponse(_message.Message):
    __slots__ = ("entries", "next_page_token", "log_index", "age", "stop_at_dead_letter", "feature_level")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    STOP_AT_DEAD_LETTER_FIELD_NUMBER: _ClassVar[int]
    FEATURE_LEVEL_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[_entry_pb2.Entry]
    next_page_token: str
    log_index: int
    age: _duration_pb2.Duration
    stop_at_dead_letter: bool
    feature_level: int
    def __init__(self, entries: _Optional[_Iterable[_Union[_entry_pb2.Entry, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., stop_at_dead_letter: _Optional[bool] = ..., feature_level: _Optional[int] = ...) -> None: ...

class RedriveRequest(_message.Message):
    __slots__ = ("pool", "filter", "limit", "per_second", "page_token")
    POOL_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    pool: str
    filter: DeadFilter
    limit: int
    per_second: int
    page_token: str
    def __init__(self, pool: _Optional[str] = ..., filter: _Optional[_Union[DeadFilter, _Mapping]] = ..., limit: _Optional[int] = ..., per_second: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class RedriveResponse(_message.Message):
    __slots__ = ("redriven", "next_page_token", "decided")
    REDRIVEN_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    redriven: int
    next_page_token: str
    decided: _log_position_pb2.LogPosition
    def __init__(self, redriven: _Optional[int] = ..., next_page_token: _Optional[str] = ..., decided: _Optional[_Union[_log_position_pb2.LogPosition, _Mapping]] = ...) -> None: ...

class PurgeDeadRequest(_message.Message):
    __slots__ = ("pool", "filter", "limit", "page_token")
    POOL_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    pool: str
    filter: DeadFilter
    limit: int
    page_token: str
    def __init__(self, pool: _Optional[str] = ..., filter: _Optional[_Union[DeadFilter, _Mapping]] = ..., limit: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class PurgeDeadResponse(_message.Message):
    __slots__ = ("purged", "next_page_token", "decided")
    PURGED_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    purged: int
    next_page_token: str
    decided: _log_position_pb2.LogPosition
    def __init__(self, purged: _Optional[int] = ..., next_page_token: _Optional[str] = ..., decided: _Optional[_Union[_log_position_pb2.LogPosition, _Mapping]] = ...) -> None: ...

class ListGroupsRequest(_message.Message):
    __slots__ = ("pool", "tenant", "group", "page_size", "page_token", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    group: str
    page_size: int
    page_token: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., group: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class ListGroupsResponse(_message.Message):
    __slots__ = ("groups", "next_page_token", "log_index", "age")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[Group]
    next_page_token: str
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, groups: _Optional[_Iterable[_Union[Group, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class Group(_message.Message):
    __slots__ = ("name", "queued", "running", "dead", "paused")
    NAME_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    name: str
    queued: int
    running: int
    dead: int
    paused: bool
    def __init__(self, name: _Optional[str] = ..., queued: _Optional[int] = ..., running: _Optional[int] = ..., dead: _Optional[int] = ..., paused: _Optional[bool] = ...) -> None: ...

class ListPausedGroupsRequest(_message.Message):
    __slots__ = ("pool", "tenant", "skip_empty", "page_size", "page_token", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    SKIP_EMPTY_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    skip_empty: bool
    page_size: int
    page_token: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., skip_empty: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class ListPausedGroupsResponse(_message.Message):
    __slots__ = ("groups", "next_page_token", "log_index", "age")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[_entry_pb2.PausedGroup]
    next_page_token: str
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, groups: _Optional[_Iterable[_Union[_entry_pb2.PausedGroup, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ListWorkersRequest(_message.Message):
    __slots__ = ("pool", "limit")
    POOL_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    pool: str
    limit: int
    def __init__(self, pool: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListWorkersResponse(_message.Message):
    __slots__ = ("workers", "total", "unpolled")
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    UNPOLLED_FIELD_NUMBER: _ClassVar[int]
    workers: _containers.RepeatedCompositeFieldContainer[Worker]
    total: int
    unpolled: _containers.RepeatedCompositeFieldContainer[UnpolledLane]
    def __init__(self, workers: _Optional[_Iterable[_Union[Worker, _Mapping]]] = ..., total: _Optional[int] = ..., unpolled: _Optional[_Iterable[_Union[UnpolledLane, _Mapping]]] = ...) -> None: ...

class Worker(_message.Message):
    __slots__ = ("id", "lanes", "tenants", "running", "last_poll", "categories")
    ID_FIELD_NUMBER: _ClassVar[int]
    LANES_FIELD_NUMBER: _ClassVar[int]
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    LAST_POLL_FIELD_NUMBER: _ClassVar[int]
    CATEGORIES_FIELD_NUMBER: _ClassVar[int]
    id: str
    lanes: _containers.RepeatedScalarFieldContainer[str]
    tenants: _containers.RepeatedScalarFieldContainer[str]
    running: int
    last_poll: _duration_pb2.Duration
    categories: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[str] = ..., lanes: _Optional[_Iterable[str]] = ..., tenants: _Optional[_Iterable[str]] = ..., running: _Optional[int] = ..., last_poll: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., categories: _Optional[_Iterable[str]] = ...) -> None: ...

class UnpolledLane(_message.Message):
    __slots__ = ("lane", "startable_jobs", "unpolled_for", "category", "except_categories")
    LANE_FIELD_NUMBER: _ClassVar[int]
    STARTABLE_JOBS_FIELD_NUMBER: _ClassVar[int]
    UNPOLLED_FOR_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    EXCEPT_CATEGORIES_FIELD_NUMBER: _ClassVar[int]
    lane: str
    startable_jobs: int
    unpolled_for: _duration_pb2.Duration
    category: str
    except_categories: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, lane: _Optional[str] = ..., startable_jobs: _Optional[int] = ..., unpolled_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., category: _Optional[str] = ..., except_categories: _Optional[_Iterable[str]] = ...) -> None: ...
