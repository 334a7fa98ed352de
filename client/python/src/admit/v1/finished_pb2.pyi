import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ListFinishedRequest(_message.Message):
    __slots__ = ("pool", "tenant", "key", "page_size", "page_token", "stale", "key_prefix")
    POOL_FIELD_NUMBER: _ClassVar[int]
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    STALE_FIELD_NUMBER: _ClassVar[int]
    KEY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    pool: str
    tenant: str
    key: str
    page_size: int
    page_token: str
    stale: bool
    key_prefix: str
    def __init__(self, pool: _Optional[str] = ..., tenant: _Optional[str] = ..., key: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., stale: _Optional[bool] = ..., key_prefix: _Optional[str] = ...) -> None: ...

class ListFinishedResponse(_message.Message):
    __slots__ = ("jobs", "next_page_token", "recorded", "url", "log_index", "age", "horizons")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RECORDED_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    LOG_INDEX_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    HORIZONS_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[FinishedJob]
    next_page_token: str
    recorded: bool
    url: str
    log_index: int
    age: _duration_pb2.Duration
    horizons: _containers.RepeatedCompositeFieldContainer[RecordHorizon]
    def __init__(self, jobs: _Optional[_Iterable[_Union[FinishedJob, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., recorded: _Optional[bool] = ..., url: _Optional[str] = ..., log_index: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., horizons: _Optional[_Iterable[_Union[RecordHorizon, _Mapping]]] = ...) -> None: ...

class RecordHorizon(_message.Message):
    __slots__ = ("lane", "since")
    LANE_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    lane: str
    since: _timestamp_pb2.Timestamp
    def __init__(self, lane: _Optional[str] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class FinishedJob(_message.Message):
    __slots__ = ("tenant", "key", "category", "outcome", "attempts", "worker_id", "failure_code", "due_at", "started_at", "finished_at", "url", "waited", "throttles", "last_failure_code")
    class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        OUTCOME_UNSPECIFIED: _ClassVar[FinishedJob.Outcome]
        OUTCOME_DONE: _ClassVar[FinishedJob.Outcome]
        OUTCOME_DEAD: _ClassVar[FinishedJob.Outcome]
        OUTCOME_CANCELLED: _ClassVar[FinishedJob.Outcome]
    OUTCOME_UNSPECIFIED: FinishedJob.Outcome
    OUTCOME_DONE: FinishedJob.Outcome
    OUTCOME_DEAD: FinishedJob.Outcome
    OUTCOME_CANCELLED: FinishedJob.Outcome
    TENANT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CATEGORY_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    FAILURE_CODE_FIELD_NUMBER: _ClassVar[int]
    DUE_AT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    WAITED_FIELD_NUMBER: _ClassVar[int]
    THROTTLES_FIELD_NUMBER: _ClassVar[int]
    LAST_FAILURE_CODE_FIELD_NUMBER: _ClassVar[int]
    tenant: str
    key: str
    category: str
    outcome: FinishedJob.Outcome
    attempts: int
    worker_id: str
    failure_code: str
    due_at: _timestamp_pb2.Timestamp
    started_at: _timestamp_pb2.Timestamp
    finished_at: _timestamp_pb2.Timestamp
    url: str
    waited: _duration_pb2.Duration
    throttles: int
    last_failure_code: str
    def __init__(self, tenant: _Optional[str] = ..., key: _Optional[str] = ..., category: _Optional[str] = ..., outcome: _Optional[_Union[FinishedJob.Outcome, str]] = ..., attempts: _Optional[int] = ..., worker_id: _Optional[str] = ..., failure_code: _Optional[str] = ..., due_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., started_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., finished_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., url: _Optional[str] = ..., waited: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., throttles: _Optional[int] = ..., last_failure_code: _Optional[str] = ...) -> None: ...
