import datetime

from admit.v1 import adaptive_pb2 as _adaptive_pb2
from admit.v1 import decision_pb2 as _decision_pb2
from admit.v1 import entry_pb2 as _entry_pb2
from admit.v1 import permit_pb2 as _permit_pb2
from admit.v1 import shedding_pb2 as _shedding_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ExplainRequest(_message.Message):
    __slots__ = ("pool", "tenant", "category", "cost", "lock_key", "dedupe_key", "rate_only", "request_id", "key", "permit", "stale", "costs", "keys", "lane")
    class CostsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class KeysEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    LOCK_KEY_FIELD_NUMBER: _ClassVar[int]
    DEDUPE_KEY_FIELD_NUMBER: _ClassVar[int]
    RATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PERMIT_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    COSTS_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    category: str
    cost: int
    lock_key: str
    dedupe_key: str
    rate_only: bool
    request_id: str
    key: str
    permit: str
    stale: bool
    costs: _containers.ScalarMap[str, int]
    keys: _containers.ScalarMap[str, str]
    lane: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., category: _Optional[str] = ..., cost: _Optional[int] = ..., lock_key: _Optional[str] = ..., dedupe_key: _Optional[str] = ..., rate_only: _Optional[bool] = ..., request_id: _Optional[str] = ..., key: _Optional[str] = ..., permit: _Optional[str] = ..., stale: _Optional[bool] = ..., costs: _Optional[_Mapping[str, int]] = ..., keys: _Optional[_Mapping[str, str]] = ..., lane: _Optional[str] = ...) -> None: ...

class Explanation(_message.Message):
    __slots__ = ("cluster_time", "log_index", "policy_revision", "pool", "tenant", "lane", "shed", "limits", "share", "line", "reservation", "entry", "permit", "traffic", "paused_group", "stopping", "waiting", "categories")
    CLUSTER_TIME_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    POLICY_REVISION_FIELD_NUMBER: _ClassVar[int]
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    SHED_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    LINE_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    PERMIT_FIELD_NUMBER: _ClassVar[int]
    TRAFFIC_FIELD_NUMBER: _ClassVar[int]
    PAUSED_GROUP_FIELD_NUMBER: _ClassVar[int]
    STOPPING_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    CATEGORIES_FIELD_NUMBER: _ClassVar[int]
    cluster_time: _duration_pb2.Duration
    log_index: int
    policy_revision: int
    pool: str
    tenant: str
    lane: str
    shed: _decision_pb2.Shed
    limits: _containers.RepeatedCompositeFieldContainer[ConsultedLimit]
    share: TenantShare
    line: LinePosition
    reservation: TokenReservation
    entry: EntryStanding
    permit: PermitStanding
    traffic: _shedding_pb2.TenantTraffic
    paused_group: str
    stopping: _containers.RepeatedCompositeFieldContainer[_permit_pb2.StoppingPermit]
    waiting: bool
    categories: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, cluster_time: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., log_index: _Optional[int] = ..., policy_revision: _Optional[int] = ..., pool: _Optional[str] = ..., tenant: _Optional[str] = ..., lane: _Optional[str] = ..., shed: _Optional[_Union[_decision_pb2.Shed, _Mapping]] = ..., limits: _Optional[_Iterable[_Union[ConsultedLimit, _Mapping]]] = ..., share: _Optional[_Union[TenantShare, _Mapping]] = ..., line: _Optional[_Union[LinePosition, _Mapping]] = ..., reservation: _Optional[_Union[TokenReservation, _Mapping]] = ..., entry: _Optional[_Union[EntryStanding, _Mapping]] = ..., permit: _Optional[_Union[PermitStanding, _Mapping]] = ..., traffic: _Optional[_Union[_shedding_pb2.TenantTraffic, _Mapping]] = ..., paused_group: _Optional[str] = ..., stopping: _Optional[_Iterable[_Union[_permit_pb2.StoppingPermit, _Mapping]]] = ..., waiting: _Optional[bool] = ..., categories: _Optional[_Iterable[str]] = ...) -> None: ...

