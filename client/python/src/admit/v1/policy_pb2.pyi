import datetime

from admit.v1 import adaptive_pb2 as _adaptive_pb2
from admit.v1 import records_pb2 as _records_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Policy(_message.Message):
    __slots__ = ("pools",)
    POOLS_FIELD_NUMBER: _ClassVar[int]
    pools: _containers.RepeatedCompositeFieldContainer[Pool]
    def __init__(self, pools: _Optional[_Iterable[_Union[Pool, _Mapping]]] = ...) -> None: ...

class Pool(_message.Message):
    __slots__ = ("name", "max_active", "permit_ttl", "buckets", "lanes", "categories", "tenants", "retry", "max_pause", "limits", "cadences", "lock_max_active", "done_retention", "enforcement", "dead_retention", "envoy", "fairness", "events", "max_hold", "usage", "finished_jobs", "job_url", "stop_at_dead_letter", "worker_categories")
    class Enforcement(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ENFORCEMENT_UNSPECIFIED: _ClassVar[Pool.Enforcement]
        ENFORCE: _ClassVar[Pool.Enforcement]
        SHADOW: _ClassVar[Pool.Enforcement]
    ENFORCEMENT_UNSPECIFIED: Pool.Enforcement
    ENFORCE: Pool.Enforcement
    SHADOW: Pool.Enforcement
    class CategoriesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    MAX_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    PERMIT_TTL_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    LANES_FIELD_NUMBER: _ClassVar[int]
    CATEGORIES_FIELD_NUMBER: _ClassVar[int]
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    MAX_PAUSE_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    CADENCES_FIELD_NUMBER: _ClassVar[int]
    LOCK_MAX_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    DONE_RETENTION_FIELD_NUMBER: _ClassVar[int]
    ENFORCEMENT_FIELD_NUMBER: _ClassVar[int]
    DEAD_RETENTION_FIELD_NUMBER: _ClassVar[int]
    ENVOY_FIELD_NUMBER: _ClassVar[int]
    FAIRNESS_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    MAX_HOLD_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    FINISHED_JOBS_FIELD_NUMBER: _ClassVar[int]
    JOB_URL_FIELD_NUMBER: _ClassVar[int]
    STOP_AT_DEAD_LETTER_FIELD_NUMBER: _ClassVar[int]
    WORKER_CATEGORIES_FIELD_NUMBER: _ClassVar[int]
    name: str
    max_active: int
    permit_ttl: _duration_pb2.Duration
    buckets: _containers.RepeatedCompositeFieldContainer[Bucket]
    lanes: _containers.RepeatedCompositeFieldContainer[Lane]
    categories: _containers.ScalarMap[str, str]
    tenants: Tenants
    retry: Retry
    max_pause: _duration_pb2.Duration
    limits: Limits
    cadences: _containers.RepeatedCompositeFieldContainer[Cadence]
    lock_max_active: int
    done_retention: _duration_pb2.Duration
    enforcement: Pool.Enforcement
    dead_retention: _duration_pb2.Duration
    envoy: Envoy
    fairness: Fairness
    events: Events
    max_hold: _duration_pb2.Duration
    usage: _records_pb2.UsageLedger
    finished_jobs: _records_pb2.FinishedJobs
    job_url: str
    stop_at_dead_letter: bool
    worker_categories: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., max_active: _Optional[int] = ..., permit_ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., buckets: _Optional[_Iterable[_Union[Bucket, _Mapping]]] = ..., lanes: _Optional[_Iterable[_Union[Lane, _Mapping]]] = ..., categories: _Optional[_Mapping[str, str]] = ..., tenants: _Optional[_Union[Tenants, _Mapping]] = ..., retry: _Optional[_Union[Retry, _Mapping]] = ..., max_pause: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., limits: _Optional[_Union[Limits, _Mapping]] = ..., cadences: _Optional[_Iterable[_Union[Cadence, _Mapping]]] = ..., lock_max_active: _Optional[int] = ..., done_retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., enforcement: _Optional[_Union[Pool.Enforcement, str]] = ..., dead_retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., envoy: _Optional[_Union[Envoy, _Mapping]] = ..., fairness: _Optional[_Union[Fairness, _Mapping]] = ..., events: _Optional[_Union[Events, _Mapping]] = ..., max_hold: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., usage: _Optional[_Union[_records_pb2.UsageLedger, _Mapping]] = ..., finished_jobs: _Optional[_Union[_records_pb2.FinishedJobs, _Mapping]] = ..., job_url: _Optional[str] = ..., stop_at_dead_letter: _Optional[bool] = ..., worker_categories: _Optional[_Iterable[str]] = ...) -> None: ...

