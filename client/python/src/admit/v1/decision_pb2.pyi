import datetime

from admit.v1 import permit_pb2 as _permit_pb2
from admit.v1 import shedding_pb2 as _shedding_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LimitKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LIMIT_KIND_UNSPECIFIED: _ClassVar[LimitKind]
    LIMIT_KIND_RATE: _ClassVar[LimitKind]
    LIMIT_KIND_QUOTA: _ClassVar[LimitKind]
    LIMIT_KIND_CONCURRENCY: _ClassVar[LimitKind]
LIMIT_KIND_UNSPECIFIED: LimitKind
LIMIT_KIND_RATE: LimitKind
LIMIT_KIND_QUOTA: LimitKind
LIMIT_KIND_CONCURRENCY: LimitKind

class Decision(_message.Message):
    __slots__ = ("permit", "shed", "would_grant", "replayed", "borrowed", "would_shed")
    PERMIT_FIELD_NUMBER: _ClassVar[int]
    SHED_FIELD_NUMBER: _ClassVar[int]
    WOULD_GRANT_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    BORROWED_FIELD_NUMBER: _ClassVar[int]
    WOULD_SHED_FIELD_NUMBER: _ClassVar[int]
    permit: _permit_pb2.Permit
    shed: Shed
    would_grant: WouldGrant
    replayed: bool
    borrowed: bool
    would_shed: Shed
    def __init__(self, permit: _Optional[_Union[_permit_pb2.Permit, _Mapping]] = ..., shed: _Optional[_Union[Shed, _Mapping]] = ..., would_grant: _Optional[_Union[WouldGrant, _Mapping]] = ..., replayed: _Optional[bool] = ..., borrowed: _Optional[bool] = ..., would_shed: _Optional[_Union[Shed, _Mapping]] = ...) -> None: ...

class WouldGrant(_message.Message):
    __slots__ = ("lane",)
    LANE_FIELD_NUMBER: _ClassVar[int]
    lane: str
    def __init__(self, lane: _Optional[str] = ...) -> None: ...

class Shed(_message.Message):
    __slots__ = ("reason", "blocking", "retry_after", "poll_after", "earliest_expiry", "max_grantable", "lane", "truncated", "queued", "denial")
    REASON_FIELD_NUMBER: _ClassVar[int]
    BLOCKING_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    POLL_AFTER_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_EXPIRY_FIELD_NUMBER: _ClassVar[int]
    MAX_GRANTABLE_FIELD_NUMBER: _ClassVar[int]
    LANE_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    DENIAL_FIELD_NUMBER: _ClassVar[int]
    reason: _shedding_pb2.Reason
    blocking: _containers.RepeatedCompositeFieldContainer[Limit]
    retry_after: _duration_pb2.Duration
    poll_after: _duration_pb2.Duration
    earliest_expiry: _duration_pb2.Duration
    max_grantable: int
    lane: str
    truncated: bool
    queued: bool
    denial: Denial
    def __init__(self, reason: _Optional[_Union[_shedding_pb2.Reason, str]] = ..., blocking: _Optional[_Iterable[_Union[Limit, _Mapping]]] = ..., retry_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., poll_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., earliest_expiry: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., max_grantable: _Optional[int] = ..., lane: _Optional[str] = ..., truncated: _Optional[bool] = ..., queued: _Optional[bool] = ..., denial: _Optional[_Union[Denial, _Mapping]] = ...) -> None: ...

class Denial(_message.Message):
    __slots__ = ("limit", "kind", "scope", "resets_in", "buckets")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    RESETS_IN_FIELD_NUMBER: _ClassVar[int]
    BUCKETS_FIELD_NUMBER: _ClassVar[int]
    limit: str
    kind: LimitKind
    scope: Limit.Scope
    resets_in: _duration_pb2.Duration
    buckets: _containers.RepeatedCompositeFieldContainer[BucketLimit]
    def __init__(self, limit: _Optional[str] = ..., kind: _Optional[_Union[LimitKind, str]] = ..., scope: _Optional[_Union[Limit.Scope, str]] = ..., resets_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., buckets: _Optional[_Iterable[_Union[BucketLimit, _Mapping]]] = ...) -> None: ...

class BucketLimit(_message.Message):
    __slots__ = ("bucket", "scope", "capacity", "remaining", "full_in", "money", "refundable", "kind", "window", "next_in")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    CAPACITY_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    FULL_IN_FIELD_NUMBER: _ClassVar[int]
    MONEY_FIELD_NUMBER: _ClassVar[int]
    REFUNDABLE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    NEXT_IN_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    scope: Limit.Scope
    capacity: int
    remaining: int
    full_in: _duration_pb2.Duration
    money: bool
    refundable: int
    kind: LimitKind
    window: _duration_pb2.Duration
    next_in: _duration_pb2.Duration
    def __init__(self, bucket: _Optional[str] = ..., scope: _Optional[_Union[Limit.Scope, str]] = ..., capacity: _Optional[int] = ..., remaining: _Optional[int] = ..., full_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., money: _Optional[bool] = ..., refundable: _Optional[int] = ..., kind: _Optional[_Union[LimitKind, str]] = ..., window: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., next_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class Limit(_message.Message):
    __slots__ = ("name", "scope", "capacity", "used", "asked", "reserve", "retry_after", "holders", "refundable", "money")
    class Scope(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        SCOPE_UNSPECIFIED: _ClassVar[Limit.Scope]
        SCOPE_POOL: _ClassVar[Limit.Scope]
        SCOPE_TENANT: _ClassVar[Limit.Scope]
        SCOPE_LANE: _ClassVar[Limit.Scope]
        SCOPE_KEY: _ClassVar[Limit.Scope]
        SCOPE_KEY_ALL_TENANTS: _ClassVar[Limit.Scope]
    SCOPE_UNSPECIFIED: Limit.Scope
    SCOPE_POOL: Limit.Scope
    SCOPE_TENANT: Limit.Scope
    SCOPE_LANE: Limit.Scope
    SCOPE_KEY: Limit.Scope
    SCOPE_KEY_ALL_TENANTS: Limit.Scope
    NAME_FIELD_NUMBER: _ClassVar[int]
    SCOPE_FIELD_NUMBER: _ClassVar[int]
    CAPACITY_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    ASKED_FIELD_NUMBER: _ClassVar[int]
    RESERVE_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    REFUNDABLE_FIELD_NUMBER: _ClassVar[int]
    MONEY_FIELD_NUMBER: _ClassVar[int]
    name: str
    scope: Limit.Scope
    capacity: int
    used: int
    asked: int
    reserve: int
    retry_after: _duration_pb2.Duration
    holders: int
    refundable: int
    money: bool
    def __init__(self, name: _Optional[str] = ..., scope: _Optional[_Union[Limit.Scope, str]] = ..., capacity: _Optional[int] = ..., used: _Optional[int] = ..., asked: _Optional[int] = ..., reserve: _Optional[int] = ..., retry_after: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., holders: _Optional[int] = ..., refundable: _Optional[int] = ..., money: _Optional[bool] = ...) -> None: ...

class ItemError(_message.Message):
    __slots__ = ("reason", "message", "field")
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    reason: str
    message: str
    field: str
    def __init__(self, reason: _Optional[str] = ..., message: _Optional[str] = ..., field: _Optional[str] = ...) -> None: ...
