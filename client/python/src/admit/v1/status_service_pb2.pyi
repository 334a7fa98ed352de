import datetime

from admit.v1 import adaptive_pb2 as _adaptive_pb2
from admit.v1 import entry_pb2 as _entry_pb2
from admit.v1 import explanation_pb2 as _explanation_pb2
from admit.v1 import lane_history_pb2 as _lane_history_pb2
from admit.v1 import move_pb2 as _move_pb2
from admit.v1 import permit_pb2 as _permit_pb2
from admit.v1 import policy_pb2 as _policy_pb2
from admit.v1 import shedding_pb2 as _shedding_pb2
from admit.v1 import traffic_pb2 as _traffic_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class DebugPoolRequest(_message.Message):
    __slots__ = ("pool", "duration")
    POOL_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    pool: str
    duration: _duration_pb2.Duration
    def __init__(self, pool: _Optional[str] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class DebugPoolResponse(_message.Message):
    __slots__ = ("node_id", "duration")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    node_id: str
    duration: _duration_pb2.Duration
    def __init__(self, node_id: _Optional[str] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class GetTenantRequest(_message.Message):
    __slots__ = ("pool", "tenant", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class GetTenantResponse(_message.Message):
    __slots__ = ("tenant", "log_index", "age")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    tenant: TenantStatus
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, tenant: _Optional[_Union[TenantStatus, _Mapping]] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ListTenantsRequest(_message.Message):
    __slots__ = ("pool", "page_size", "page_token", "stale", "search", "plan")
    POOL_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    SEARCH_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    pool: str
    page_size: int
    page_token: str
    stale: bool
    search: str
    plan: str
    def __init__(self, pool: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ..., search: _Optional[str] = ..., plan: _Optional[str] = ...) -> None: ...

class ListTenantsResponse(_message.Message):
    __slots__ = ("tenants", "next_page_token", "log_index", "age")
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    tenants: _containers.RepeatedCompositeFieldContainer[TenantStatus]
    next_page_token: str
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, tenants: _Optional[_Iterable[_Union[TenantStatus, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class TenantStatus(_message.Message):
    __slots__ = ("share", "source", "paused", "active", "debt", "entries", "buckets", "unknown", "paused_groups", "more_paused_groups", "own", "waiting")
    class Source(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SOURCE_UNSPECIFIED: _ClassVar[TenantStatus.Source]
        SOURCE_DEFAULT: _ClassVar[TenantStatus.Source]
        SOURCE_POLICY: _ClassVar[TenantStatus.Source]
        SOURCE_PUT: _ClassVar[TenantStatus.Source]
    SOURCE_UNSPECIFIED: TenantStatus.Source
    SOURCE_DEFAULT: TenantStatus.Source
    SOURCE_POLICY: TenantStatus.Source
    SOURCE_PUT: TenantStatus.Source
    SHARE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    DEBT_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    PAUSED_GROUPS_FIELD_NUMBER: _ClassVar[int]
    MORE_PAUSED_GROUPS_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    share: _policy_pb2.Tenant
    source: TenantStatus.Source
    paused: bool
    active: int
    debt: int
    entries: int
    buckets: _containers.RepeatedCompositeFieldContainer[BucketHealth]
    unknown: bool
    paused_groups: _containers.RepeatedCompositeFieldContainer[_entry_pb2.PausedGroup]
    more_paused_groups: int
    own: _policy_pb2.Tenant
    waiting: int
    def __init__(self, share: _Optional[_Union[_policy_pb2.Tenant, _Mapping]] = ..., source: _Optional[_Union[TenantStatus.Source, str]] = ..., paused: _Optional[bool] = ..., active: _Optional[int] = ..., debt: _Optional[int] = ..., entries: _Optional[int] = ..., buckets: _Optional[_Iterable[_Union[BucketHealth, _Mapping]]] = ..., unknown: _Optional[bool] = ..., paused_groups: _Optional[_Iterable[_Union[_entry_pb2.PausedGroup, _Mapping]]] = ..., more_paused_groups: _Optional[int] = ..., own: _Optional[_Union[_policy_pb2.Tenant, _Mapping]] = ..., waiting: _Optional[int] = ...) -> None: ...

class ListPermitsRequest(_message.Message):
    __slots__ = ("pool", "tenant", "page_size", "page_token", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    page_size: int
    page_token: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class ListPermitsResponse(_message.Message):
    __slots__ = ("permits", "next_page_token", "ages", "log_index", "age")
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    AGES_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    permits: _containers.RepeatedCompositeFieldContainer[ListedPermit]
    next_page_token: str
    ages: _containers.RepeatedCompositeFieldContainer[PermitAges]
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, permits: _Optional[_Iterable[_Union[ListedPermit, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., ages: _Optional[_Iterable[_Union[PermitAges, _Mapping]]] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ListedPermit(_message.Message):
    __slots__ = ("fence", "tenant", "lane", "held_for", "expires_in", "cost", "worker_id", "entry", "lock_key", "state", "borrowed", "uncounted", "batch", "share")
    FENCE_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    HELD_FOR_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_IN_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    LOCK_KEY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    BORROWED_FIELD_NUMBER: _ClassVar[int]
    UNCOUNTED_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    fence: int
    tenant: str
    lane: str
    held_for: _duration_pb2.Duration
    expires_in: _duration_pb2.Duration
    cost: int
    worker_id: str
    entry: str
    lock_key: str
    state: _permit_pb2.PermitState
    borrowed: bool
    uncounted: bool
    batch: bool
    share: bool
    def __init__(self, fence: _Optional[int] = ..., tenant: _Optional[str] = ..., lane: _Optional[str] = ..., held_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., expires_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., cost: _Optional[int] = ..., worker_id: _Optional[str] = ..., entry: _Optional[str] = ..., lock_key: _Optional[str] = ..., state: _Optional[_Union[_permit_pb2.PermitState, str]] = ..., borrowed: _Optional[bool] = ..., uncounted: _Optional[bool] = ..., batch: _Optional[bool] = ..., share: _Optional[bool] = ...) -> None: ...

class PermitAges(_message.Message):
    __slots__ = ("under", "permits")
    UNDER_FIELD_NUMBER: _ClassVar[int]
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    under: _duration_pb2.Duration
    permits: int
    def __init__(self, under: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., permits: _Optional[int] = ...) -> None: ...

class GetSheddingRequest(_message.Message):
    __slots__ = ("pool", "tenant", "lane", "reason", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    lane: str
    reason: _shedding_pb2.Reason
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., lane: _Optional[str] = ..., reason: _Optional[_Union[_shedding_pb2.Reason, str]] = ..., stale: _Optional[bool] = ...) -> None: ...

class GetSheddingResponse(_message.Message):
    __slots__ = ("shedding", "age")
    SHEDDING_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    shedding: _shedding_pb2.Shedding
    age: _duration_pb2.Duration
    def __init__(self, shedding: _Optional[_Union[_shedding_pb2.Shedding, _Mapping]] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class WatchSheddingRequest(_message.Message):
    __slots__ = ("pool", "interval", "held_rows", "stale", "tenant")
    POOL_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    HELD_ROWS_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    pool: str
    interval: _duration_pb2.Duration
    held_rows: int
    stale: bool
    tenant: str
    def __init__(self, pool: _Optional[str] = ..., interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., held_rows: _Optional[int] = ..., stale: _Optional[bool] = ..., tenant: _Optional[str] = ...) -> None: ...

class WatchSheddingResponse(_message.Message):
    __slots__ = ("shedding", "age")
    SHEDDING_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    shedding: _shedding_pb2.Shedding
    age: _duration_pb2.Duration
    def __init__(self, shedding: _Optional[_Union[_shedding_pb2.Shedding, _Mapping]] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class TopShedRequest(_message.Message):
    __slots__ = ("pool", "n", "lane", "reason", "stale", "tenant", "samples", "long_window")
    POOL_FIELD_NUMBER: _ClassVar[int]
    N_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    LONG_WINDOW_FIELD_NUMBER: _ClassVar[int]
    pool: str
    n: int
    lane: str
    reason: _shedding_pb2.Reason
    stale: bool
    tenant: str
    samples: bool
    long_window: bool
    def __init__(self, pool: _Optional[str] = ..., n: _Optional[int] = ..., lane: _Optional[str] = ..., reason: _Optional[_Union[_shedding_pb2.Reason, str]] = ..., stale: _Optional[bool] = ..., tenant: _Optional[str] = ..., samples: _Optional[bool] = ..., long_window: _Optional[bool] = ...) -> None: ...

class TopShedResponse(_message.Message):
    __slots__ = ("tenants", "cluster_time", "log_index", "age", "traffic")
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_TIME_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    TRAFFIC_FIELD_NUMBER: _ClassVar[int]
    tenants: _containers.RepeatedCompositeFieldContainer[TopTenant]
    cluster_time: _duration_pb2.Duration
    log_index: int
    age: _duration_pb2.Duration
    traffic: _traffic_pb2.PoolTraffic
    def __init__(self, tenants: _Optional[_Iterable[_Union[TopTenant, _Mapping]]] = ..., cluster_time: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., traffic: _Optional[_Union[_traffic_pb2.PoolTraffic, _Mapping]] = ...) -> None: ...

class TopTenant(_message.Message):
    __slots__ = ("tenant", "total", "held")
    TENANT_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    total: int
    held: _containers.RepeatedCompositeFieldContainer[_shedding_pb2.HeldTenant]
    def __init__(self, tenant: _Optional[str] = ..., total: _Optional[int] = ..., held: _Optional[_Iterable[_Union[_shedding_pb2.HeldTenant, _Mapping]]] = ...) -> None: ...

class ExplainResponse(_message.Message):
    __slots__ = ("explanation", "age")
    EXPLANATION_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    explanation: _explanation_pb2.Explanation
    age: _duration_pb2.Duration
    def __init__(self, explanation: _Optional[_Union[_explanation_pb2.Explanation, _Mapping]] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class QueueHealthRequest(_message.Message):
    __slots__ = ("pool", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class QueueHealthResponse(_message.Message):
    __slots__ = ("pools", "cluster_time", "log_index", "policy_revision", "age", "moves")
    POOLS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_TIME_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    POLICY_REVISION_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    pools: _containers.RepeatedCompositeFieldContainer[PoolHealth]
    cluster_time: _duration_pb2.Duration
    log_index: int
    policy_revision: int
    age: _duration_pb2.Duration
    moves: _containers.RepeatedCompositeFieldContainer[_move_pb2.PoolMove]
    def __init__(self, pools: _Optional[_Iterable[_Union[PoolHealth, _Mapping]]] = ..., cluster_time: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., log_index: _Optional[int] = ..., policy_revision: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., moves: _Optional[_Iterable[_Union[_move_pb2.PoolMove, _Mapping]]] = ...) -> None: ...

class LaneHistoryRequest(_message.Message):
    __slots__ = ("pool",)
    POOL_FIELD_NUMBER: _ClassVar[int]
    pool: str
    def __init__(self, pool: _Optional[str] = ...) -> None: ...

class LaneHistoryResponse(_message.Message):
    __slots__ = ("samples",)
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    samples: _containers.RepeatedCompositeFieldContainer[_lane_history_pb2.PoolSample]
    def __init__(self, samples: _Optional[_Iterable[_Union[_lane_history_pb2.PoolSample, _Mapping]]] = ...) -> None: ...

class PoolHealth(_message.Message):
    __slots__ = ("pool", "active", "max_active", "lanes", "buckets", "tenants", "entries", "dead", "held", "skipped", "waiting", "swept", "expired", "debt", "tenant_debt", "draining", "limits", "stopping_dead", "sealed_at", "stopping")
    POOL_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    MAX_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    LANES_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    DEAD_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    SWEPT_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    DEBT_FIELD_NUMBER: _ClassVar[int]
    TENANT_DEBT_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    STOPPING_DEAD_FIELD_NUMBER: _ClassVar[int]
    SEALED_AT_FIELD_NUMBER: _ClassVar[int]
    STOPPING_FIELD_NUMBER: _ClassVar[int]
    pool: str
    active: int
    max_active: int
    lanes: _containers.RepeatedCompositeFieldContainer[LaneHealth]
    buckets: _containers.RepeatedCompositeFieldContainer[BucketHealth]
    tenants: int
    entries: int
    dead: int
    held: _containers.RepeatedCompositeFieldContainer[_shedding_pb2.HeldTotal]
    skipped: int
    waiting: int
    swept: int
    expired: int
    debt: int
    tenant_debt: int
    draining: bool
    limits: _containers.RepeatedCompositeFieldContainer[LimitHealth]
    stopping_dead: int
    sealed_at: _timestamp_pb2.Timestamp
    stopping: _containers.RepeatedCompositeFieldContainer[_permit_pb2.StoppingPermit]
    def __init__(self, pool: _Optional[str] = ..., active: _Optional[int] = ..., max_active: _Optional[int] = ..., lanes: _Optional[_Iterable[_Union[LaneHealth, _Mapping]]] = ..., buckets: _Optional[_Iterable[_Union[BucketHealth, _Mapping]]] = ..., tenants: _Optional[int] = ..., entries: _Optional[int] = ..., dead: _Optional[int] = ..., held: _Optional[_Iterable[_Union[_shedding_pb2.HeldTotal, _Mapping]]] = ..., skipped: _Optional[int] = ..., waiting: _Optional[int] = ..., swept: _Optional[int] = ..., expired: _Optional[int] = ..., debt: _Optional[int] = ..., tenant_debt: _Optional[int] = ..., draining: _Optional[bool] = ..., limits: _Optional[_Iterable[_Union[LimitHealth, _Mapping]]] = ..., stopping_dead: _Optional[int] = ..., sealed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., stopping: _Optional[_Iterable[_Union[_permit_pb2.StoppingPermit, _Mapping]]] = ...) -> None: ...

class LimitHealth(_message.Message):
    __slots__ = ("limit", "used", "capacity")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    CAPACITY_FIELD_NUMBER: _ClassVar[int]
    limit: str
    used: int
    capacity: int
    def __init__(self, limit: _Optional[str] = ..., used: _Optional[int] = ..., capacity: _Optional[int] = ...) -> None: ...

class LaneHealth(_message.Message):
    __slots__ = ("lane", "depth", "oldest_age", "active", "paused", "yielding", "waiting", "borrowed", "reclaim_wait", "reclaim_age", "draining", "running_jobs", "startable_jobs", "retrying", "retrying_age", "failed", "failure_code")
    LANE_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    OLDEST_AGE_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    YIELDING_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    BORROWED_FIELD_NUMBER: _ClassVar[int]
    RECLAIM_WAIT_FIELD_NUMBER: _ClassVar[int]
    RECLAIM_AGE_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    RUNNING_JOBS_FIELD_NUMBER: _ClassVar[int]
    STARTABLE_JOBS_FIELD_NUMBER: _ClassVar[int]
    RETRYING_FIELD_NUMBER: _ClassVar[int]
    RETRYING_AGE_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    FAILURE_CODE_FIELD_NUMBER: _ClassVar[int]
    lane: str
    depth: int
    oldest_age: _duration_pb2.Duration
    active: int
    paused: bool
    yielding: bool
    waiting: int
    borrowed: int
    reclaim_wait: int
    reclaim_age: _duration_pb2.Duration
    draining: bool
    running_jobs: int
    startable_jobs: int
    retrying: int
    retrying_age: _duration_pb2.Duration
    failed: int
    failure_code: str
    def __init__(self, lane: _Optional[str] = ..., depth: _Optional[int] = ..., oldest_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., active: _Optional[int] = ..., paused: _Optional[bool] = ..., yielding: _Optional[bool] = ..., waiting: _Optional[int] = ..., borrowed: _Optional[int] = ..., reclaim_wait: _Optional[int] = ..., reclaim_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., draining: _Optional[bool] = ..., running_jobs: _Optional[int] = ..., startable_jobs: _Optional[int] = ..., retrying: _Optional[int] = ..., retrying_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., failed: _Optional[int] = ..., failure_code: _Optional[str] = ...) -> None: ...

class BucketHealth(_message.Message):
    __slots__ = ("bucket", "level", "capacity", "paused", "paused_for", "lent", "blocked", "concurrent", "adaptive", "money", "resets_at", "window", "billing_period")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    CAPACITY_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FOR_FIELD_NUMBER: _ClassVar[int]
    LENT_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    CONCURRENT_FIELD_NUMBER: _ClassVar[int]
    ADAPTIVE_FIELD_NUMBER: _ClassVar[int]
    MONEY_FIELD_NUMBER: _ClassVar[int]
    RESETS_AT_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    BILLING_PERIOD_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    level: int
    capacity: int
    paused: bool
    paused_for: _duration_pb2.Duration
    lent: int
    blocked: bool
    concurrent: bool
    adaptive: _adaptive_pb2.AdaptiveLimit
    money: bool
    resets_at: _timestamp_pb2.Timestamp
    window: _policy_pb2.Bucket.Window
    billing_period: BucketBillingPeriod
    def __init__(self, bucket: _Optional[str] = ..., level: _Optional[int] = ..., capacity: _Optional[int] = ..., paused: _Optional[bool] = ..., paused_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., lent: _Optional[int] = ..., blocked: _Optional[bool] = ..., concurrent: _Optional[bool] = ..., adaptive: _Optional[_Union[_adaptive_pb2.AdaptiveLimit, _Mapping]] = ..., money: _Optional[bool] = ..., resets_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., window: _Optional[_Union[_policy_pb2.Bucket.Window, str]] = ..., billing_period: _Optional[_Union[BucketBillingPeriod, _Mapping]] = ...) -> None: ...

class BucketBillingPeriod(_message.Message):
    __slots__ = ("start", "top_up", "refunded")
    START_FIELD_NUMBER: _ClassVar[int]
    TOP_UP_FIELD_NUMBER: _ClassVar[int]
    REFUNDED_FIELD_NUMBER: _ClassVar[int]
    start: _timestamp_pb2.Timestamp
    top_up: int
    refunded: int
    def __init__(self, start: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., top_up: _Optional[int] = ..., refunded: _Optional[int] = ...) -> None: ...
