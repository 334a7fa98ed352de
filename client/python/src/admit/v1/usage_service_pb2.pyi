import datetime

from admit.v1 import log_position_pb2 as _log_position_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetUsageRequest(_message.Message):
    __slots__ = ("pool", "tenant", "from_date", "to_date", "by", "page_size", "page_token", "stale", "top", "top_by")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    FROM_DATE_FIELD_NUMBER: _ClassVar[int]
    TO_DATE_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    TOP_FIELD_NUMBER: _ClassVar[int]
    TOP_BY_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    from_date: str
    to_date: str
    by: _containers.RepeatedScalarFieldContainer[str]
    page_size: int
    page_token: str
    stale: bool
    top: int
    top_by: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., from_date: _Optional[str] = ..., to_date: _Optional[str] = ..., by: _Optional[_Iterable[str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ..., top: _Optional[int] = ..., top_by: _Optional[str] = ...) -> None: ...

class GetUsageResponse(_message.Message):
    __slots__ = ("rows", "next_page_token", "from_date", "to_date", "time_zone", "keys", "log_index", "age", "detail_folded", "incomplete_dates")
    ROWS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    FROM_DATE_FIELD_NUMBER: _ClassVar[int]
    TO_DATE_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FOLDED_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_DATES_FIELD_NUMBER: _ClassVar[int]
    rows: _containers.RepeatedCompositeFieldContainer[UsageRow]
    next_page_token: str
    from_date: str
    to_date: str
    time_zone: str
    keys: _containers.RepeatedScalarFieldContainer[str]
    log_index: int
    age: _duration_pb2.Duration
    detail_folded: bool
    incomplete_dates: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, rows: _Optional[_Iterable[_Union[UsageRow, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., from_date: _Optional[str] = ..., to_date: _Optional[str] = ..., time_zone: _Optional[str] = ..., keys: _Optional[_Iterable[str]] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., detail_folded: _Optional[bool] = ..., incomplete_dates: _Optional[_Iterable[str]] = ...) -> None: ...

class UsageRow(_message.Message):
    __slots__ = ("group", "grants", "done", "failed", "throttled", "not_started", "expired", "slot_seconds", "cost", "meters", "expired_cost", "expired_meters", "money", "estimated_cost", "estimated_meters")
    class GroupEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class ExpiredMetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class EstimatedMetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    GROUP_FIELD_NUMBER: _ClassVar[int]
    GRANTS_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    THROTTLED_FIELD_NUMBER: _ClassVar[int]
    NOT_STARTED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    SLOT_SECONDS_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_COST_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_METERS_FIELD_NUMBER: _ClassVar[int]
    MONEY_FIELD_NUMBER: _ClassVar[int]
    ESTIMATED_COST_FIELD_NUMBER: _ClassVar[int]
    ESTIMATED_METERS_FIELD_NUMBER: _ClassVar[int]
    group: _containers.ScalarMap[str, str]
    grants: int
    done: int
    failed: int
    throttled: int
    not_started: int
    expired: int
    slot_seconds: float
    cost: int
    meters: _containers.ScalarMap[str, int]
    expired_cost: int
    expired_meters: _containers.ScalarMap[str, int]
    money: str
    estimated_cost: int
    estimated_meters: _containers.ScalarMap[str, int]
    def __init__(self, group: _Optional[_Mapping[str, str]] = ..., grants: _Optional[int] = ..., done: _Optional[int] = ..., failed: _Optional[int] = ..., throttled: _Optional[int] = ..., not_started: _Optional[int] = ..., expired: _Optional[int] = ..., slot_seconds: _Optional[float] = ..., cost: _Optional[int] = ..., meters: _Optional[_Mapping[str, int]] = ..., expired_cost: _Optional[int] = ..., expired_meters: _Optional[_Mapping[str, int]] = ..., money: _Optional[str] = ..., estimated_cost: _Optional[int] = ..., estimated_meters: _Optional[_Mapping[str, int]] = ...) -> None: ...

class CorrectUsageRequest(_message.Message):
    __slots__ = ("pool", "tenant", "date", "category", "keys", "cost", "meters")
    class KeysEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class MetersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    DATE_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    date: str
    category: str
    keys: _containers.ScalarMap[str, str]
    cost: int
    meters: _containers.ScalarMap[str, int]
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., date: _Optional[str] = ..., category: _Optional[str] = ..., keys: _Optional[_Mapping[str, str]] = ..., cost: _Optional[int] = ..., meters: _Optional[_Mapping[str, int]] = ...) -> None: ...

class CorrectUsageResponse(_message.Message):
    __slots__ = ("row", "budgets", "decided", "skipped_budgets")
    ROW_FIELD_NUMBER: _ClassVar[int]
    BUDGETS_FIELD_NUMBER: _ClassVar[int]
    DECIDED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_BUDGETS_FIELD_NUMBER: _ClassVar[int]
    row: UsageRow
    budgets: _containers.RepeatedCompositeFieldContainer[Budget]
    decided: _log_position_pb2.LogPosition
    skipped_budgets: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, row: _Optional[_Union[UsageRow, _Mapping]] = ..., budgets: _Optional[_Iterable[_Union[Budget, _Mapping]]] = ..., decided: _Optional[_Union[_log_position_pb2.LogPosition, _Mapping]] = ..., skipped_budgets: _Optional[_Iterable[str]] = ...) -> None: ...

class ListBudgetsRequest(_message.Message):
    __slots__ = ("pool", "tenant", "limit", "stale", "include_keys")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_KEYS_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    limit: int
    stale: bool
    include_keys: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., limit: _Optional[int] = ..., stale: _Optional[bool] = ..., include_keys: _Optional[bool] = ...) -> None: ...

