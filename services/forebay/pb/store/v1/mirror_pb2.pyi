from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class FollowRequest(_message.Message):
    __slots__ = ("begin", "contents", "changes", "step", "complete", "catalog", "probes", "required_bytes", "repair", "checkpoint", "inventory")
    BEGIN_FIELD_NUMBER: _ClassVar[int]
    CONTENTS_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    CATALOG_FIELD_NUMBER: _ClassVar[int]
    PROBES_FIELD_NUMBER: _ClassVar[int]
    REQUIRED_BYTES_FIELD_NUMBER: _ClassVar[int]
    REPAIR_FIELD_NUMBER: _ClassVar[int]
    CHECKPOINT_FIELD_NUMBER: _ClassVar[int]
    INVENTORY_FIELD_NUMBER: _ClassVar[int]
    begin: FollowBegin
    contents: _containers.RepeatedCompositeFieldContainer[MirrorContent]
    changes: _containers.RepeatedCompositeFieldContainer[QueueChange]
    step: int
    complete: bool
    catalog: bytes
    probes: _containers.RepeatedCompositeFieldContainer[MirrorProbe]
    required_bytes: int
    repair: bool
    checkpoint: ReplicaSetRecord
    inventory: InventoryRequest
    def __init__(self, begin: _Optional[_Union[FollowBegin, _Mapping]] = ..., contents: _Optional[_Iterable[_Union[MirrorContent, _Mapping]]] = ..., changes: _Optional[_Iterable[_Union[QueueChange, _Mapping]]] = ..., step: _Optional[int] = ..., complete: _Optional[bool] = ..., catalog: _Optional[bytes] = ..., probes: _Optional[_Iterable[_Union[MirrorProbe, _Mapping]]] = ..., required_bytes: _Optional[int] = ..., repair: _Optional[bool] = ..., checkpoint: _Optional[_Union[ReplicaSetRecord, _Mapping]] = ..., inventory: _Optional[_Union[InventoryRequest, _Mapping]] = ...) -> None: ...

class FollowBegin(_message.Message):
    __slots__ = ("epoch", "primary", "relaxed", "cluster", "queues", "history", "recipient")
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    PRIMARY_FIELD_NUMBER: _ClassVar[int]
    RELAXED_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    epoch: int
    primary: str
    relaxed: bool
    cluster: str
    queues: _containers.RepeatedScalarFieldContainer[str]
    history: _containers.RepeatedCompositeFieldContainer[ReplicaTerm]
    recipient: str
    def __init__(self, epoch: _Optional[int] = ..., primary: _Optional[str] = ..., relaxed: _Optional[bool] = ..., cluster: _Optional[str] = ..., queues: _Optional[_Iterable[str]] = ..., history: _Optional[_Iterable[_Union[ReplicaTerm, _Mapping]]] = ..., recipient: _Optional[str] = ...) -> None: ...

class FollowResponse(_message.Message):
    __slots__ = ("step", "queues", "full_copy", "ids", "sync_seconds", "inventory", "pause_seconds")
    STEP_FIELD_NUMBER: _ClassVar[int]
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    FULL_COPY_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    SYNC_SECONDS_FIELD_NUMBER: _ClassVar[int]
    INVENTORY_FIELD_NUMBER: _ClassVar[int]
    PAUSE_SECONDS_FIELD_NUMBER: _ClassVar[int]
    step: int
    queues: _containers.RepeatedCompositeFieldContainer[QueueInventory]
    full_copy: bool
    ids: _containers.RepeatedScalarFieldContainer[bytes]
    sync_seconds: float
    inventory: InventoryResponse
    pause_seconds: float
    def __init__(self, step: _Optional[int] = ..., queues: _Optional[_Iterable[_Union[QueueInventory, _Mapping]]] = ..., full_copy: _Optional[bool] = ..., ids: _Optional[_Iterable[bytes]] = ..., sync_seconds: _Optional[float] = ..., inventory: _Optional[_Union[InventoryResponse, _Mapping]] = ..., pause_seconds: _Optional[float] = ...) -> None: ...

