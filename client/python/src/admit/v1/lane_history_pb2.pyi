import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PoolSample(_message.Message):
    __slots__ = ("ago", "lanes", "limits")
    AGO_FIELD_NUMBER: _ClassVar[int]
    LANES_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    ago: _duration_pb2.Duration
    lanes: _containers.RepeatedCompositeFieldContainer[LaneSample]
    limits: _containers.RepeatedCompositeFieldContainer[LimitSample]
    def __init__(self, ago: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., lanes: _Optional[_Iterable[_Union[LaneSample, _Mapping]]] = ..., limits: _Optional[_Iterable[_Union[LimitSample, _Mapping]]] = ...) -> None: ...

class LimitSample(_message.Message):
    __slots__ = ("bucket", "limit", "used")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    limit: int
    used: int
    def __init__(self, bucket: _Optional[str] = ..., limit: _Optional[int] = ..., used: _Optional[int] = ...) -> None: ...

class LaneSample(_message.Message):
    __slots__ = ("lane", "depth", "oldest_age", "active")
    LANE_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    OLDEST_AGE_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    lane: str
    depth: int
    oldest_age: _duration_pb2.Duration
    active: int
    def __init__(self, lane: _Optional[str] = ..., depth: _Optional[int] = ..., oldest_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., active: _Optional[int] = ...) -> None: ...