class Envoy(_message.Message):
    __slots__ = ("rules", "domain", "descriptor_limits", "omit_headers")
    RULES_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTOR_LIMITS_FIELD_NUMBER: _ClassVar[int]
    OMIT_HEADERS_FIELD_NUMBER: _ClassVar[int]
    rules: _containers.RepeatedCompositeFieldContainer[EnvoyRule]
    domain: str
    descriptor_limits: bool
    omit_headers: bool
    def __init__(self, rules: _Optional[_Iterable[_Union[EnvoyRule, _Mapping]]] = ..., domain: _Optional[str] = ..., descriptor_limits: _Optional[bool] = ..., omit_headers: _Optional[bool] = ...) -> None: ...

class EnvoyRule(_message.Message):
    __slots__ = ("name", "match", "buckets", "tenant", "category", "unlimited", "shadow", "entries", "overdraw", "replaces", "deny_when_full", "keep_tenant_names")
    class MatchEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    MATCH_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    UNLIMITED_FIELD_NUMBER: _ClassVar[int]
    SHADOW_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    OVERDRAW_FIELD_NUMBER: _ClassVar[int]
    REPLACES_FIELD_NUMBER: _ClassVar[int]
    DENY_WHEN_FULL_FIELD_NUMBER: _ClassVar[int]
    KEEP_TENANT_NAMES_FIELD_NUMBER: _ClassVar[int]
    name: str
    match: _containers.ScalarMap[str, str]
    buckets: _containers.RepeatedScalarFieldContainer[str]
    tenant: str
    category: str
    unlimited: bool
    shadow: bool
    entries: _containers.RepeatedCompositeFieldContainer[EnvoyEntry]
    overdraw: bool
    replaces: _containers.RepeatedScalarFieldContainer[str]
    deny_when_full: bool
    keep_tenant_names: bool
    def __init__(self, name: _Optional[str] = ..., match: _Optional[_Mapping[str, str]] = ..., buckets: _Optional[_Iterable[str]] = ..., tenant: _Optional[str] = ..., category: _Optional[str] = ..., unlimited: _Optional[bool] = ..., shadow: _Optional[bool] = ..., entries: _Optional[_Iterable[_Union[EnvoyEntry, _Mapping]]] = ..., overdraw: _Optional[bool] = ..., replaces: _Optional[_Iterable[str]] = ..., deny_when_full: _Optional[bool] = ..., keep_tenant_names: _Optional[bool] = ...) -> None: ...

class EnvoyEntry(_message.Message):
    __slots__ = ("key", "value", "shared")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    SHARED_FIELD_NUMBER: _ClassVar[int]
    key: str
    value: str
    shared: bool
    def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ..., shared: _Optional[bool] = ...) -> None: ...

