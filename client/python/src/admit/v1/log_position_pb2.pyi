from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class LogPosition(_message.Message):
    __slots__ = ("index", "position", "wait_end")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    WAIT_END_FIELD_NUMBER: _ClassVar[int]
    index: int
    position: int
    wait_end: bool
    def __init__(self, index: _Optional[int] = ..., position: _Optional[int] = ..., wait_end: _Optional[bool] = ...) -> None: ...
