from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Action(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACTION_UNSPECIFIED: _ClassVar[Action]
    ACTION_UNCHANGED: _ClassVar[Action]
    ACTION_ADD: _ClassVar[Action]
    ACTION_CHANGE: _ClassVar[Action]
    ACTION_ADOPT: _ClassVar[Action]
    ACTION_DETACH: _ClassVar[Action]
    ACTION_REMOVE: _ClassVar[Action]
ACTION_UNSPECIFIED: Action
ACTION_UNCHANGED: Action
ACTION_ADD: Action
ACTION_CHANGE: Action
ACTION_ADOPT: Action
ACTION_DETACH: Action
ACTION_REMOVE: Action

class ApplyRequest(_message.Message):
    __slots__ = ("revision", "document", "merge", "parts", "brief")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    MERGE_FIELD_NUMBER: _ClassVar[int]
    PARTS_FIELD_NUMBER: _ClassVar[int]
    BRIEF_FIELD_NUMBER: _ClassVar[int]
    revision: int
    document: bytes
    merge: bool
    parts: _containers.RepeatedCompositeFieldContainer[Part]
    brief: bool
    def __init__(self, revision: _Optional[int] = ..., document: _Optional[bytes] = ..., merge: _Optional[bool] = ..., parts: _Optional[_Iterable[_Union[Part, _Mapping]]] = ..., brief: _Optional[bool] = ...) -> None: ...

class Part(_message.Message):
    __slots__ = ("name", "content")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    name: str
    content: bytes
    def __init__(self, name: _Optional[str] = ..., content: _Optional[bytes] = ...) -> None: ...

class PlanRequest(_message.Message):
    __slots__ = ("document", "merge")
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    MERGE_FIELD_NUMBER: _ClassVar[int]
    document: bytes
    merge: bool
    def __init__(self, document: _Optional[bytes] = ..., merge: _Optional[bool] = ...) -> None: ...

class PlanResponse(_message.Message):
    __slots__ = ("revision", "results", "changes")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    revision: int
    results: _containers.RepeatedCompositeFieldContainer[ResourceResult]
    changes: _containers.RepeatedCompositeFieldContainer[Change]
    def __init__(self, revision: _Optional[int] = ..., results: _Optional[_Iterable[_Union[ResourceResult, _Mapping]]] = ..., changes: _Optional[_Iterable[_Union[Change, _Mapping]]] = ...) -> None: ...

class Change(_message.Message):
    __slots__ = ("kind", "namespace", "name", "action", "messages", "ends_clients")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    ENDS_CLIENTS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    namespace: str
    name: str
    action: Action
    messages: int
    ends_clients: str
    def __init__(self, kind: _Optional[str] = ..., namespace: _Optional[str] = ..., name: _Optional[str] = ..., action: _Optional[_Union[Action, str]] = ..., messages: _Optional[int] = ..., ends_clients: _Optional[str] = ...) -> None: ...

class ApplyResponse(_message.Message):
    __slots__ = ("revision", "ignored", "results")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    IGNORED_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    revision: int
    ignored: bool
    results: _containers.RepeatedCompositeFieldContainer[ResourceResult]
    def __init__(self, revision: _Optional[int] = ..., ignored: _Optional[bool] = ..., results: _Optional[_Iterable[_Union[ResourceResult, _Mapping]]] = ...) -> None: ...

class ResourceResult(_message.Message):
    __slots__ = ("kind", "namespace", "name", "uid", "generation", "applied", "violations", "warnings")
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    UID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    VIOLATIONS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    namespace: str
    name: str
    uid: str
    generation: int
    applied: bool
    violations: _containers.RepeatedCompositeFieldContainer[FieldViolation]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, kind: _Optional[str] = ..., namespace: _Optional[str] = ..., name: _Optional[str] = ..., uid: _Optional[str] = ..., generation: _Optional[int] = ..., applied: _Optional[bool] = ..., violations: _Optional[_Iterable[_Union[FieldViolation, _Mapping]]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class FieldViolation(_message.Message):
    __slots__ = ("field", "description")
    FIELD_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    field: str
    description: str
    def __init__(self, field: _Optional[str] = ..., description: _Optional[str] = ...) -> None: ...

class GetStatusRequest(_message.Message):
    __slots__ = ("brief", "results_since")
    BRIEF_FIELD_NUMBER: _ClassVar[int]
    RESULTS_SINCE_FIELD_NUMBER: _ClassVar[int]
    brief: bool
    results_since: str
    def __init__(self, brief: _Optional[bool] = ..., results_since: _Optional[str] = ...) -> None: ...

class GetStatusResponse(_message.Message):
    __slots__ = ("revision", "service", "version", "resources", "degradations", "ready", "parts", "results_token", "results_are_changes", "outdated_resources", "warnings", "spill_backlogs", "packable_bytes", "spill_usage", "key_lists")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    DEGRADATIONS_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    PARTS_FIELD_NUMBER: _ClassVar[int]
    RESULTS_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RESULTS_ARE_CHANGES_FIELD_NUMBER: _ClassVar[int]
    OUTDATED_RESOURCES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    SPILL_BACKLOGS_FIELD_NUMBER: _ClassVar[int]
    PACKABLE_BYTES_FIELD_NUMBER: _ClassVar[int]
    SPILL_USAGE_FIELD_NUMBER: _ClassVar[int]
    KEY_LISTS_FIELD_NUMBER: _ClassVar[int]
    revision: int
    service: str
    version: str
    resources: _containers.RepeatedCompositeFieldContainer[ResourceResult]
    degradations: _containers.RepeatedCompositeFieldContainer[Degradation]
    ready: bool
    parts: _containers.RepeatedScalarFieldContainer[str]
    results_token: str
    results_are_changes: bool
    outdated_resources: _containers.RepeatedCompositeFieldContainer[ResourceResult]
    warnings: _containers.RepeatedCompositeFieldContainer[Degradation]
    spill_backlogs: _containers.RepeatedCompositeFieldContainer[SpillBacklog]
    packable_bytes: int
    spill_usage: SpillUsage
    key_lists: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, revision: _Optional[int] = ..., service: _Optional[str] = ..., version: _Optional[str] = ..., resources: _Optional[_Iterable[_Union[ResourceResult, _Mapping]]] = ..., degradations: _Optional[_Iterable[_Union[Degradation, _Mapping]]] = ..., ready: _Optional[bool] = ..., parts: _Optional[_Iterable[str]] = ..., results_token: _Optional[str] = ..., results_are_changes: _Optional[bool] = ..., outdated_resources: _Optional[_Iterable[_Union[ResourceResult, _Mapping]]] = ..., warnings: _Optional[_Iterable[_Union[Degradation, _Mapping]]] = ..., spill_backlogs: _Optional[_Iterable[_Union[SpillBacklog, _Mapping]]] = ..., packable_bytes: _Optional[int] = ..., spill_usage: _Optional[_Union[SpillUsage, _Mapping]] = ..., key_lists: _Optional[_Iterable[str]] = ...) -> None: ...

class SpillUsage(_message.Message):
    __slots__ = ("limit_bytes", "used_bytes", "packable_bytes", "saved_bytes", "limited_bytes", "pressing_limit_bytes", "subscription_bytes")
    LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    USED_BYTES_FIELD_NUMBER: _ClassVar[int]
    PACKABLE_BYTES_FIELD_NUMBER: _ClassVar[int]
    SAVED_BYTES_FIELD_NUMBER: _ClassVar[int]
    LIMITED_BYTES_FIELD_NUMBER: _ClassVar[int]
    PRESSING_LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTION_BYTES_FIELD_NUMBER: _ClassVar[int]
    limit_bytes: int
    used_bytes: int
    packable_bytes: int
    saved_bytes: int
    limited_bytes: int
    pressing_limit_bytes: int
    subscription_bytes: int
    def __init__(self, limit_bytes: _Optional[int] = ..., used_bytes: _Optional[int] = ..., packable_bytes: _Optional[int] = ..., saved_bytes: _Optional[int] = ..., limited_bytes: _Optional[int] = ..., pressing_limit_bytes: _Optional[int] = ..., subscription_bytes: _Optional[int] = ...) -> None: ...

class SpillBacklog(_message.Message):
    __slots__ = ("name", "memory_bytes")
    NAME_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    name: str
    memory_bytes: int
    def __init__(self, name: _Optional[str] = ..., memory_bytes: _Optional[int] = ...) -> None: ...

class Degradation(_message.Message):
    __slots__ = ("reason", "message", "kind", "name")
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    reason: str
    message: str
    kind: str
    name: str
    def __init__(self, reason: _Optional[str] = ..., message: _Optional[str] = ..., kind: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...
