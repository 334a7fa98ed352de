import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PoolMove(_message.Message):
    __slots__ = ("pool", "to", "phase", "sealed_at")
    class Phase(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        PHASE_UNSPECIFIED: _ClassVar[PoolMove.Phase]
        PHASE_PAUSED: _ClassVar[PoolMove.Phase]
        PHASE_SEALED: _ClassVar[PoolMove.Phase]
        PHASE_DELETING: _ClassVar[PoolMove.Phase]
        PHASE_FINISHED: _ClassVar[PoolMove.Phase]
    PHASE_UNSPECIFIED: PoolMove.Phase
    PHASE_PAUSED: PoolMove.Phase
    PHASE_SEALED: PoolMove.Phase
    PHASE_DELETING: PoolMove.Phase
    PHASE_FINISHED: PoolMove.Phase
    POOL_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    PHASE_FIELD_NUMBER: _ClassVar[int]
    SEALED_AT_FIELD_NUMBER: _ClassVar[int]
    pool: str
    to: str
    phase: PoolMove.Phase
    sealed_at: _timestamp_pb2.Timestamp
    def __init__(self, pool: _Optional[str] = ..., to: _Optional[str] = ..., phase: _Optional[_Union[PoolMove.Phase, str]] = ..., sealed_at: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class MovePoolRequest(_message.Message):
    __slots__ = ("pool", "step", "to", "force")
    class Step(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STEP_UNSPECIFIED: _ClassVar[MovePoolRequest.Step]
        STEP_START: _ClassVar[MovePoolRequest.Step]
        STEP_SEAL: _ClassVar[MovePoolRequest.Step]
        STEP_FINISH: _ClassVar[MovePoolRequest.Step]
        STEP_ABORT: _ClassVar[MovePoolRequest.Step]
    STEP_UNSPECIFIED: MovePoolRequest.Step
    STEP_START: MovePoolRequest.Step
    STEP_SEAL: MovePoolRequest.Step
    STEP_FINISH: MovePoolRequest.Step
    STEP_ABORT: MovePoolRequest.Step
    POOL_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    pool: str
    step: MovePoolRequest.Step
    to: str
    force: bool
    def __init__(self, pool: _Optional[str] = ..., step: _Optional[_Union[MovePoolRequest.Step, str]] = ..., to: _Optional[str] = ..., force: _Optional[bool] = ...) -> None: ...

class MovePoolResponse(_message.Message):
    __slots__ = ("move", "permits")
    MOVE_FIELD_NUMBER: _ClassVar[int]
    PERMITS_FIELD_NUMBER: _ClassVar[int]
    move: PoolMove
    permits: int
    def __init__(self, move: _Optional[_Union[PoolMove, _Mapping]] = ..., permits: _Optional[int] = ...) -> None: ...