class Bucket(_message.Message):
    __slots__ = ("name", "scope", "capacity", "refill", "period", "charge", "blocked", "one_shot", "share", "meter", "categories", "key", "window", "time_zone", "sliding", "concurrent", "adaptive", "money", "refill_money", "all_tenants")
    class Scope(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SCOPE_UNSPECIFIED: _ClassVar[Bucket.Scope]
        POOL: _ClassVar[Bucket.Scope]
        TENANT: _ClassVar[Bucket.Scope]
        KEY: _ClassVar[Bucket.Scope]
    SCOPE_UNSPECIFIED: Bucket.Scope
    POOL: Bucket.Scope
    TENANT: Bucket.Scope
    KEY: Bucket.Scope
    class Window(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        WINDOW_UNSPECIFIED: _ClassVar[Bucket.Window]
        HOUR: _ClassVar[Bucket.Window]
        DAY: _ClassVar[Bucket.Window]
        WEEK: _ClassVar[Bucket.Window]
        MONTH: _ClassVar[Bucket.Window]
        MINUTE: _ClassVar[Bucket.Window]
    WINDOW_UNSPECIFIED: Bucket.Window
    HOUR: Bucket.Window
    DAY: Bucket.Window
    WEEK: Bucket.Window
    MONTH: Bucket.Window
    MINUTE: Bucket.Window
    class Charge(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        CHARGE_UNSPECIFIED: _ClassVar[Bucket.Charge]
        COST: _ClassVar[Bucket.Charge]
        PERMIT: _ClassVar[Bucket.Charge]
    CHARGE_UNSPECIFIED: Bucket.Charge
    COST: Bucket.Charge
    PERMIT: Bucket.Charge
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    CAPACITY_FIELD_NUMBER: _ClassVar[int]
    REFILL_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    CHARGE_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    ONE_SHOT_FIELD_NUMBER: _ClassVar[int]
    SHARE_FIELD_NUMBER: _ClassVar[int]
    METER_FIELD_NUMBER: _ClassVar[int]
    CATEGORIES_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    SLIDING_FIELD_NUMBER: _ClassVar[int]
    CONCURRENT_FIELD_NUMBER: _ClassVar[int]
    ADAPTIVE_FIELD_NUMBER: _ClassVar[int]
    MONEY_FIELD_NUMBER: _ClassVar[int]
    REFILL_MONEY_FIELD_NUMBER: _ClassVar[int]
    ALL_TENANTS_FIELD_NUMBER: _ClassVar[int]
    name: str
    scope: Bucket.Scope
    capacity: int
    refill: int
    period: _duration_pb2.Duration
    charge: Bucket.Charge
    blocked: bool
    one_shot: bool
    share: TokenShare
    meter: str
    categories: _containers.RepeatedScalarFieldContainer[str]
    key: str
    window: Bucket.Window
    time_zone: str
    sliding: bool
    concurrent: bool
    adaptive: _adaptive_pb2.Adaptive
    money: str
    refill_money: str
    all_tenants: bool
    def __init__(self, name: _Optional[str] = ..., scope: _Optional[_Union[Bucket.Scope, str]] = ..., capacity: _Optional[int] = ..., refill: _Optional[int] = ..., period: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., charge: _Optional[_Union[Bucket.Charge, str]] = ..., blocked: _Optional[bool] = ..., one_shot: _Optional[bool] = ..., share: _Optional[_Union[TokenShare, _Mapping]] = ..., meter: _Optional[str] = ..., categories: _Optional[_Iterable[str]] = ..., key: _Optional[str] = ..., window: _Optional[_Union[Bucket.Window, str]] = ..., time_zone: _Optional[str] = ..., sliding: _Optional[bool] = ..., concurrent: _Optional[bool] = ..., adaptive: _Optional[_Union[_adaptive_pb2.Adaptive, _Mapping]] = ..., money: _Optional[str] = ..., refill_money: _Optional[str] = ..., all_tenants: _Optional[bool] = ...) -> None: ...

class TokenShare(_message.Message):
    __slots__ = ("max", "ttl", "idle_return", "on_loss", "safe")
    class OnLoss(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ON_LOSS_UNSPECIFIED: _ClassVar[TokenShare.OnLoss]
        CLOSED: _ClassVar[TokenShare.OnLoss]
        OPEN: _ClassVar[TokenShare.OnLoss]
        SAFE: _ClassVar[TokenShare.OnLoss]
    ON_LOSS_UNSPECIFIED: TokenShare.OnLoss
    CLOSED: TokenShare.OnLoss
    OPEN: TokenShare.OnLoss
    SAFE: TokenShare.OnLoss
    MAX_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    IDLE_RETURN_FIELD_NUMBER: _ClassVar[int]
    ON_LOSS_FIELD_NUMBER: _ClassVar[int]
    SAFE_FIELD_NUMBER: _ClassVar[int]
    max: int
    ttl: _duration_pb2.Duration
    idle_return: _duration_pb2.Duration
    on_loss: TokenShare.OnLoss
    safe: int
    def __init__(self, max: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., idle_return: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., on_loss: _Optional[_Union[TokenShare.OnLoss, str]] = ..., safe: _Optional[int] = ...) -> None: ...

class Lane(_message.Message):
    __slots__ = ("name", "leave_slots", "leave_tokens", "tenant_cycle_limit", "batch", "account_throttling", "retry", "min_share")
    class LeaveTokensEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    LEAVE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    LEAVE_TOKENS_FIELD_NUMBER: _ClassVar[int]
    TENANT_CYCLE_LIMIT_FIELD_NUMBER: _ClassVar[int]
    YIELD_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    ACCOUNT_THROTTLING_FIELD_NUMBER: _ClassVar[int]
    RETRY_FIELD_NUMBER: _ClassVar[int]
    MIN_SHARE_FIELD_NUMBER: _ClassVar[int]
    name: str
    leave_slots: int
    leave_tokens: _containers.ScalarMap[str, int]
    tenant_cycle_limit: int
    batch: Batch
    account_throttling: bool
    retry: Retry
    min_share: int
    def __init__(self, name: _Optional[str] = ..., leave_slots: _Optional[int] = ..., leave_tokens: _Optional[_Mapping[str, int]] = ..., tenant_cycle_limit: _Optional[int] = ..., batch: _Optional[_Union[Batch, _Mapping]] = ..., account_throttling: _Optional[bool] = ..., retry: _Optional[_Union[Retry, _Mapping]] = ..., min_share: _Optional[int] = ..., **kwargs) -> None: ...

class Batch(_message.Message):
    __slots__ = ("size", "only", "linger", "shared")
    SIZE_FIELD_NUMBER: _ClassVar[int]
    ONLY_FIELD_NUMBER: _ClassVar[int]
    LINGER_FIELD_NUMBER: _ClassVar[int]
    SHARED_FIELD_NUMBER: _ClassVar[int]
    size: int
    only: bool
    linger: _duration_pb2.Duration
    shared: bool
    def __init__(self, size: _Optional[int] = ..., only: _Optional[bool] = ..., linger: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., shared: _Optional[bool] = ...) -> None: ...

class Yield(_message.Message):
    __slots__ = ("above", "resume", "above_age", "resume_age")
    ABOVE_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    ABOVE_AGE_FIELD_NUMBER: _ClassVar[int]
    RESUME_AGE_FIELD_NUMBER: _ClassVar[int]
    above: int
    resume: int
    above_age: _duration_pb2.Duration
    resume_age: _duration_pb2.Duration
    def __init__(self, above: _Optional[int] = ..., resume: _Optional[int] = ..., above_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., resume_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class Tenants(_message.Message):
    __slots__ = ("defaults", "overrides", "unknown", "plans", "default_plan")
    class Unknown(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNKNOWN_UNSPECIFIED: _ClassVar[Tenants.Unknown]
        ADMIT: _ClassVar[Tenants.Unknown]
        REFUSE: _ClassVar[Tenants.Unknown]
    UNKNOWN_UNSPECIFIED: Tenants.Unknown
    ADMIT: Tenants.Unknown
    REFUSE: Tenants.Unknown
    class PlansEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Tenant
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Tenant, _Mapping]] = ...) -> None: ...
    DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    PLANS_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_PLAN_FIELD_NUMBER: _ClassVar[int]
    defaults: Tenant
    overrides: _containers.RepeatedCompositeFieldContainer[Tenant]
    unknown: Tenants.Unknown
    plans: _containers.MessageMap[str, Tenant]
    default_plan: str
    def __init__(self, defaults: _Optional[_Union[Tenant, _Mapping]] = ..., overrides: _Optional[_Iterable[_Union[Tenant, _Mapping]]] = ..., unknown: _Optional[_Union[Tenants.Unknown, str]] = ..., plans: _Optional[_Mapping[str, Tenant]] = ..., default_plan: _Optional[str] = ...) -> None: ...

class Tenant(_message.Message):
    __slots__ = ("id", "weight", "preferred_active", "max_active", "lane", "buckets", "lane_max_active", "plan")
    class BucketsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: BucketOverride
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[BucketOverride, _Mapping]] = ...) -> None: ...
    class LaneMaxActiveEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PREFERRED_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    MAX_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    LANE_MAX_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    PLAN_FIELD_NUMBER: _ClassVar[int]
    id: str
    weight: int
    preferred_active: int
    max_active: int
    lane: str
    buckets: _containers.MessageMap[str, BucketOverride]
    lane_max_active: _containers.ScalarMap[str, int]
    plan: str
    def __init__(self, id: _Optional[str] = ..., weight: _Optional[int] = ..., preferred_active: _Optional[int] = ..., max_active: _Optional[int] = ..., lane: _Optional[str] = ..., buckets: _Optional[_Mapping[str, BucketOverride]] = ..., lane_max_active: _Optional[_Mapping[str, int]] = ..., plan: _Optional[str] = ...) -> None: ...

class BucketOverride(_message.Message):
    __slots__ = ("capacity", "refill", "period", "blocked", "money", "refill_money")
    CAPACITY_FIELD_NUMBER: _ClassVar[int]
    REFILL_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    MONEY_FIELD_NUMBER: _ClassVar[int]
    REFILL_MONEY_FIELD_NUMBER: _ClassVar[int]
    capacity: int
    refill: int
    period: _duration_pb2.Duration
    blocked: bool
    money: str
    refill_money: str
    def __init__(self, capacity: _Optional[int] = ..., refill: _Optional[int] = ..., period: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., blocked: _Optional[bool] = ..., money: _Optional[str] = ..., refill_money: _Optional[str] = ...) -> None: ...

class Retry(_message.Message):
    __slots__ = ("max_attempts", "base", "max")
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    BASE_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    max_attempts: int
    base: _duration_pb2.Duration
    max: _duration_pb2.Duration
    def __init__(self, max_attempts: _Optional[int] = ..., base: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class Cadence(_message.Message):
    __slots__ = ("name", "base", "factor", "max")
    NAME_FIELD_NUMBER: _ClassVar[int]
    BASE_FIELD_NUMBER: _ClassVar[int]
    FACTOR_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    name: str
    base: _duration_pb2.Duration
    factor: int
    max: _duration_pb2.Duration
    def __init__(self, name: _Optional[str] = ..., base: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., factor: _Optional[int] = ..., max: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class Limits(_message.Message):
    __slots__ = ("entries", "entries_per_tenant", "tenants", "request_ids", "ended_permits", "waiting", "waiting_per_tenant", "dedupe_keys", "paused_groups", "shares", "new_tenants_per_second", "tenant_rows", "keys")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_PER_TENANT_FIELD_NUMBER: _ClassVar[int]
    TENANTS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_IDS_FIELD_NUMBER: _ClassVar[int]
    ENDED_PERMITS_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    WAITING_PER_TENANT_FIELD_NUMBER: _ClassVar[int]
    DEDUPE_KEYS_FIELD_NUMBER: _ClassVar[int]
    PAUSED_GROUPS_FIELD_NUMBER: _ClassVar[int]
    SHARES_FIELD_NUMBER: _ClassVar[int]
    NEW_TENANTS_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    TENANT_ROWS_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    entries: int
    entries_per_tenant: int
    tenants: int
    request_ids: int
    ended_permits: int
    waiting: int
    waiting_per_tenant: int
    dedupe_keys: int
    paused_groups: int
    shares: int
    new_tenants_per_second: int
    tenant_rows: int
    keys: int
    def __init__(self, entries: _Optional[int] = ..., entries_per_tenant: _Optional[int] = ..., tenants: _Optional[int] = ..., request_ids: _Optional[int] = ..., ended_permits: _Optional[int] = ..., waiting: _Optional[int] = ..., waiting_per_tenant: _Optional[int] = ..., dedupe_keys: _Optional[int] = ..., paused_groups: _Optional[int] = ..., shares: _Optional[int] = ..., new_tenants_per_second: _Optional[int] = ..., tenant_rows: _Optional[int] = ..., keys: _Optional[int] = ...) -> None: ...

class Fairness(_message.Message):
    __slots__ = ("unit", "protect")
    class Unit(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNIT_UNSPECIFIED: _ClassVar[Fairness.Unit]
        GRANT: _ClassVar[Fairness.Unit]
        COST: _ClassVar[Fairness.Unit]
        TIME: _ClassVar[Fairness.Unit]
    UNIT_UNSPECIFIED: Fairness.Unit
    GRANT: Fairness.Unit
    COST: Fairness.Unit
    TIME: Fairness.Unit
    UNIT_FIELD_NUMBER: _ClassVar[int]
    PROTECT_FIELD_NUMBER: _ClassVar[int]
    unit: Fairness.Unit
    protect: bool
    def __init__(self, unit: _Optional[_Union[Fairness.Unit, str]] = ..., protect: _Optional[bool] = ...) -> None: ...

class Events(_message.Message):
    __slots__ = ("max_count", "max_age")
    MAX_COUNT_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_FIELD_NUMBER: _ClassVar[int]
    max_count: int
    max_age: _duration_pb2.Duration
    def __init__(self, max_count: _Optional[int] = ..., max_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