class ConsultedLimit(_message.Message):
    __slots__ = ("limit", "reason", "adaptive", "ready_in")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ADAPTIVE_FIELD_NUMBER: _ClassVar[int]
    READY_IN_FIELD_NUMBER: _ClassVar[int]
    limit: _decision_pb2.Limit
    reason: _shedding_pb2.Reason
    adaptive: _adaptive_pb2.AdaptiveLimit
    ready_in: _duration_pb2.Duration
    def __init__(self, limit: _Optional[_Union[_decision_pb2.Limit, _Mapping]] = ..., reason: _Optional[_Union[_shedding_pb2.Reason, str]] = ..., adaptive: _Optional[_Union[_adaptive_pb2.AdaptiveLimit, _Mapping]] = ..., ready_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class TenantShare(_message.Message):
    __slots__ = ("entitled", "weight", "preferred_active", "counted", "active", "max_active", "paused", "plan")
    ENTITLED_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PREFERRED_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    COUNTED_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    MAX_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    entitled: bool
    weight: int
    preferred_active: int
    counted: int
    active: int
    max_active: int
    paused: bool
    plan: str
    def __init__(self, entitled: _Optional[bool] = ..., weight: _Optional[int] = ..., preferred_active: _Optional[int] = ..., counted: _Optional[int] = ..., active: _Optional[int] = ..., max_active: _Optional[int] = ..., paused: _Optional[bool] = ..., plan: _Optional[str] = ...) -> None: ...

class LinePosition(_message.Message):
    __slots__ = ("tag", "floor", "own", "waiting", "due", "first")
    TAG_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    DUE_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    tag: int
    floor: int
    own: int
    waiting: int
    due: int
    first: _containers.RepeatedCompositeFieldContainer[TenantAhead]
    def __init__(self, tag: _Optional[int] = ..., floor: _Optional[int] = ..., own: _Optional[int] = ..., waiting: _Optional[int] = ..., due: _Optional[int] = ..., first: _Optional[_Iterable[_Union[TenantAhead, _Mapping]]] = ...) -> None: ...

class TenantAhead(_message.Message):
    __slots__ = ("tenant", "entitled", "due", "waiting")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    ENTITLED_FIELD_NUMBER: _ClassVar[int]
    DUE_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    entitled: bool
    due: int
    waiting: int
    def __init__(self, tenant: _Optional[str] = ..., entitled: _Optional[bool] = ..., due: _Optional[int] = ..., waiting: _Optional[int] = ...) -> None: ...

class TokenReservation(_message.Message):
    __slots__ = ("tenant", "lane", "cost", "tokens_in", "before", "limit", "scope", "amount", "min_share")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    TOKENS_IN_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    AMOUNT_FIELD_NUMBER: _ClassVar[int]
    MIN_SHARE_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    lane: str
    cost: int
    tokens_in: _duration_pb2.Duration
    before: bool
    limit: str
    scope: _decision_pb2.Limit.Scope
    amount: int
    min_share: int
    def __init__(self, tenant: _Optional[str] = ..., lane: _Optional[str] = ..., cost: _Optional[int] = ..., tokens_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., before: _Optional[bool] = ..., limit: _Optional[str] = ..., scope: _Optional[_Union[_decision_pb2.Limit.Scope, str]] = ..., amount: _Optional[int] = ..., min_share: _Optional[int] = ...) -> None: ...

class EntryStanding(_message.Message):
    __slots__ = ("entry", "due_in", "ahead", "routes_ahead", "waits_for", "throttles")
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    DUE_IN_FIELD_NUMBER: _ClassVar[int]
    AHEAD_FIELD_NUMBER: _ClassVar[int]
    ROUTES_AHEAD_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    THROTTLES_FIELD_NUMBER: _ClassVar[int]
    entry: _entry_pb2.Entry
    due_in: _duration_pb2.Duration
    ahead: int
    routes_ahead: int
    waits_for: str
    throttles: int
    def __init__(self, entry: _Optional[_Union[_entry_pb2.Entry, _Mapping]] = ..., due_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., ahead: _Optional[int] = ..., routes_ahead: _Optional[int] = ..., waits_for: _Optional[str] = ..., throttles: _Optional[int] = ...) -> None: ...

class PermitStanding(_message.Message):
    __slots__ = ("permit", "entry", "worker_id", "cost", "borrowed", "uncounted")
    PERMIT_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    BORROWED_FIELD_NUMBER: _ClassVar[int]
    UNCOUNTED_FIELD_NUMBER: _ClassVar[int]
    permit: _permit_pb2.Permit
    entry: str
    worker_id: str
    cost: int
    borrowed: bool
    uncounted: bool
    def __init__(self, permit: _Optional[_Union[_permit_pb2.Permit, _Mapping]] = ..., entry: _Optional[str] = ..., worker_id: _Optional[str] = ..., cost: _Optional[int] = ..., borrowed: _Optional[bool] = ..., uncounted: _Optional[bool] = ...) -> None: ...
