import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REASON_UNSPECIFIED: _ClassVar[Reason]
    REASON_NEVER_GRANTABLE: _ClassVar[Reason]
    REASON_DUPLICATE: _ClassVar[Reason]
    REASON_PAUSED: _ClassVar[Reason]
    REASON_BLOCKED: _ClassVar[Reason]
    REASON_EXHAUSTED: _ClassVar[Reason]
    REASON_QUEUE_FULL: _ClassVar[Reason]
    REASON_CARDINALITY: _ClassVar[Reason]
    REASON_BATCH_ONLY: _ClassVar[Reason]
    REASON_TENANT_CAP: _ClassVar[Reason]
    REASON_LANE_CAP: _ClassVar[Reason]
    REASON_NODE_CAP: _ClassVar[Reason]
    REASON_LOCK_BUSY: _ClassVar[Reason]
    REASON_TENANT_RATE: _ClassVar[Reason]
    REASON_LANE_YIELD: _ClassVar[Reason]
    REASON_PROVIDER_PAUSED: _ClassVar[Reason]
    REASON_POOL_CAP: _ClassVar[Reason]
    REASON_POOL_RATE: _ClassVar[Reason]
    REASON_RECLAIM_WAIT: _ClassVar[Reason]
    REASON_CYCLE_CAP: _ClassVar[Reason]
    REASON_BATCH_FULL: _ClassVar[Reason]
    REASON_KEY_RATE: _ClassVar[Reason]
    REASON_FAIR_SHARE: _ClassVar[Reason]
    REASON_KEY_CAP: _ClassVar[Reason]
    REASON_KEY_PAUSED: _ClassVar[Reason]
    REASON_WORKER_WAIT: _ClassVar[Reason]
REASON_UNSPECIFIED: Reason
REASON_NEVER_GRANTABLE: Reason
REASON_DUPLICATE: Reason
REASON_PAUSED: Reason
REASON_BLOCKED: Reason
REASON_EXHAUSTED: Reason
REASON_QUEUE_FULL: Reason
REASON_CARDINALITY: Reason
REASON_BATCH_ONLY: Reason
REASON_TENANT_CAP: Reason
REASON_LANE_CAP: Reason
REASON_NODE_CAP: Reason
REASON_LOCK_BUSY: Reason
REASON_TENANT_RATE: Reason
REASON_LANE_YIELD: Reason
REASON_PROVIDER_PAUSED: Reason
REASON_POOL_CAP: Reason
REASON_POOL_RATE: Reason
REASON_RECLAIM_WAIT: Reason
REASON_CYCLE_CAP: Reason
REASON_BATCH_FULL: Reason
REASON_KEY_RATE: Reason
REASON_FAIR_SHARE: Reason
REASON_KEY_CAP: Reason
REASON_KEY_PAUSED: Reason
REASON_WORKER_WAIT: Reason

class Shedding(_message.Message):
    __slots__ = ("cluster_time", "log_index", "policy_revision", "lanes", "held", "totals", "more", "age", "truncated", "traffic")
    CLUSTER_TIME_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    POLICY_REVISION_FIELD_NUMBER: _ClassVar[int]
    LANES_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    TRAFFIC_FIELD_NUMBER: _ClassVar[int]
    cluster_time: _duration_pb2.Duration
    log_index: int
    policy_revision: int
    lanes: _containers.RepeatedCompositeFieldContainer[LaneState]
    held: _containers.RepeatedCompositeFieldContainer[HeldTenant]
    totals: _containers.RepeatedCompositeFieldContainer[HeldTotal]
    more: bool
    age: _duration_pb2.Duration
    truncated: bool
    traffic: TenantTraffic
    def __init__(self, cluster_time: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., log_index: _Optional[int] = ..., policy_revision: _Optional[int] = ..., lanes: _Optional[_Iterable[_Union[LaneState, _Mapping]]] = ..., held: _Optional[_Iterable[_Union[HeldTenant, _Mapping]]] = ..., totals: _Optional[_Iterable[_Union[HeldTotal, _Mapping]]] = ..., more: _Optional[bool] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., truncated: _Optional[bool] = ..., traffic: _Optional[_Union[TenantTraffic, _Mapping]] = ...) -> None: ...

class LaneState(_message.Message):
    __slots__ = ("lane", "depth", "oldest_age", "yielding")
    LANE_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    OLDEST_AGE_FIELD_NUMBER: _ClassVar[int]
    YIELDING_FIELD_NUMBER: _ClassVar[int]
    lane: str
    depth: int
    oldest_age: _duration_pb2.Duration
    yielding: bool
    def __init__(self, lane: _Optional[str] = ..., depth: _Optional[int] = ..., oldest_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., yielding: _Optional[bool] = ...) -> None: ...

class HeldTenant(_message.Message):
    __slots__ = ("tenant", "lane", "reason", "due", "waiting", "oldest_age", "retry_after", "paused_group", "category", "limit")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DUE_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    OLDEST_AGE_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    PAUSED_GROUP_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    lane: str
    reason: Reason
    due: int
    waiting: int
    oldest_age: _duration_pb2.Duration
    retry_after: _duration_pb2.Duration
    paused_group: str
    category: str
    limit: str
    def __init__(self, tenant: _Optional[str] = ..., lane: _Optional[str] = ..., reason: _Optional[_Union[Reason, str]] = ..., due: _Optional[int] = ..., waiting: _Optional[int] = ..., oldest_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., retry_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., paused_group: _Optional[str] = ..., category: _Optional[str] = ..., limit: _Optional[str] = ...) -> None: ...

class HeldTotal(_message.Message):
    __slots__ = ("reason", "tenants")
    REASON_FIELD_NUMBER: _ClassVar[int]
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    reason: Reason
    tenants: int
    def __init__(self, reason: _Optional[_Union[Reason, str]] = ..., tenants: _Optional[int] = ...) -> None: ...

class TenantTraffic(_message.Message):
    __slots__ = ("tenant", "last_minute", "last_15_minutes", "weight")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LAST_MINUTE_FIELD_NUMBER: _ClassVar[int]
    LAST_15_MINUTES_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    last_minute: TrafficCounts
    last_15_minutes: TrafficCounts
    weight: int
    def __init__(self, tenant: _Optional[str] = ..., last_minute: _Optional[_Union[TrafficCounts, _Mapping]] = ..., last_15_minutes: _Optional[_Union[TrafficCounts, _Mapping]] = ..., weight: _Optional[int] = ...) -> None: ...

class TrafficCounts(_message.Message):
    __slots__ = ("granted", "cost", "refused", "refusals", "usage", "max_error", "window", "fair_usage")
    GRANTED_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    MAX_ERROR_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    FAIR_USAGE_FIELD_NUMBER: _ClassVar[int]
    granted: int
    cost: int
    refused: int
    refusals: _containers.RepeatedCompositeFieldContainer[RefusalCount]
    usage: int
    max_error: int
    window: _duration_pb2.Duration
    fair_usage: int
    def __init__(self, granted: _Optional[int] = ..., cost: _Optional[int] = ..., refused: _Optional[int] = ..., refusals: _Optional[_Iterable[_Union[RefusalCount, _Mapping]]] = ..., usage: _Optional[int] = ..., max_error: _Optional[int] = ..., window: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., fair_usage: _Optional[int] = ...) -> None: ...

class RefusalCount(_message.Message):
    __slots__ = ("reason", "count")
    REASON_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    reason: Reason
    count: int
    def __init__(self, reason: _Optional[_Union[Reason, str]] = ..., count: _Optional[int] = ...) -> None: ...
