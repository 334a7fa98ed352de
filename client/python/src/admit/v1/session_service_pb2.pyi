import datetime

from admit.v1 import admission_service_pb2 as _admission_service_pb2
from google.protobuf import any_pb2 as _any_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SessionRequest(_message.Message):
    __slots__ = ("calls", "abandoned")
    CALLS_FIELD_NUMBER: _ClassVar[int]
    ABANDONED_FIELD_NUMBER: _ClassVar[int]
    calls: _containers.RepeatedCompositeFieldContainer[SessionCall]
    abandoned: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, calls: _Optional[_Iterable[_Union[SessionCall, _Mapping]]] = ..., abandoned: _Optional[_Iterable[int]] = ...) -> None: ...

class SessionCall(_message.Message):
    __slots__ = ("id", "timeout", "acquire", "renew", "release", "traceparent")
    ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    RENEW_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    id: int
    timeout: _duration_pb2.Duration
    acquire: _admission_service_pb2.AcquireRequest
    renew: _admission_service_pb2.RenewRequest
    release: _admission_service_pb2.ReleaseRequest
    traceparent: str
    def __init__(self, id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., acquire: _Optional[_Union[_admission_service_pb2.AcquireRequest, _Mapping]] = ..., renew: _Optional[_Union[_admission_service_pb2.RenewRequest, _Mapping]] = ..., release: _Optional[_Union[_admission_service_pb2.ReleaseRequest, _Mapping]] = ..., traceparent: _Optional[str] = ...) -> None: ...

class SessionResponse(_message.Message):
    __slots__ = ("answers", "leader_addr")
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    LEADER_ADDR_FIELD_NUMBER: _ClassVar[int]
    answers: _containers.RepeatedCompositeFieldContainer[SessionAnswer]
    leader_addr: str
    def __init__(self, answers: _Optional[_Iterable[_Union[SessionAnswer, _Mapping]]] = ..., leader_addr: _Optional[str] = ...) -> None: ...

class SessionAnswer(_message.Message):
    __slots__ = ("id", "acquire", "renew", "release", "failure")
    ID_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    RENEW_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    FAILURE_FIELD_NUMBER: _ClassVar[int]
    id: int
    acquire: _admission_service_pb2.AcquireResponse
    renew: _admission_service_pb2.RenewResponse
    release: _admission_service_pb2.ReleaseResponse
    failure: CallStatus
    def __init__(self, id: _Optional[int] = ..., acquire: _Optional[_Union[_admission_service_pb2.AcquireResponse, _Mapping]] = ..., renew: _Optional[_Union[_admission_service_pb2.RenewResponse, _Mapping]] = ..., release: _Optional[_Union[_admission_service_pb2.ReleaseResponse, _Mapping]] = ..., failure: _Optional[_Union[CallStatus, _Mapping]] = ...) -> None: ...

class CallStatus(_message.Message):
    __slots__ = ("code", "message", "details")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    code: int
    message: str
    details: _containers.RepeatedCompositeFieldContainer[_any_pb2.Any]
    def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ..., details: _Optional[_Iterable[_Union[_any_pb2.Any, _Mapping]]] = ...) -> None: ...