class QueueInventory(_message.Message):
    __slots__ = ("uid", "levels")
    UID_FIELD_NUMBER: _ClassVar[int]
    LEVELS_FIELD_NUMBER: _ClassVar[int]
    uid: str
    levels: _containers.RepeatedCompositeFieldContainer[LevelInventory]
    def __init__(self, uid: _Optional[str] = ..., levels: _Optional[_Iterable[_Union[LevelInventory, _Mapping]]] = ...) -> None: ...

class LevelInventory(_message.Message):
    __slots__ = ("bounds", "marks_digest")
    BOUNDS_FIELD_NUMBER: _ClassVar[int]
    MARKS_DIGEST_FIELD_NUMBER: _ClassVar[int]
    bounds: _containers.RepeatedScalarFieldContainer[int]
    marks_digest: bytes
    def __init__(self, bounds: _Optional[_Iterable[int]] = ..., marks_digest: _Optional[bytes] = ...) -> None: ...

class InventoryRequest(_message.Message):
    __slots__ = ("windows", "outline")
    WINDOWS_FIELD_NUMBER: _ClassVar[int]
    OUTLINE_FIELD_NUMBER: _ClassVar[int]
    windows: _containers.RepeatedCompositeFieldContainer[LevelWindow]
    outline: bool
    def __init__(self, windows: _Optional[_Iterable[_Union[LevelWindow, _Mapping]]] = ..., outline: _Optional[bool] = ...) -> None: ...

class InventoryResponse(_message.Message):
    __slots__ = ("windows", "outline")
    WINDOWS_FIELD_NUMBER: _ClassVar[int]
    OUTLINE_FIELD_NUMBER: _ClassVar[int]
    windows: _containers.RepeatedCompositeFieldContainer[LevelInventory]
    outline: ReplicaOutline
    def __init__(self, windows: _Optional[_Iterable[_Union[LevelInventory, _Mapping]]] = ..., outline: _Optional[_Union[ReplicaOutline, _Mapping]] = ...) -> None: ...

class LevelWindow(_message.Message):
    __slots__ = ("uid", "level", "start", "stop")
    UID_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    STOP_FIELD_NUMBER: _ClassVar[int]
    uid: str
    level: int
    start: int
    stop: int
    def __init__(self, uid: _Optional[str] = ..., level: _Optional[int] = ..., start: _Optional[int] = ..., stop: _Optional[int] = ...) -> None: ...

class ReplicaOutline(_message.Message):
    __slots__ = ("queues_digest", "catalog_digest")
    QUEUES_DIGEST_FIELD_NUMBER: _ClassVar[int]
    CATALOG_DIGEST_FIELD_NUMBER: _ClassVar[int]
    queues_digest: bytes
    catalog_digest: bytes
    def __init__(self, queues_digest: _Optional[bytes] = ..., catalog_digest: _Optional[bytes] = ...) -> None: ...

class MirrorProbe(_message.Message):
    __slots__ = ("uid", "level", "seq")
    UID_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    uid: str
    level: int
    seq: int
    def __init__(self, uid: _Optional[str] = ..., level: _Optional[int] = ..., seq: _Optional[int] = ...) -> None: ...

class ReplicaPosition(_message.Message):
    __slots__ = ("epoch", "step")
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    epoch: int
    step: int
    def __init__(self, epoch: _Optional[int] = ..., step: _Optional[int] = ...) -> None: ...

class ReplicaTerm(_message.Message):
    __slots__ = ("epoch", "id", "last_step")
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    LAST_STEP_FIELD_NUMBER: _ClassVar[int]
    epoch: int
    id: str
    last_step: int
    def __init__(self, epoch: _Optional[int] = ..., id: _Optional[str] = ..., last_step: _Optional[int] = ...) -> None: ...

class ReplicaSetRecord(_message.Message):
    __slots__ = ("members", "floor")
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedScalarFieldContainer[str]
    floor: ReplicaPosition
    def __init__(self, members: _Optional[_Iterable[str]] = ..., floor: _Optional[_Union[ReplicaPosition, _Mapping]] = ...) -> None: ...

