import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ShovelState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SHOVEL_STATE_UNSPECIFIED: _ClassVar[ShovelState]
    SHOVEL_STATE_STARTING: _ClassVar[ShovelState]
    SHOVEL_STATE_RUNNING: _ClassVar[ShovelState]
    SHOVEL_STATE_RETRYING: _ClassVar[ShovelState]
    SHOVEL_STATE_PAUSED: _ClassVar[ShovelState]
SHOVEL_STATE_UNSPECIFIED: ShovelState
SHOVEL_STATE_STARTING: ShovelState
SHOVEL_STATE_RUNNING: ShovelState
SHOVEL_STATE_RETRYING: ShovelState
SHOVEL_STATE_PAUSED: ShovelState

class GetShovelRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Endpoint(_message.Message):
    __slots__ = ("kind", "name", "address", "target", "problem", "failures")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    kind: str
    name: str
    address: str
    target: str
    problem: str
    failures: int
    def __init__(self, kind: _Optional[str] = ..., name: _Optional[str] = ..., address: _Optional[str] = ..., target: _Optional[str] = ..., problem: _Optional[str] = ..., failures: _Optional[int] = ...) -> None: ...

class GetShovelResponse(_message.Message):
    __slots__ = ("name", "state", "source", "destination", "dead_letter", "delivered", "duplicates", "dead_lettered", "dead_letter_reason", "backlog", "lag", "lagging", "dead_letters_waiting", "expired", "hop_limited")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    DUPLICATES_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERED_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_REASON_FIELD_NUMBER: _ClassVar[int]
    BACKLOG_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    LAGGING_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_WAITING_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    HOP_LIMITED_FIELD_NUMBER: _ClassVar[int]
    name: str
    state: ShovelState
    source: Endpoint
    destination: Endpoint
    dead_letter: Endpoint
    delivered: int
    duplicates: int
    dead_lettered: int
    dead_letter_reason: str
    backlog: int
    lag: _duration_pb2.Duration
    lagging: bool
    dead_letters_waiting: int
    expired: int
    hop_limited: int
    def __init__(self, name: _Optional[str] = ..., state: _Optional[_Union[ShovelState, str]] = ..., source: _Optional[_Union[Endpoint, _Mapping]] = ..., destination: _Optional[_Union[Endpoint, _Mapping]] = ..., dead_letter: _Optional[_Union[Endpoint, _Mapping]] = ..., delivered: _Optional[int] = ..., duplicates: _Optional[int] = ..., dead_lettered: _Optional[int] = ..., dead_letter_reason: _Optional[str] = ..., backlog: _Optional[int] = ..., lag: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., lagging: _Optional[bool] = ..., dead_letters_waiting: _Optional[int] = ..., expired: _Optional[int] = ..., hop_limited: _Optional[int] = ...) -> None: ...