class ListBudgetsResponse(_message.Message):
    __slots__ = ("budgets", "total", "log_index", "age", "key_budgets", "key_total")
    BUDGETS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    KEY_BUDGETS_FIELD_NUMBER: _ClassVar[int]
    KEY_TOTAL_FIELD_NUMBER: _ClassVar[int]
    budgets: _containers.RepeatedCompositeFieldContainer[Budget]
    total: int
    log_index: int
    age: _duration_pb2.Duration
    key_budgets: _containers.RepeatedCompositeFieldContainer[Budget]
    key_total: int
    def __init__(self, budgets: _Optional[_Iterable[_Union[Budget, _Mapping]]] = ..., total: _Optional[int] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., key_budgets: _Optional[_Iterable[_Union[Budget, _Mapping]]] = ..., key_total: _Optional[int] = ...) -> None: ...

class Budget(_message.Message):
    __slots__ = ("bucket", "tenant", "capacity", "spent", "money", "resets_at", "runs_out_at", "reserved", "waiting", "waiting_tenants", "key", "key_value")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    CAPACITY_FIELD_NUMBER: _ClassVar[int]
    SPENT_FIELD_NUMBER: _ClassVar[int]
    MONEY_FIELD_NUMBER: _ClassVar[int]
    RESETS_AT_FIELD_NUMBER: _ClassVar[int]
    RUNS_OUT_AT_FIELD_NUMBER: _ClassVar[int]
    RESERVED_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    WAITING_TENANTS_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_VALUE_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    tenant: str
    capacity: int
    spent: int
    money: bool
    resets_at: _timestamp_pb2.Timestamp
    runs_out_at: _timestamp_pb2.Timestamp
    reserved: int
    waiting: int
    waiting_tenants: _containers.RepeatedScalarFieldContainer[str]
    key: str
    key_value: str
    def __init__(self, bucket: _Optional[str] = ..., tenant: _Optional[str] = ..., capacity: _Optional[int] = ..., spent: _Optional[int] = ..., money: _Optional[bool] = ..., resets_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., runs_out_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., reserved: _Optional[int] = ..., waiting: _Optional[int] = ..., waiting_tenants: _Optional[_Iterable[str]] = ..., key: _Optional[str] = ..., key_value: _Optional[str] = ...) -> None: ...
