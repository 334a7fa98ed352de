import datetime

from admit.v1 import adaptive_pb2 as _adaptive_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class KeyTarget(_message.Message):
    __slots__ = ("bucket", "tenant", "value")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    tenant: str
    value: str
    def __init__(self, bucket: _Optional[str] = ..., tenant: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...

class PausedKey(_message.Message):
    __slots__ = ("bucket", "tenant", "key", "value", "pause")
    BUCKET_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    PAUSE_FIELD_NUMBER: _ClassVar[int]
    bucket: str
    tenant: str
    key: str
    value: str
    pause: _adaptive_pb2.KeyPause
    def __init__(self, bucket: _Optional[str] = ..., tenant: _Optional[str] = ..., key: _Optional[str] = ..., value: _Optional[str] = ..., pause: _Optional[_Union[_adaptive_pb2.KeyPause, _Mapping]] = ...) -> None: ...

class ListPausedKeysRequest(_message.Message):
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

class ListPausedKeysResponse(_message.Message):
    __slots__ = ("keys", "next_page_token", "log_index", "age")
    KEYS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    keys: _containers.RepeatedCompositeFieldContainer[PausedKey]
    next_page_token: str
    log_index: int
    age: _duration_pb2.Duration
    def __init__(self, keys: _Optional[_Iterable[_Union[PausedKey, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
