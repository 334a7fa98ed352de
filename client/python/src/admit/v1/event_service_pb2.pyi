import datetime

from admit.v1 import adaptive_pb2 as _adaptive_pb2
from admit.v1 import decision_pb2 as _decision_pb2
from admit.v1 import shedding_pb2 as _shedding_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Event(_message.Message):
    __slots__ = ("offset", "time", "type", "tenant", "key", "id", "worker_id", "failure_code", "limit_change")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    FAILURE_CODE_FIELD_NUMBER: _ClassVar[int]
    LIMIT_CHANGE_FIELD_NUMBER: _ClassVar[int]
    offset: int
    time: _timestamp_pb2.Timestamp
    type: str
    tenant: str
    key: str
    id: str
    worker_id: str
    failure_code: str
    limit_change: _adaptive_pb2.LimitChange
    def __init__(self, offset: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., type: _Optional[str] = ..., tenant: _Optional[str] = ..., key: _Optional[str] = ..., id: _Optional[str] = ..., worker_id: _Optional[str] = ..., failure_code: _Optional[str] = ..., limit_change: _Optional[_Union[_adaptive_pb2.LimitChange, _Mapping]] = ...) -> None: ...

class EventSpec(_message.Message):
    __slots__ = ("id", "type", "tenant", "key")
    ID_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    id: str
    type: str
    tenant: str
    key: str
    def __init__(self, id: _Optional[str] = ..., type: _Optional[str] = ..., tenant: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class PublishRequest(_message.Message):
    __slots__ = ("pool", "events")
    POOL_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    pool: str
    events: _containers.RepeatedCompositeFieldContainer[EventSpec]
    def __init__(self, pool: _Optional[str] = ..., events: _Optional[_Iterable[_Union[EventSpec, _Mapping]]] = ...) -> None: ...

class PublishResponse(_message.Message):
    __slots__ = ("results", "shedding")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    SHEDDING_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[PublishResult]
    shedding: _shedding_pb2.Shedding
    def __init__(self, results: _Optional[_Iterable[_Union[PublishResult, _Mapping]]] = ..., shedding: _Optional[_Union[_shedding_pb2.Shedding, _Mapping]] = ...) -> None: ...

class PublishResult(_message.Message):
    __slots__ = ("offset", "duplicate", "error")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    offset: int
    duplicate: bool
    error: _decision_pb2.ItemError
    def __init__(self, offset: _Optional[int] = ..., duplicate: _Optional[bool] = ..., error: _Optional[_Union[_decision_pb2.ItemError, _Mapping]] = ...) -> None: ...

class WatchEventsRequest(_message.Message):
    __slots__ = ("pool", "types", "tenant", "from_offset", "from_start", "consumer", "stream_id")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    FROM_OFFSET_FIELD_NUMBER: _ClassVar[int]
    FROM_START_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    STREAM_ID_FIELD_NUMBER: _ClassVar[int]
    pool: str
    types: _containers.RepeatedScalarFieldContainer[str]
    tenant: str
    from_offset: int
    from_start: bool
    consumer: str
    stream_id: str
    def __init__(self, pool: _Optional[str] = ..., types: _Optional[_Iterable[str]] = ..., tenant: _Optional[str] = ..., from_offset: _Optional[int] = ..., from_start: _Optional[bool] = ..., consumer: _Optional[str] = ..., stream_id: _Optional[str] = ...) -> None: ...

class WatchEventsResponse(_message.Message):
    __slots__ = ("events", "next_offset", "stream_id")
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    STREAM_ID_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[Event]
    next_offset: int
    stream_id: str
    def __init__(self, events: _Optional[_Iterable[_Union[Event, _Mapping]]] = ..., next_offset: _Optional[int] = ..., stream_id: _Optional[str] = ...) -> None: ...

class ListEventsRequest(_message.Message):
    __slots__ = ("pool", "types", "tenant", "limit", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TYPES_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    types: _containers.RepeatedScalarFieldContainer[str]
    tenant: str
    limit: int
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., types: _Optional[_Iterable[str]] = ..., tenant: _Optional[str] = ..., limit: _Optional[int] = ..., stale: _Optional[bool] = ...) -> None: ...

class ListEventsResponse(_message.Message):
    __slots__ = ("events", "first_offset", "next_offset")
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    FIRST_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[Event]
    first_offset: int
    next_offset: int
    def __init__(self, events: _Optional[_Iterable[_Union[Event, _Mapping]]] = ..., first_offset: _Optional[int] = ..., next_offset: _Optional[int] = ...) -> None: ...

class CommitOffsetRequest(_message.Message):
    __slots__ = ("pool", "consumer", "tenant", "offset", "stream_id")
    POOL_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    STREAM_ID_FIELD_NUMBER: _ClassVar[int]
    pool: str
    consumer: str
    tenant: str
    offset: int
    stream_id: str
    def __init__(self, pool: _Optional[str] = ..., consumer: _Optional[str] = ..., tenant: _Optional[str] = ..., offset: _Optional[int] = ..., stream_id: _Optional[str] = ...) -> None: ...

class CommitOffsetResponse(_message.Message):
    __slots__ = ("offset",)
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    offset: int
    def __init__(self, offset: _Optional[int] = ...) -> None: ...

class ListConsumersRequest(_message.Message):
    __slots__ = ("pool", "tenant", "stale")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    stale: bool
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., stale: _Optional[bool] = ...) -> None: ...

class ListConsumersResponse(_message.Message):
    __slots__ = ("consumers", "first_offset", "next_offset")
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    FIRST_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    consumers: _containers.RepeatedCompositeFieldContainer[Consumer]
    first_offset: int
    next_offset: int
    def __init__(self, consumers: _Optional[_Iterable[_Union[Consumer, _Mapping]]] = ..., first_offset: _Optional[int] = ..., next_offset: _Optional[int] = ...) -> None: ...

class Consumer(_message.Message):
    __slots__ = ("name", "tenant", "offset")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    name: str
    tenant: str
    offset: int
    def __init__(self, name: _Optional[str] = ..., tenant: _Optional[str] = ..., offset: _Optional[int] = ...) -> None: ...

class DeleteConsumerRequest(_message.Message):
    __slots__ = ("pool", "consumer", "tenant")
    POOL_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    pool: str
    consumer: str
    tenant: str
    def __init__(self, pool: _Optional[str] = ..., consumer: _Optional[str] = ..., tenant: _Optional[str] = ...) -> None: ...

class DeleteConsumerResponse(_message.Message):
    __slots__ = ("deleted",)
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    def __init__(self, deleted: _Optional[bool] = ...) -> None: ...
