import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class UsageLedger(_message.Message):
    __slots__ = ("retention", "by", "time_zone", "rows_per_day", "meters", "metrics_tenants")
    RETENTION_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    TIME_ZONE_FIELD_NUMBER: _ClassVar[int]
    ROWS_PER_DAY_FIELD_NUMBER: _ClassVar[int]
    METERS_FIELD_NUMBER: _ClassVar[int]
    METRICS_TENANTS_FIELD_NUMBER: _ClassVar[int]
    retention: _duration_pb2.Duration
    by: _containers.RepeatedScalarFieldContainer[str]
    time_zone: str
    rows_per_day: int
    meters: _containers.RepeatedScalarFieldContainer[str]
    metrics_tenants: int
    def __init__(self, retention: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., by: _Optional[_Iterable[str]] = ..., time_zone: _Optional[str] = ..., rows_per_day: _Optional[int] = ..., meters: _Optional[_Iterable[str]] = ..., metrics_tenants: _Optional[int] = ...) -> None: ...

class FinishedJobs(_message.Message):
    __slots__ = ("max_count", "max_age")
    MAX_COUNT_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_FIELD_NUMBER: _ClassVar[int]
    max_count: int
    max_age: _duration_pb2.Duration
    def __init__(self, max_count: _Optional[int] = ..., max_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
