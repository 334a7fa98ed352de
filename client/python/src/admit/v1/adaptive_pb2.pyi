import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LimitCause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LIMIT_CAUSE_UNSPECIFIED: _ClassVar[LimitCause]
    LIMIT_CAUSE_SUCCESS: _ClassVar[LimitCause]
    LIMIT_CAUSE_THROTTLED: _ClassVar[LimitCause]
    LIMIT_CAUSE_OVERLOADED: _ClassVar[LimitCause]
    LIMIT_CAUSE_POLICY: _ClassVar[LimitCause]
    LIMIT_CAUSE_OPERATOR: _ClassVar[LimitCause]
LIMIT_CAUSE_UNSPECIFIED: LimitCause
LIMIT_CAUSE_SUCCESS: LimitCause
LIMIT_CAUSE_THROTTLED: LimitCause
LIMIT_CAUSE_OVERLOADED: LimitCause
LIMIT_CAUSE_POLICY: LimitCause
LIMIT_CAUSE_OPERATOR: LimitCause

class Adaptive(_message.Message):
    __slots__ = ("min",)
    MIN_FIELD_NUMBER: _ClassVar[int]
    min: int
    def __init__(self, min: _Optional[int] = ...) -> None: ...

class AdaptiveLimit(_message.Message):
    __slots__ = ("limit", "min", "max", "cause", "previous", "changed_ago", "pause")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    MIN_FIELD_NUMBER: _ClassVar[int]
    MAX_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    CHANGED_AGO_FIELD_NUMBER: _ClassVar[int]
    PAUSE_FIELD_NUMBER: _ClassVar[int]
    limit: int
    min: int
    max: int
    cause: LimitCause
    previous: int
    changed_ago: _duration_pb2.Duration
    pause: KeyPause
    def __init__(self, limit: _Optional[int] = ..., min: _Optional[int] = ..., max: _Optional[int] = ..., cause: _Optional[_Union[LimitCause, str]] = ..., previous: _Optional[int] = ..., changed_ago: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., pause: _Optional[_Union[KeyPause, _Mapping]] = ...) -> None: ...

class KeyPause(_message.Message):
    __slots__ = ("cause", "failures", "next_call_in")
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    NEXT_CALL_IN_FIELD_NUMBER: _ClassVar[int]
    cause: LimitCause
    failures: int
    next_call_in: _duration_pb2.Duration
    def __init__(self, cause: _Optional[_Union[LimitCause, str]] = ..., failures: _Optional[int] = ..., next_call_in: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class LimitChange(_message.Message):
    __slots__ = ("limit", "previous", "cause", "key_value")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    KEY_VALUE_FIELD_NUMBER: _ClassVar[int]
    limit: int
    previous: int
    cause: LimitCause
    key_value: str
    def __init__(self, limit: _Optional[int] = ..., previous: _Optional[int] = ..., cause: _Optional[_Union[LimitCause, str]] = ..., key_value: _Optional[str] = ...) -> None: ...
