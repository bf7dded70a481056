from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Optional as _Optional

DESCRIPTOR: _descriptor.FileDescriptor

class BackupRequest(_message.Message):
    __slots__ = ("kind",)
    KIND_FIELD_NUMBER: _ClassVar[int]
    kind: str
    def __init__(self, kind: _Optional[str] = ...) -> None: ...

class BackupResponse(_message.Message):
    __slots__ = ("data", "estimated_bytes")
    DATA_FIELD_NUMBER: _ClassVar[int]
    ESTIMATED_BYTES_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    estimated_bytes: int
    def __init__(self, data: _Optional[bytes] = ..., estimated_bytes: _Optional[int] = ...) -> None: ...