class ReplicaState(_message.Message):
    __slots__ = ("cluster", "epoch", "position", "in_sync", "incomplete", "damaged", "suspect", "unsynced_boot", "swap_to", "log_file", "log_synced_bytes", "history")
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    IN_SYNC_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_FIELD_NUMBER: _ClassVar[int]
    SUSPECT_FIELD_NUMBER: _ClassVar[int]
    UNSYNCED_BOOT_FIELD_NUMBER: _ClassVar[int]
    SWAP_TO_FIELD_NUMBER: _ClassVar[int]
    LOG_FILE_FIELD_NUMBER: _ClassVar[int]
    LOG_SYNCED_BYTES_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    cluster: str
    epoch: int
    position: ReplicaPosition
    in_sync: ReplicaSetRecord
    incomplete: bool
    damaged: bool
    suspect: bool
    unsynced_boot: str
    swap_to: str
    log_file: int
    log_synced_bytes: int
    history: _containers.RepeatedCompositeFieldContainer[ReplicaTerm]
    def __init__(self, cluster: _Optional[str] = ..., epoch: _Optional[int] = ..., position: _Optional[_Union[ReplicaPosition, _Mapping]] = ..., in_sync: _Optional[_Union[ReplicaSetRecord, _Mapping]] = ..., incomplete: _Optional[bool] = ..., damaged: _Optional[bool] = ..., suspect: _Optional[bool] = ..., unsynced_boot: _Optional[str] = ..., swap_to: _Optional[str] = ..., log_file: _Optional[int] = ..., log_synced_bytes: _Optional[int] = ..., history: _Optional[_Iterable[_Union[ReplicaTerm, _Mapping]]] = ...) -> None: ...

class ReplicaStatus(_message.Message):
    __slots__ = ("name", "state", "has_data", "messages", "verified", "available", "primary", "sync_seconds", "space")
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    HAS_DATA_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    VERIFIED_FIELD_NUMBER: _ClassVar[int]
    AVAILABLE_FIELD_NUMBER: _ClassVar[int]
    PRIMARY_FIELD_NUMBER: _ClassVar[int]
    SYNC_SECONDS_FIELD_NUMBER: _ClassVar[int]
    SPACE_FIELD_NUMBER: _ClassVar[int]
    name: str
    state: ReplicaState
    has_data: bool
    messages: int
    verified: bool
    available: bool
    primary: bool
    sync_seconds: float
    space: ReplicaSpace
    def __init__(self, name: _Optional[str] = ..., state: _Optional[_Union[ReplicaState, _Mapping]] = ..., has_data: _Optional[bool] = ..., messages: _Optional[int] = ..., verified: _Optional[bool] = ..., available: _Optional[bool] = ..., primary: _Optional[bool] = ..., sync_seconds: _Optional[float] = ..., space: _Optional[_Union[ReplicaSpace, _Mapping]] = ...) -> None: ...

class ReplicaSpace(_message.Message):
    __slots__ = ("has_room", "capacity_bytes")
    HAS_ROOM_FIELD_NUMBER: _ClassVar[int]
    CAPACITY_BYTES_FIELD_NUMBER: _ClassVar[int]
    has_room: bool
    capacity_bytes: int
    def __init__(self, has_room: _Optional[bool] = ..., capacity_bytes: _Optional[int] = ...) -> None: ...

class GetReplicaRequest(_message.Message):
    __slots__ = ("fence_epoch", "recipient")
    FENCE_EPOCH_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    fence_epoch: int
    recipient: str
    def __init__(self, fence_epoch: _Optional[int] = ..., recipient: _Optional[str] = ...) -> None: ...

class GetReplicaResponse(_message.Message):
    __slots__ = ("replica",)
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    replica: ReplicaStatus
    def __init__(self, replica: _Optional[_Union[ReplicaStatus, _Mapping]] = ...) -> None: ...

class PromoteRequest(_message.Message):
    __slots__ = ("accept_data_loss",)
    ACCEPT_DATA_LOSS_FIELD_NUMBER: _ClassVar[int]
    accept_data_loss: bool
    def __init__(self, accept_data_loss: _Optional[bool] = ...) -> None: ...

class PromoteResponse(_message.Message):
    __slots__ = ("promoted", "problem", "risks", "replicas")
    PROMOTED_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    RISKS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    promoted: bool
    problem: str
    risks: _containers.RepeatedScalarFieldContainer[str]
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaStatus]
    def __init__(self, promoted: _Optional[bool] = ..., problem: _Optional[str] = ..., risks: _Optional[_Iterable[str]] = ..., replicas: _Optional[_Iterable[_Union[ReplicaStatus, _Mapping]]] = ...) -> None: ...

