import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class DetachedData(_message.Message):
    __slots__ = ("id", "kind", "name", "messages", "retention_left", "adoptable", "error")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    RETENTION_LEFT_FIELD_NUMBER: _ClassVar[int]
    ADOPTABLE_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: str
    name: str
    messages: int
    retention_left: _duration_pb2.Duration
    adoptable: bool
    error: str
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[str] = ..., name: _Optional[str] = ..., messages: _Optional[int] = ..., retention_left: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., adoptable: _Optional[bool] = ..., error: _Optional[str] = ...) -> None: ...

class ListDetachedRequest(_message.Message):
    __slots__ = ("offset", "page_size", "page_token")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    offset: int
    page_size: int
    page_token: str
    def __init__(self, offset: _Optional[int] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListDetachedResponse(_message.Message):
    __slots__ = ("detached", "next_offset", "next_page_token")
    DETACHED_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    detached: _containers.RepeatedCompositeFieldContainer[DetachedData]
    next_offset: int
    next_page_token: str
    def __init__(self, detached: _Optional[_Iterable[_Union[DetachedData, _Mapping]]] = ..., next_offset: _Optional[int] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ReattachRequest(_message.Message):
    __slots__ = ("source", "target", "swap")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    SWAP_FIELD_NUMBER: _ClassVar[int]
    source: str
    target: str
    swap: bool
    def __init__(self, source: _Optional[str] = ..., target: _Optional[str] = ..., swap: _Optional[bool] = ...) -> None: ...

class ReattachResponse(_message.Message):
    __slots__ = ("data", "attached")
    DATA_FIELD_NUMBER: _ClassVar[int]
    ATTACHED_FIELD_NUMBER: _ClassVar[int]
    data: DetachedData
    attached: bool
    def __init__(self, data: _Optional[_Union[DetachedData, _Mapping]] = ..., attached: _Optional[bool] = ...) -> None: ...

class PurgeDetachedRequest(_message.Message):
    __slots__ = ("source",)
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    source: str
    def __init__(self, source: _Optional[str] = ...) -> None: ...

class PurgeDetachedResponse(_message.Message):
    __slots__ = ("data",)
    DATA_FIELD_NUMBER: _ClassVar[int]
    data: DetachedData
    def __init__(self, data: _Optional[_Union[DetachedData, _Mapping]] = ...) -> None: ...

class Loss(_message.Message):
    __slots__ = ("reason", "kind", "name", "messages", "records", "time")
    REASON_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    reason: str
    kind: str
    name: str
    messages: int
    records: int
    time: _timestamp_pb2.Timestamp
    def __init__(self, reason: _Optional[str] = ..., kind: _Optional[str] = ..., name: _Optional[str] = ..., messages: _Optional[int] = ..., records: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class ListLossesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListLossesResponse(_message.Message):
    __slots__ = ("losses",)
    LOSSES_FIELD_NUMBER: _ClassVar[int]
    losses: _containers.RepeatedCompositeFieldContainer[Loss]
    def __init__(self, losses: _Optional[_Iterable[_Union[Loss, _Mapping]]] = ...) -> None: ...

class ClearLossesRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ClearLossesResponse(_message.Message):
    __slots__ = ("losses",)
    LOSSES_FIELD_NUMBER: _ClassVar[int]
    losses: _containers.RepeatedCompositeFieldContainer[Loss]
    def __init__(self, losses: _Optional[_Iterable[_Union[Loss, _Mapping]]] = ...) -> None: ...