class MirrorContent(_message.Message):
    __slots__ = ("id", "data", "continued")
    ID_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    CONTINUED_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    data: bytes
    continued: bool
    def __init__(self, id: _Optional[bytes] = ..., data: _Optional[bytes] = ..., continued: _Optional[bool] = ...) -> None: ...

class QueueChange(_message.Message):
    __slots__ = ("uid", "level", "published", "acknowledged", "delivered", "marked", "removed", "opened", "marks", "moved")
    UID_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    PUBLISHED_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    MARKED_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    OPENED_FIELD_NUMBER: _ClassVar[int]
    MARKS_FIELD_NUMBER: _ClassVar[int]
    MOVED_FIELD_NUMBER: _ClassVar[int]
    uid: str
    level: int
    published: MirrorEntries
    acknowledged: MirrorAcknowledged
    delivered: MirrorDelivered
    marked: MirrorMark
    removed: MirrorRemoved
    opened: MirrorOpened
    marks: MirrorMarks
    moved: MirrorAcknowledged
    def __init__(self, uid: _Optional[str] = ..., level: _Optional[int] = ..., published: _Optional[_Union[MirrorEntries, _Mapping]] = ..., acknowledged: _Optional[_Union[MirrorAcknowledged, _Mapping]] = ..., delivered: _Optional[_Union[MirrorDelivered, _Mapping]] = ..., marked: _Optional[_Union[MirrorMark, _Mapping]] = ..., removed: _Optional[_Union[MirrorRemoved, _Mapping]] = ..., opened: _Optional[_Union[MirrorOpened, _Mapping]] = ..., marks: _Optional[_Union[MirrorMarks, _Mapping]] = ..., moved: _Optional[_Union[MirrorAcknowledged, _Mapping]] = ...) -> None: ...

class MirrorOpened(_message.Message):
    __slots__ = ("next",)
    NEXT_FIELD_NUMBER: _ClassVar[int]
    next: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, next: _Optional[_Iterable[int]] = ...) -> None: ...

class MirrorEntries(_message.Message):
    __slots__ = ("first", "ids", "sizes", "expiries", "bodies", "deliveries")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    SIZES_FIELD_NUMBER: _ClassVar[int]
    EXPIRIES_FIELD_NUMBER: _ClassVar[int]
    BODIES_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    first: int
    ids: bytes
    sizes: _containers.RepeatedScalarFieldContainer[int]
    expiries: _containers.RepeatedScalarFieldContainer[int]
    bodies: _containers.RepeatedScalarFieldContainer[bytes]
    deliveries: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, first: _Optional[int] = ..., ids: _Optional[bytes] = ..., sizes: _Optional[_Iterable[int]] = ..., expiries: _Optional[_Iterable[int]] = ..., bodies: _Optional[_Iterable[bytes]] = ..., deliveries: _Optional[_Iterable[int]] = ...) -> None: ...

class MirrorAcknowledged(_message.Message):
    __slots__ = ("first", "count", "stored", "total_bytes")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    TOTAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    first: int
    count: int
    stored: bytes
    total_bytes: int
    def __init__(self, first: _Optional[int] = ..., count: _Optional[int] = ..., stored: _Optional[bytes] = ..., total_bytes: _Optional[int] = ...) -> None: ...

class MirrorDelivered(_message.Message):
    __slots__ = ("first", "count", "deliveries")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    first: int
    count: int
    deliveries: int
    def __init__(self, first: _Optional[int] = ..., count: _Optional[int] = ..., deliveries: _Optional[int] = ...) -> None: ...

class MirrorMark(_message.Message):
    __slots__ = ("name", "value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: bytes
    value: int
    def __init__(self, name: _Optional[bytes] = ..., value: _Optional[int] = ...) -> None: ...

class MirrorMarks(_message.Message):
    __slots__ = ("marks",)
    MARKS_FIELD_NUMBER: _ClassVar[int]
    marks: _containers.RepeatedCompositeFieldContainer[MirrorMark]
    def __init__(self, marks: _Optional[_Iterable[_Union[MirrorMark, _Mapping]]] = ...) -> None: ...

class MirrorRemoved(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
