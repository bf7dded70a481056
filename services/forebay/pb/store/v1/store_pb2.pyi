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

class DeathReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DEATH_REASON_UNSPECIFIED: _ClassVar[DeathReason]
    DEATH_REASON_REJECTED: _ClassVar[DeathReason]
    DEATH_REASON_EXPIRED: _ClassVar[DeathReason]
    DEATH_REASON_MAXLEN: _ClassVar[DeathReason]
    DEATH_REASON_DELIVERY_LIMIT: _ClassVar[DeathReason]

class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTCOME_UNSPECIFIED: _ClassVar[Outcome]
    OUTCOME_CONFIRMED: _ClassVar[Outcome]
    OUTCOME_UNROUTED: _ClassVar[Outcome]
    OUTCOME_REFUSED: _ClassVar[Outcome]
    OUTCOME_DUPLICATE: _ClassVar[Outcome]
    OUTCOME_FORWARDED: _ClassVar[Outcome]

class Disposition(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DISPOSITION_UNSPECIFIED: _ClassVar[Disposition]
    DISPOSITION_ACK: _ClassVar[Disposition]
    DISPOSITION_REQUEUE: _ClassVar[Disposition]
    DISPOSITION_REJECT: _ClassVar[Disposition]
    DISPOSITION_RELEASE: _ClassVar[Disposition]

class RequeueMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REQUEUE_MODE_UNSPECIFIED: _ClassVar[RequeueMode]
    REQUEUE_MODE_IMMEDIATE: _ClassVar[RequeueMode]
    REQUEUE_MODE_DELAYED: _ClassVar[RequeueMode]
    REQUEUE_MODE_ORDERED: _ClassVar[RequeueMode]

class TraceKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TRACE_KIND_UNSPECIFIED: _ClassVar[TraceKind]
    TRACE_KIND_ARRIVED: _ClassVar[TraceKind]
    TRACE_KIND_REFUSED: _ClassVar[TraceKind]
    TRACE_KIND_DUPLICATE: _ClassVar[TraceKind]
    TRACE_KIND_DELIVERED: _ClassVar[TraceKind]
    TRACE_KIND_ACKED: _ClassVar[TraceKind]
    TRACE_KIND_REQUEUED: _ClassVar[TraceKind]
    TRACE_KIND_REJECTED: _ClassVar[TraceKind]
    TRACE_KIND_RELEASED: _ClassVar[TraceKind]
    TRACE_KIND_ABANDONED: _ClassVar[TraceKind]
    TRACE_KIND_DEAD_LETTERED: _ClassVar[TraceKind]
    TRACE_KIND_DROPPED: _ClassVar[TraceKind]
    TRACE_KIND_DELETED: _ClassVar[TraceKind]

class BlockedCause(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    BLOCKED_CAUSE_UNSPECIFIED: _ClassVar[BlockedCause]
    BLOCKED_CAUSE_UNACKED: _ClassVar[BlockedCause]
    BLOCKED_CAUSE_DELAYED: _ClassVar[BlockedCause]
    BLOCKED_CAUSE_DEAD_LETTER: _ClassVar[BlockedCause]
    BLOCKED_CAUSE_READY: _ClassVar[BlockedCause]

class QueueState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    QUEUE_STATE_UNSPECIFIED: _ClassVar[QueueState]
    QUEUE_STATE_RECOVERING: _ClassVar[QueueState]
    QUEUE_STATE_RUNNING: _ClassVar[QueueState]
    QUEUE_STATE_CRASHED: _ClassVar[QueueState]

class QueueRules(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    QUEUE_RULES_UNSPECIFIED: _ClassVar[QueueRules]
    QUEUE_RULES_FOREBAY: _ClassVar[QueueRules]
    QUEUE_RULES_RABBITMQ: _ClassVar[QueueRules]

class LoadOutcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LOAD_OUTCOME_UNSPECIFIED: _ClassVar[LoadOutcome]
    LOAD_OUTCOME_LOADED: _ClassVar[LoadOutcome]
    LOAD_OUTCOME_LOADED_BEFORE: _ClassVar[LoadOutcome]
    LOAD_OUTCOME_SUPERSEDED: _ClassVar[LoadOutcome]
    LOAD_OUTCOME_EXPIRED: _ClassVar[LoadOutcome]
    LOAD_OUTCOME_REFUSED: _ClassVar[LoadOutcome]
DEATH_REASON_UNSPECIFIED: DeathReason
DEATH_REASON_REJECTED: DeathReason
DEATH_REASON_EXPIRED: DeathReason
DEATH_REASON_MAXLEN: DeathReason
DEATH_REASON_DELIVERY_LIMIT: DeathReason
OUTCOME_UNSPECIFIED: Outcome
OUTCOME_CONFIRMED: Outcome
OUTCOME_UNROUTED: Outcome
OUTCOME_REFUSED: Outcome
OUTCOME_DUPLICATE: Outcome
OUTCOME_FORWARDED: Outcome
DISPOSITION_UNSPECIFIED: Disposition
DISPOSITION_ACK: Disposition
DISPOSITION_REQUEUE: Disposition
DISPOSITION_REJECT: Disposition
DISPOSITION_RELEASE: Disposition
REQUEUE_MODE_UNSPECIFIED: RequeueMode
REQUEUE_MODE_IMMEDIATE: RequeueMode
REQUEUE_MODE_DELAYED: RequeueMode
REQUEUE_MODE_ORDERED: RequeueMode
TRACE_KIND_UNSPECIFIED: TraceKind
TRACE_KIND_ARRIVED: TraceKind
TRACE_KIND_REFUSED: TraceKind
TRACE_KIND_DUPLICATE: TraceKind
TRACE_KIND_DELIVERED: TraceKind
TRACE_KIND_ACKED: TraceKind
TRACE_KIND_REQUEUED: TraceKind
TRACE_KIND_REJECTED: TraceKind
TRACE_KIND_RELEASED: TraceKind
TRACE_KIND_ABANDONED: TraceKind
TRACE_KIND_DEAD_LETTERED: TraceKind
TRACE_KIND_DROPPED: TraceKind
TRACE_KIND_DELETED: TraceKind
BLOCKED_CAUSE_UNSPECIFIED: BlockedCause
BLOCKED_CAUSE_UNACKED: BlockedCause
BLOCKED_CAUSE_DELAYED: BlockedCause
BLOCKED_CAUSE_DEAD_LETTER: BlockedCause
BLOCKED_CAUSE_READY: BlockedCause
QUEUE_STATE_UNSPECIFIED: QueueState
QUEUE_STATE_RECOVERING: QueueState
QUEUE_STATE_RUNNING: QueueState
QUEUE_STATE_CRASHED: QueueState
QUEUE_RULES_UNSPECIFIED: QueueRules
QUEUE_RULES_FOREBAY: QueueRules
QUEUE_RULES_RABBITMQ: QueueRules
LOAD_OUTCOME_UNSPECIFIED: LoadOutcome
LOAD_OUTCOME_LOADED: LoadOutcome
LOAD_OUTCOME_LOADED_BEFORE: LoadOutcome
LOAD_OUTCOME_SUPERSEDED: LoadOutcome
LOAD_OUTCOME_EXPIRED: LoadOutcome
LOAD_OUTCOME_REFUSED: LoadOutcome

class Message(_message.Message):
    __slots__ = ("address", "body", "headers", "ttl_ms", "priority", "transient", "taken_ms", "deaths", "publisher", "number", "exchange", "content_type", "content_encoding", "correlation_id", "reply_to", "message_id", "delay_ms", "amqp_properties", "mqtt", "retain", "only_queue", "replayed", "held")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    TRANSIENT_FIELD_NUMBER: _ClassVar[int]
    TAKEN_MS_FIELD_NUMBER: _ClassVar[int]
    DEATHS_FIELD_NUMBER: _ClassVar[int]
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TYPE_FIELD_NUMBER: _ClassVar[int]
    CONTENT_ENCODING_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_ID_FIELD_NUMBER: _ClassVar[int]
    REPLY_TO_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    AMQP_PROPERTIES_FIELD_NUMBER: _ClassVar[int]
    MQTT_FIELD_NUMBER: _ClassVar[int]
    RETAIN_FIELD_NUMBER: _ClassVar[int]
    ONLY_QUEUE_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    address: str
    body: bytes
    headers: _containers.ScalarMap[str, str]
    ttl_ms: int
    priority: int
    transient: bool
    taken_ms: int
    deaths: _containers.RepeatedCompositeFieldContainer[Death]
    publisher: str
    number: int
    exchange: str
    content_type: str
    content_encoding: str
    correlation_id: bytes
    reply_to: str
    message_id: str
    delay_ms: int
    amqp_properties: bytes
    mqtt: MqttOrigin
    retain: bool
    only_queue: str
    replayed: bool
    held: DelayedRoute
    def __init__(self, address: _Optional[str] = ..., body: _Optional[bytes] = ..., headers: _Optional[_Mapping[str, str]] = ..., ttl_ms: _Optional[int] = ..., priority: _Optional[int] = ..., transient: _Optional[bool] = ..., taken_ms: _Optional[int] = ..., deaths: _Optional[_Iterable[_Union[Death, _Mapping]]] = ..., publisher: _Optional[str] = ..., number: _Optional[int] = ..., exchange: _Optional[str] = ..., content_type: _Optional[str] = ..., content_encoding: _Optional[str] = ..., correlation_id: _Optional[bytes] = ..., reply_to: _Optional[str] = ..., message_id: _Optional[str] = ..., delay_ms: _Optional[int] = ..., amqp_properties: _Optional[bytes] = ..., mqtt: _Optional[_Union[MqttOrigin, _Mapping]] = ..., retain: _Optional[bool] = ..., only_queue: _Optional[str] = ..., replayed: _Optional[bool] = ..., held: _Optional[_Union[DelayedRoute, _Mapping]] = ...) -> None: ...

class DelayedRoute(_message.Message):
    __slots__ = ("exchanges", "disposable")
    EXCHANGES_FIELD_NUMBER: _ClassVar[int]
    DISPOSABLE_FIELD_NUMBER: _ClassVar[int]
    exchanges: _containers.RepeatedScalarFieldContainer[str]
    disposable: bool
    def __init__(self, exchanges: _Optional[_Iterable[str]] = ..., disposable: _Optional[bool] = ...) -> None: ...

class MqttOrigin(_message.Message):
    __slots__ = ("client_id", "user", "device", "qos", "retain", "properties", "forwarded", "loaded", "recipients")
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    QOS_FIELD_NUMBER: _ClassVar[int]
    RETAIN_FIELD_NUMBER: _ClassVar[int]
    PROPERTIES_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_FIELD_NUMBER: _ClassVar[int]
    LOADED_FIELD_NUMBER: _ClassVar[int]
    RECIPIENTS_FIELD_NUMBER: _ClassVar[int]
    client_id: str
    user: str
    device: str
    qos: int
    retain: bool
    properties: bytes
    forwarded: bool
    loaded: bool
    recipients: _containers.RepeatedCompositeFieldContainer[MqttRecipient]
    def __init__(self, client_id: _Optional[str] = ..., user: _Optional[str] = ..., device: _Optional[str] = ..., qos: _Optional[int] = ..., retain: _Optional[bool] = ..., properties: _Optional[bytes] = ..., forwarded: _Optional[bool] = ..., loaded: _Optional[bool] = ..., recipients: _Optional[_Iterable[_Union[MqttRecipient, _Mapping]]] = ...) -> None: ...

class MqttRecipient(_message.Message):
    __slots__ = ("client_id", "user", "device", "session", "qos", "retain", "identifiers", "packet_id")
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    SESSION_FIELD_NUMBER: _ClassVar[int]
    QOS_FIELD_NUMBER: _ClassVar[int]
    RETAIN_FIELD_NUMBER: _ClassVar[int]
    IDENTIFIERS_FIELD_NUMBER: _ClassVar[int]
    PACKET_ID_FIELD_NUMBER: _ClassVar[int]
    client_id: str
    user: str
    device: str
    session: str
    qos: int
    retain: bool
    identifiers: _containers.RepeatedScalarFieldContainer[int]
    packet_id: int
    def __init__(self, client_id: _Optional[str] = ..., user: _Optional[str] = ..., device: _Optional[str] = ..., session: _Optional[str] = ..., qos: _Optional[int] = ..., retain: _Optional[bool] = ..., identifiers: _Optional[_Iterable[int]] = ..., packet_id: _Optional[int] = ...) -> None: ...

class Death(_message.Message):
    __slots__ = ("queue", "reason", "count", "first_ms", "last_ms", "address", "original_ttl_ms", "exchange", "refused_by", "copies", "first", "error", "consumer")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    FIRST_MS_FIELD_NUMBER: _ClassVar[int]
    LAST_MS_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ORIGINAL_TTL_MS_FIELD_NUMBER: _ClassVar[int]
    EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    REFUSED_BY_FIELD_NUMBER: _ClassVar[int]
    COPIES_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    queue: str
    reason: DeathReason
    count: int
    first_ms: int
    last_ms: int
    address: str
    original_ttl_ms: int
    exchange: str
    refused_by: _containers.RepeatedScalarFieldContainer[str]
    copies: _containers.RepeatedScalarFieldContainer[str]
    first: Death
    error: str
    consumer: str
    def __init__(self, queue: _Optional[str] = ..., reason: _Optional[_Union[DeathReason, str]] = ..., count: _Optional[int] = ..., first_ms: _Optional[int] = ..., last_ms: _Optional[int] = ..., address: _Optional[str] = ..., original_ttl_ms: _Optional[int] = ..., exchange: _Optional[str] = ..., refused_by: _Optional[_Iterable[str]] = ..., copies: _Optional[_Iterable[str]] = ..., first: _Optional[_Union[Death, _Mapping]] = ..., error: _Optional[str] = ..., consumer: _Optional[str] = ...) -> None: ...

class PublishRequest(_message.Message):
    __slots__ = ("publisher", "first", "messages", "origin", "owner", "acquire", "isolate_faults", "forwarding", "keep_key_order", "held_keys", "migration")
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    ACQUIRE_FIELD_NUMBER: _ClassVar[int]
    ISOLATE_FAULTS_FIELD_NUMBER: _ClassVar[int]
    FORWARDING_FIELD_NUMBER: _ClassVar[int]
    KEEP_KEY_ORDER_FIELD_NUMBER: _ClassVar[int]
    HELD_KEYS_FIELD_NUMBER: _ClassVar[int]
    MIGRATION_FIELD_NUMBER: _ClassVar[int]
    publisher: str
    first: int
    messages: _containers.RepeatedCompositeFieldContainer[Message]
    origin: Origin
    owner: str
    acquire: bool
    isolate_faults: bool
    forwarding: bool
    keep_key_order: bool
    held_keys: _containers.RepeatedScalarFieldContainer[int]
    migration: Migration
    def __init__(self, publisher: _Optional[str] = ..., first: _Optional[int] = ..., messages: _Optional[_Iterable[_Union[Message, _Mapping]]] = ..., origin: _Optional[_Union[Origin, _Mapping]] = ..., owner: _Optional[str] = ..., acquire: _Optional[bool] = ..., isolate_faults: _Optional[bool] = ..., forwarding: _Optional[bool] = ..., keep_key_order: _Optional[bool] = ..., held_keys: _Optional[_Iterable[int]] = ..., migration: _Optional[_Union[Migration, _Mapping]] = ...) -> None: ...

class Migration(_message.Message):
    __slots__ = ("queue", "messages")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    queue: str
    messages: _containers.RepeatedCompositeFieldContainer[Message]
    def __init__(self, queue: _Optional[str] = ..., messages: _Optional[_Iterable[_Union[Message, _Mapping]]] = ...) -> None: ...

class SendRequest(_message.Message):
    __slots__ = ("publisher", "first", "messages")
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    publisher: str
    first: int
    messages: _containers.RepeatedCompositeFieldContainer[Message]
    def __init__(self, publisher: _Optional[str] = ..., first: _Optional[int] = ..., messages: _Optional[_Iterable[_Union[Message, _Mapping]]] = ...) -> None: ...

class SendResponse(_message.Message):
    __slots__ = ("results",)
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[SendResult]
    def __init__(self, results: _Optional[_Iterable[_Union[SendResult, _Mapping]]] = ...) -> None: ...

class SendResult(_message.Message):
    __slots__ = ("outcome", "reason", "too_large", "code", "transient", "may_arrive", "full")
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TOO_LARGE_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    TRANSIENT_FIELD_NUMBER: _ClassVar[int]
    MAY_ARRIVE_FIELD_NUMBER: _ClassVar[int]
    FULL_FIELD_NUMBER: _ClassVar[int]
    outcome: Outcome
    reason: str
    too_large: bool
    code: int
    transient: bool
    may_arrive: bool
    full: bool
    def __init__(self, outcome: _Optional[_Union[Outcome, str]] = ..., reason: _Optional[str] = ..., too_large: _Optional[bool] = ..., code: _Optional[int] = ..., transient: _Optional[bool] = ..., may_arrive: _Optional[bool] = ..., full: _Optional[bool] = ...) -> None: ...

class Origin(_message.Message):
    __slots__ = ("publisher", "numbers", "ordered")
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    NUMBERS_FIELD_NUMBER: _ClassVar[int]
    ORDERED_FIELD_NUMBER: _ClassVar[int]
    publisher: str
    numbers: _containers.RepeatedScalarFieldContainer[int]
    ordered: bool
    def __init__(self, publisher: _Optional[str] = ..., numbers: _Optional[_Iterable[int]] = ..., ordered: _Optional[bool] = ...) -> None: ...

class PublishResponse(_message.Message):
    __slots__ = ("confirms", "blocked")
    CONFIRMS_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    confirms: _containers.RepeatedCompositeFieldContainer[Confirm]
    blocked: str
    def __init__(self, confirms: _Optional[_Iterable[_Union[Confirm, _Mapping]]] = ..., blocked: _Optional[str] = ...) -> None: ...

class Confirm(_message.Message):
    __slots__ = ("first", "count", "outcome", "reason", "too_large", "code", "forwarded", "transient", "held_keys", "may_arrive", "full")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TOO_LARGE_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_FIELD_NUMBER: _ClassVar[int]
    TRANSIENT_FIELD_NUMBER: _ClassVar[int]
    HELD_KEYS_FIELD_NUMBER: _ClassVar[int]
    MAY_ARRIVE_FIELD_NUMBER: _ClassVar[int]
    FULL_FIELD_NUMBER: _ClassVar[int]
    first: int
    count: int
    outcome: Outcome
    reason: str
    too_large: bool
    code: int
    forwarded: bool
    transient: bool
    held_keys: _containers.RepeatedScalarFieldContainer[int]
    may_arrive: bool
    full: bool
    def __init__(self, first: _Optional[int] = ..., count: _Optional[int] = ..., outcome: _Optional[_Union[Outcome, str]] = ..., reason: _Optional[str] = ..., too_large: _Optional[bool] = ..., code: _Optional[int] = ..., forwarded: _Optional[bool] = ..., transient: _Optional[bool] = ..., held_keys: _Optional[_Iterable[int]] = ..., may_arrive: _Optional[bool] = ..., full: _Optional[bool] = ...) -> None: ...

class GetPublisherRequest(_message.Message):
    __slots__ = ("publisher",)
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    publisher: str
    def __init__(self, publisher: _Optional[str] = ...) -> None: ...

class GetPublisherResponse(_message.Message):
    __slots__ = ("last_number",)
    LAST_NUMBER_FIELD_NUMBER: _ClassVar[int]
    last_number: int
    def __init__(self, last_number: _Optional[int] = ...) -> None: ...

class ConsumeRequest(_message.Message):
    __slots__ = ("start", "credit", "settlements", "last_seen", "credit_bytes", "flush", "stop_deliveries")
    START_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    SETTLEMENTS_FIELD_NUMBER: _ClassVar[int]
    LAST_SEEN_FIELD_NUMBER: _ClassVar[int]
    CREDIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    FLUSH_FIELD_NUMBER: _ClassVar[int]
    STOP_DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    start: ConsumeStart
    credit: int
    settlements: _containers.RepeatedCompositeFieldContainer[Settlement]
    last_seen: int
    credit_bytes: int
    flush: bool
    stop_deliveries: bool
    def __init__(self, start: _Optional[_Union[ConsumeStart, _Mapping]] = ..., credit: _Optional[int] = ..., settlements: _Optional[_Iterable[_Union[Settlement, _Mapping]]] = ..., last_seen: _Optional[int] = ..., credit_bytes: _Optional[int] = ..., flush: _Optional[bool] = ..., stop_deliveries: _Optional[bool] = ...) -> None: ...

class ConsumeStart(_message.Message):
    __slots__ = ("queue", "consumer", "prefetch", "exclusive", "no_ack", "priority", "credit", "max_response_bytes", "credit_bytes", "unlimited_prefetch", "quiet", "auto_credit", "backoff", "reply_key", "forwarding", "resuming", "worker", "whole_prefetch")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    PREFETCH_FIELD_NUMBER: _ClassVar[int]
    EXCLUSIVE_FIELD_NUMBER: _ClassVar[int]
    NO_ACK_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    MAX_RESPONSE_BYTES_FIELD_NUMBER: _ClassVar[int]
    CREDIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    UNLIMITED_PREFETCH_FIELD_NUMBER: _ClassVar[int]
    QUIET_FIELD_NUMBER: _ClassVar[int]
    AUTO_CREDIT_FIELD_NUMBER: _ClassVar[int]
    BACKOFF_FIELD_NUMBER: _ClassVar[int]
    REPLY_KEY_FIELD_NUMBER: _ClassVar[int]
    FORWARDING_FIELD_NUMBER: _ClassVar[int]
    RESUMING_FIELD_NUMBER: _ClassVar[int]
    WORKER_FIELD_NUMBER: _ClassVar[int]
    WHOLE_PREFETCH_FIELD_NUMBER: _ClassVar[int]
    queue: str
    consumer: str
    prefetch: int
    exclusive: bool
    no_ack: bool
    priority: int
    credit: int
    max_response_bytes: int
    credit_bytes: int
    unlimited_prefetch: bool
    quiet: bool
    auto_credit: bool
    backoff: bool
    reply_key: bytes
    forwarding: bool
    resuming: bool
    worker: WorkerStart
    whole_prefetch: bool
    def __init__(self, queue: _Optional[str] = ..., consumer: _Optional[str] = ..., prefetch: _Optional[int] = ..., exclusive: _Optional[bool] = ..., no_ack: _Optional[bool] = ..., priority: _Optional[int] = ..., credit: _Optional[int] = ..., max_response_bytes: _Optional[int] = ..., credit_bytes: _Optional[int] = ..., unlimited_prefetch: _Optional[bool] = ..., quiet: _Optional[bool] = ..., auto_credit: _Optional[bool] = ..., backoff: _Optional[bool] = ..., reply_key: _Optional[bytes] = ..., forwarding: _Optional[bool] = ..., resuming: _Optional[bool] = ..., worker: _Optional[_Union[WorkerStart, _Mapping]] = ..., whole_prefetch: _Optional[bool] = ...) -> None: ...

class WorkerStart(_message.Message):
    __slots__ = ("id", "stream", "incarnation", "jobs", "yields_expiring", "ends_late_jobs")
    ID_FIELD_NUMBER: _ClassVar[int]
    STREAM_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    JOBS_FIELD_NUMBER: _ClassVar[int]
    YIELDS_EXPIRING_FIELD_NUMBER: _ClassVar[int]
    ENDS_LATE_JOBS_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    stream: int
    incarnation: str
    jobs: _containers.RepeatedCompositeFieldContainer[JobName]
    yields_expiring: bool
    ends_late_jobs: bool
    def __init__(self, id: _Optional[bytes] = ..., stream: _Optional[int] = ..., incarnation: _Optional[str] = ..., jobs: _Optional[_Iterable[_Union[JobName, _Mapping]]] = ..., yields_expiring: _Optional[bool] = ..., ends_late_jobs: _Optional[bool] = ...) -> None: ...

class JobName(_message.Message):
    __slots__ = ("position", "taken_ms", "checksum", "deliveries", "running_ms")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    TAKEN_MS_FIELD_NUMBER: _ClassVar[int]
    CHECKSUM_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    RUNNING_MS_FIELD_NUMBER: _ClassVar[int]
    position: int
    taken_ms: int
    checksum: int
    deliveries: int
    running_ms: int
    def __init__(self, position: _Optional[int] = ..., taken_ms: _Optional[int] = ..., checksum: _Optional[int] = ..., deliveries: _Optional[int] = ..., running_ms: _Optional[int] = ...) -> None: ...

class JobReport(_message.Message):
    __slots__ = ("incarnation", "reservation_ms", "resumed", "lost")
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    RESERVATION_MS_FIELD_NUMBER: _ClassVar[int]
    RESUMED_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    incarnation: str
    reservation_ms: int
    resumed: _containers.RepeatedScalarFieldContainer[int]
    lost: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, incarnation: _Optional[str] = ..., reservation_ms: _Optional[int] = ..., resumed: _Optional[_Iterable[int]] = ..., lost: _Optional[_Iterable[int]] = ...) -> None: ...

class Settlement(_message.Message):
    __slots__ = ("first", "count", "disposition", "delay_ms", "already_counted", "timed_out", "error")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    DISPOSITION_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    ALREADY_COUNTED_FIELD_NUMBER: _ClassVar[int]
    TIMED_OUT_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    first: int
    count: int
    disposition: Disposition
    delay_ms: int
    already_counted: bool
    timed_out: bool
    error: str
    def __init__(self, first: _Optional[int] = ..., count: _Optional[int] = ..., disposition: _Optional[_Union[Disposition, str]] = ..., delay_ms: _Optional[int] = ..., already_counted: _Optional[bool] = ..., timed_out: _Optional[bool] = ..., error: _Optional[str] = ...) -> None: ...

class ConsumeResponse(_message.Message):
    __slots__ = ("deliveries", "settled", "active", "deferred", "credit_bytes", "requeue_mode", "notice", "job_rules", "job_report")
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    SETTLED_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    DEFERRED_FIELD_NUMBER: _ClassVar[int]
    CREDIT_BYTES_FIELD_NUMBER: _ClassVar[int]
    REQUEUE_MODE_FIELD_NUMBER: _ClassVar[int]
    NOTICE_FIELD_NUMBER: _ClassVar[int]
    JOB_RULES_FIELD_NUMBER: _ClassVar[int]
    JOB_REPORT_FIELD_NUMBER: _ClassVar[int]
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    settled: _containers.RepeatedCompositeFieldContainer[Settled]
    active: bool
    deferred: _containers.RepeatedCompositeFieldContainer[Settled]
    credit_bytes: int
    requeue_mode: RequeueMode
    notice: str
    job_rules: JobRules
    job_report: JobReport
    def __init__(self, deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ..., settled: _Optional[_Iterable[_Union[Settled, _Mapping]]] = ..., active: _Optional[bool] = ..., deferred: _Optional[_Iterable[_Union[Settled, _Mapping]]] = ..., credit_bytes: _Optional[int] = ..., requeue_mode: _Optional[_Union[RequeueMode, str]] = ..., notice: _Optional[str] = ..., job_rules: _Optional[_Union[JobRules, _Mapping]] = ..., job_report: _Optional[_Union[JobReport, _Mapping]] = ...) -> None: ...

class JobRules(_message.Message):
    __slots__ = ("ordered_by_address", "ordering_header", "ack_timeout_ms")
    ORDERED_BY_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ORDERING_HEADER_FIELD_NUMBER: _ClassVar[int]
    ACK_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    ordered_by_address: bool
    ordering_header: str
    ack_timeout_ms: int
    def __init__(self, ordered_by_address: _Optional[bool] = ..., ordering_header: _Optional[str] = ..., ack_timeout_ms: _Optional[int] = ...) -> None: ...

class Settled(_message.Message):
    __slots__ = ("first", "count")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    first: int
    count: int
    def __init__(self, first: _Optional[int] = ..., count: _Optional[int] = ...) -> None: ...

class Delivery(_message.Message):
    __slots__ = ("number", "deliveries", "position", "message", "expires_in_ms", "error", "consumer")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_IN_MS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    number: int
    deliveries: int
    position: int
    message: Message
    expires_in_ms: int
    error: str
    consumer: str
    def __init__(self, number: _Optional[int] = ..., deliveries: _Optional[int] = ..., position: _Optional[int] = ..., message: _Optional[_Union[Message, _Mapping]] = ..., expires_in_ms: _Optional[int] = ..., error: _Optional[str] = ..., consumer: _Optional[str] = ...) -> None: ...

class GetRequest(_message.Message):
    __slots__ = ("queue", "count", "max_response_bytes")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MAX_RESPONSE_BYTES_FIELD_NUMBER: _ClassVar[int]
    queue: str
    count: int
    max_response_bytes: int
    def __init__(self, queue: _Optional[str] = ..., count: _Optional[int] = ..., max_response_bytes: _Optional[int] = ...) -> None: ...

class GetResponse(_message.Message):
    __slots__ = ("deliveries", "left")
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    LEFT_FIELD_NUMBER: _ClassVar[int]
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    left: int
    def __init__(self, deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ..., left: _Optional[int] = ...) -> None: ...

class BrowseRequest(_message.Message):
    __slots__ = ("queue", "position", "count", "summarize", "failed")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    SUMMARIZE_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    queue: str
    position: int
    count: int
    summarize: bool
    failed: bool
    def __init__(self, queue: _Optional[str] = ..., position: _Optional[int] = ..., count: _Optional[int] = ..., summarize: _Optional[bool] = ..., failed: _Optional[bool] = ...) -> None: ...

class BrowseResponse(_message.Message):
    __slots__ = ("deliveries", "next", "groups")
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    next: int
    groups: _containers.RepeatedCompositeFieldContainer[ErrorGroup]
    def __init__(self, deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ..., next: _Optional[int] = ..., groups: _Optional[_Iterable[_Union[ErrorGroup, _Mapping]]] = ...) -> None: ...

class ErrorGroup(_message.Message):
    __slots__ = ("queue", "reason", "error", "count", "position", "message_id", "consumer", "failed")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    queue: str
    reason: DeathReason
    error: str
    count: int
    position: int
    message_id: str
    consumer: str
    failed: bool
    def __init__(self, queue: _Optional[str] = ..., reason: _Optional[_Union[DeathReason, str]] = ..., error: _Optional[str] = ..., count: _Optional[int] = ..., position: _Optional[int] = ..., message_id: _Optional[str] = ..., consumer: _Optional[str] = ..., failed: _Optional[bool] = ...) -> None: ...

class PurgeRequest(_message.Message):
    __slots__ = ("queue",)
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    def __init__(self, queue: _Optional[str] = ...) -> None: ...

class PurgeResponse(_message.Message):
    __slots__ = ("removed",)
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    removed: int
    def __init__(self, removed: _Optional[int] = ...) -> None: ...

class Selector(_message.Message):
    __slots__ = ("message_ids", "positions", "routing_key", "headers", "reason", "error", "failed")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    MESSAGE_IDS_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    ROUTING_KEY_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    message_ids: _containers.RepeatedScalarFieldContainer[str]
    positions: _containers.RepeatedScalarFieldContainer[int]
    routing_key: str
    headers: _containers.ScalarMap[str, str]
    reason: DeathReason
    error: str
    failed: bool
    def __init__(self, message_ids: _Optional[_Iterable[str]] = ..., positions: _Optional[_Iterable[int]] = ..., routing_key: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., reason: _Optional[_Union[DeathReason, str]] = ..., error: _Optional[str] = ..., failed: _Optional[bool] = ...) -> None: ...

class FindRequest(_message.Message):
    __slots__ = ("queue", "selector", "position", "count", "ends")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SELECTOR_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    ENDS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    selector: Selector
    position: int
    count: int
    ends: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, queue: _Optional[str] = ..., selector: _Optional[_Union[Selector, _Mapping]] = ..., position: _Optional[int] = ..., count: _Optional[int] = ..., ends: _Optional[_Iterable[int]] = ...) -> None: ...

class FindResponse(_message.Message):
    __slots__ = ("deliveries", "next", "ends")
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    ENDS_FIELD_NUMBER: _ClassVar[int]
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    next: int
    ends: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ..., next: _Optional[int] = ..., ends: _Optional[_Iterable[int]] = ...) -> None: ...

class DeleteMessagesRequest(_message.Message):
    __slots__ = ("queue", "selector", "position", "dry_run", "ends", "taken_ms")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SELECTOR_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    ENDS_FIELD_NUMBER: _ClassVar[int]
    TAKEN_MS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    selector: Selector
    position: int
    dry_run: bool
    ends: _containers.RepeatedScalarFieldContainer[int]
    taken_ms: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, queue: _Optional[str] = ..., selector: _Optional[_Union[Selector, _Mapping]] = ..., position: _Optional[int] = ..., dry_run: _Optional[bool] = ..., ends: _Optional[_Iterable[int]] = ..., taken_ms: _Optional[_Iterable[int]] = ...) -> None: ...

class DeleteMessagesResponse(_message.Message):
    __slots__ = ("deleted", "held", "next", "ends")
    DELETED_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    ENDS_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    held: int
    next: int
    ends: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, deleted: _Optional[int] = ..., held: _Optional[int] = ..., next: _Optional[int] = ..., ends: _Optional[_Iterable[int]] = ...) -> None: ...

class ReplayFailedRequest(_message.Message):
    __slots__ = ("queue", "selector", "position", "count", "ends")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SELECTOR_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    ENDS_FIELD_NUMBER: _ClassVar[int]
    queue: str
    selector: Selector
    position: int
    count: int
    ends: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, queue: _Optional[str] = ..., selector: _Optional[_Union[Selector, _Mapping]] = ..., position: _Optional[int] = ..., count: _Optional[int] = ..., ends: _Optional[_Iterable[int]] = ...) -> None: ...

class ReplayFailedResponse(_message.Message):
    __slots__ = ("replayed", "refusal", "next", "ends")
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    REFUSAL_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    ENDS_FIELD_NUMBER: _ClassVar[int]
    replayed: int
    refusal: str
    next: int
    ends: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, replayed: _Optional[int] = ..., refusal: _Optional[str] = ..., next: _Optional[int] = ..., ends: _Optional[_Iterable[int]] = ...) -> None: ...

class TraceRequest(_message.Message):
    __slots__ = ("queue", "selector", "bodies")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SELECTOR_FIELD_NUMBER: _ClassVar[int]
    BODIES_FIELD_NUMBER: _ClassVar[int]
    queue: str
    selector: Selector
    bodies: bool
    def __init__(self, queue: _Optional[str] = ..., selector: _Optional[_Union[Selector, _Mapping]] = ..., bodies: _Optional[bool] = ...) -> None: ...

class TraceResponse(_message.Message):
    __slots__ = ("events", "missed")
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[TraceEvent]
    missed: int
    def __init__(self, events: _Optional[_Iterable[_Union[TraceEvent, _Mapping]]] = ..., missed: _Optional[int] = ...) -> None: ...

class TraceEvent(_message.Message):
    __slots__ = ("kind", "time_ms", "position", "message_id", "routing_key", "deliveries", "consumer", "error", "reason", "body")
    KIND_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    ROUTING_KEY_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    kind: TraceKind
    time_ms: int
    position: int
    message_id: str
    routing_key: str
    deliveries: int
    consumer: str
    error: str
    reason: DeathReason
    body: bytes
    def __init__(self, kind: _Optional[_Union[TraceKind, str]] = ..., time_ms: _Optional[int] = ..., position: _Optional[int] = ..., message_id: _Optional[str] = ..., routing_key: _Optional[str] = ..., deliveries: _Optional[int] = ..., consumer: _Optional[str] = ..., error: _Optional[str] = ..., reason: _Optional[_Union[DeathReason, str]] = ..., body: _Optional[bytes] = ...) -> None: ...

class ResendRequest(_message.Message):
    __slots__ = ("queue", "source_queue", "count")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_QUEUE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    queue: str
    source_queue: str
    count: int
    def __init__(self, queue: _Optional[str] = ..., source_queue: _Optional[str] = ..., count: _Optional[int] = ...) -> None: ...

class ResendResponse(_message.Message):
    __slots__ = ("examined", "resent")
    EXAMINED_FIELD_NUMBER: _ClassVar[int]
    RESENT_FIELD_NUMBER: _ClassVar[int]
    examined: int
    resent: int
    def __init__(self, examined: _Optional[int] = ..., resent: _Optional[int] = ...) -> None: ...

class ClaimQueueRequest(_message.Message):
    __slots__ = ("queue", "owner")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    OWNER_FIELD_NUMBER: _ClassVar[int]
    queue: str
    owner: str
    def __init__(self, queue: _Optional[str] = ..., owner: _Optional[str] = ...) -> None: ...

class ClaimQueueResponse(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: int
    def __init__(self, token: _Optional[int] = ...) -> None: ...

class ReleaseQueueRequest(_message.Message):
    __slots__ = ("queue",)
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    def __init__(self, queue: _Optional[str] = ...) -> None: ...

class ReleaseQueueResponse(_message.Message):
    __slots__ = ("owner",)
    OWNER_FIELD_NUMBER: _ClassVar[int]
    owner: str
    def __init__(self, owner: _Optional[str] = ...) -> None: ...

class GetPositionsRequest(_message.Message):
    __slots__ = ("queue", "token", "incarnation", "reached", "observe", "period")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    REACHED_FIELD_NUMBER: _ClassVar[int]
    OBSERVE_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    queue: str
    token: int
    incarnation: str
    reached: _containers.RepeatedScalarFieldContainer[int]
    observe: bool
    period: int
    def __init__(self, queue: _Optional[str] = ..., token: _Optional[int] = ..., incarnation: _Optional[str] = ..., reached: _Optional[_Iterable[int]] = ..., observe: _Optional[bool] = ..., period: _Optional[int] = ...) -> None: ...

class GetPositionsResponse(_message.Message):
    __slots__ = ("queue_id", "claimed_by", "levels", "incarnation", "reserved_without_incarnation", "period")
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    CLAIMED_BY_FIELD_NUMBER: _ClassVar[int]
    LEVELS_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    RESERVED_WITHOUT_INCARNATION_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    queue_id: str
    claimed_by: str
    levels: _containers.RepeatedCompositeFieldContainer[LevelPositions]
    incarnation: str
    reserved_without_incarnation: bool
    period: int
    def __init__(self, queue_id: _Optional[str] = ..., claimed_by: _Optional[str] = ..., levels: _Optional[_Iterable[_Union[LevelPositions, _Mapping]]] = ..., incarnation: _Optional[str] = ..., reserved_without_incarnation: _Optional[bool] = ..., period: _Optional[int] = ...) -> None: ...

class LevelPositions(_message.Message):
    __slots__ = ("priority", "first", "next", "count", "gaps", "reserved", "observed", "expired")
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    GAPS_FIELD_NUMBER: _ClassVar[int]
    RESERVED_FIELD_NUMBER: _ClassVar[int]
    OBSERVED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    priority: int
    first: int
    next: int
    count: int
    gaps: _containers.RepeatedCompositeFieldContainer[PositionRange]
    reserved: int
    observed: int
    expired: _containers.RepeatedCompositeFieldContainer[PositionRange]
    def __init__(self, priority: _Optional[int] = ..., first: _Optional[int] = ..., next: _Optional[int] = ..., count: _Optional[int] = ..., gaps: _Optional[_Iterable[_Union[PositionRange, _Mapping]]] = ..., reserved: _Optional[int] = ..., observed: _Optional[int] = ..., expired: _Optional[_Iterable[_Union[PositionRange, _Mapping]]] = ...) -> None: ...

class PositionRange(_message.Message):
    __slots__ = ("start", "end")
    START_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    start: int
    end: int
    def __init__(self, start: _Optional[int] = ..., end: _Optional[int] = ...) -> None: ...

class ReadRangeRequest(_message.Message):
    __slots__ = ("queue", "queue_id", "range", "max_bytes", "incarnation")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    QUEUE_ID_FIELD_NUMBER: _ClassVar[int]
    RANGE_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    queue: str
    queue_id: str
    range: PositionRange
    max_bytes: int
    incarnation: str
    def __init__(self, queue: _Optional[str] = ..., queue_id: _Optional[str] = ..., range: _Optional[_Union[PositionRange, _Mapping]] = ..., max_bytes: _Optional[int] = ..., incarnation: _Optional[str] = ...) -> None: ...

class ReadRangeResponse(_message.Message):
    __slots__ = ("messages", "positions", "next", "expired")
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[Message]
    positions: _containers.RepeatedCompositeFieldContainer[PositionRange]
    next: int
    expired: _containers.RepeatedCompositeFieldContainer[PositionRange]
    def __init__(self, messages: _Optional[_Iterable[_Union[Message, _Mapping]]] = ..., positions: _Optional[_Iterable[_Union[PositionRange, _Mapping]]] = ..., next: _Optional[int] = ..., expired: _Optional[_Iterable[_Union[PositionRange, _Mapping]]] = ...) -> None: ...

class CommitPositionsRequest(_message.Message):
    __slots__ = ("queue", "token", "positions", "incarnation")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    POSITIONS_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    queue: str
    token: int
    positions: _containers.RepeatedScalarFieldContainer[int]
    incarnation: str
    def __init__(self, queue: _Optional[str] = ..., token: _Optional[int] = ..., positions: _Optional[_Iterable[int]] = ..., incarnation: _Optional[str] = ...) -> None: ...

class CommitPositionsResponse(_message.Message):
    __slots__ = ("removed",)
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    removed: int
    def __init__(self, removed: _Optional[int] = ...) -> None: ...

class ListQueuesRequest(_message.Message):
    __slots__ = ("page_size", "page_token", "uids")
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    UIDS_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    uids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., uids: _Optional[_Iterable[str]] = ...) -> None: ...

class ListQueuesResponse(_message.Message):
    __slots__ = ("queues", "next_page_token")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedCompositeFieldContainer[QueueStatus]
    next_page_token: str
    def __init__(self, queues: _Optional[_Iterable[_Union[QueueStatus, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class GetQueueRequest(_message.Message):
    __slots__ = ("queue",)
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    queue: str
    def __init__(self, queue: _Optional[str] = ...) -> None: ...

class GetQueueResponse(_message.Message):
    __slots__ = ("status", "insides", "consumers", "ttl_ms", "now_ms", "blocked_keys")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    INSIDES_FIELD_NUMBER: _ClassVar[int]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    NOW_MS_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_KEYS_FIELD_NUMBER: _ClassVar[int]
    status: QueueStatus
    insides: _containers.RepeatedCompositeFieldContainer[QueueInsides]
    consumers: _containers.RepeatedCompositeFieldContainer[ConsumerStatus]
    ttl_ms: int
    now_ms: int
    blocked_keys: _containers.RepeatedCompositeFieldContainer[BlockedKey]
    def __init__(self, status: _Optional[_Union[QueueStatus, _Mapping]] = ..., insides: _Optional[_Iterable[_Union[QueueInsides, _Mapping]]] = ..., consumers: _Optional[_Iterable[_Union[ConsumerStatus, _Mapping]]] = ..., ttl_ms: _Optional[int] = ..., now_ms: _Optional[int] = ..., blocked_keys: _Optional[_Iterable[_Union[BlockedKey, _Mapping]]] = ...) -> None: ...

class BlockedKey(_message.Message):
    __slots__ = ("key", "waiting", "seconds", "cause", "consumer", "position")
    KEY_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    key: str
    waiting: int
    seconds: float
    cause: BlockedCause
    consumer: str
    position: int
    def __init__(self, key: _Optional[str] = ..., waiting: _Optional[int] = ..., seconds: _Optional[float] = ..., cause: _Optional[_Union[BlockedCause, str]] = ..., consumer: _Optional[str] = ..., position: _Optional[int] = ...) -> None: ...

class QueueStatus(_message.Message):
    __slots__ = ("name", "uid", "state", "reason", "ready", "unacked", "ready_bytes", "unacked_bytes", "consumers", "consumer_capacity", "head_time", "counters", "durable", "delayed", "dead_letters_pending", "dead_letter_problem", "claimed_by", "delivery_problem", "resource", "declaration", "internal", "always_persistent", "policy", "operator_policy", "settings", "stall", "arriving", "messages", "message_bytes", "waiting_for_key", "blocked_key_seconds", "remembered_ids", "deduplication_problem", "paused", "oldest_time", "full", "failed", "failed_bytes", "rules")
    NAME_FIELD_NUMBER: _ClassVar[int]
    UID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    UNACKED_FIELD_NUMBER: _ClassVar[int]
    READY_BYTES_FIELD_NUMBER: _ClassVar[int]
    UNACKED_BYTES_FIELD_NUMBER: _ClassVar[int]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    CONSUMER_CAPACITY_FIELD_NUMBER: _ClassVar[int]
    HEAD_TIME_FIELD_NUMBER: _ClassVar[int]
    COUNTERS_FIELD_NUMBER: _ClassVar[int]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    DELAYED_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_PENDING_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTER_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    CLAIMED_BY_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    RESOURCE_FIELD_NUMBER: _ClassVar[int]
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    INTERNAL_FIELD_NUMBER: _ClassVar[int]
    ALWAYS_PERSISTENT_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    OPERATOR_POLICY_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    STALL_FIELD_NUMBER: _ClassVar[int]
    ARRIVING_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_KEY_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_KEY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    REMEMBERED_IDS_FIELD_NUMBER: _ClassVar[int]
    DEDUPLICATION_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    OLDEST_TIME_FIELD_NUMBER: _ClassVar[int]
    FULL_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    FAILED_BYTES_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    name: str
    uid: str
    state: QueueState
    reason: str
    ready: int
    unacked: int
    ready_bytes: int
    unacked_bytes: int
    consumers: int
    consumer_capacity: float
    head_time: _timestamp_pb2.Timestamp
    counters: QueueCounters
    durable: bool
    delayed: int
    dead_letters_pending: int
    dead_letter_problem: str
    claimed_by: str
    delivery_problem: str
    resource: str
    declaration: QueueDeclaration
    internal: bool
    always_persistent: bool
    policy: str
    operator_policy: str
    settings: _containers.RepeatedCompositeFieldContainer[EffectiveSetting]
    stall: str
    arriving: int
    messages: int
    message_bytes: int
    waiting_for_key: int
    blocked_key_seconds: float
    remembered_ids: int
    deduplication_problem: str
    paused: bool
    oldest_time: _timestamp_pb2.Timestamp
    full: str
    failed: int
    failed_bytes: int
    rules: QueueRules
    def __init__(self, name: _Optional[str] = ..., uid: _Optional[str] = ..., state: _Optional[_Union[QueueState, str]] = ..., reason: _Optional[str] = ..., ready: _Optional[int] = ..., unacked: _Optional[int] = ..., ready_bytes: _Optional[int] = ..., unacked_bytes: _Optional[int] = ..., consumers: _Optional[int] = ..., consumer_capacity: _Optional[float] = ..., head_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., counters: _Optional[_Union[QueueCounters, _Mapping]] = ..., durable: _Optional[bool] = ..., delayed: _Optional[int] = ..., dead_letters_pending: _Optional[int] = ..., dead_letter_problem: _Optional[str] = ..., claimed_by: _Optional[str] = ..., delivery_problem: _Optional[str] = ..., resource: _Optional[str] = ..., declaration: _Optional[_Union[QueueDeclaration, _Mapping]] = ..., internal: _Optional[bool] = ..., always_persistent: _Optional[bool] = ..., policy: _Optional[str] = ..., operator_policy: _Optional[str] = ..., settings: _Optional[_Iterable[_Union[EffectiveSetting, _Mapping]]] = ..., stall: _Optional[str] = ..., arriving: _Optional[int] = ..., messages: _Optional[int] = ..., message_bytes: _Optional[int] = ..., waiting_for_key: _Optional[int] = ..., blocked_key_seconds: _Optional[float] = ..., remembered_ids: _Optional[int] = ..., deduplication_problem: _Optional[str] = ..., paused: _Optional[bool] = ..., oldest_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., full: _Optional[str] = ..., failed: _Optional[int] = ..., failed_bytes: _Optional[int] = ..., rules: _Optional[_Union[QueueRules, str]] = ...) -> None: ...

class EffectiveSetting(_message.Message):
    __slots__ = ("name", "value", "source")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: str
    source: str
    def __init__(self, name: _Optional[str] = ..., value: _Optional[str] = ..., source: _Optional[str] = ...) -> None: ...

class QueueCounters(_message.Message):
    __slots__ = ("published", "delivered", "redelivered", "acked", "requeued", "rejected", "expired", "dropped", "refused", "delivery_limited", "duplicates", "dead_lettered", "purged", "dead_letters_dropped", "timed_out", "lost", "index_damage", "dead_letters_set_aside", "auto_acked", "polled", "failed_dropped")
    PUBLISHED_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    REDELIVERED_FIELD_NUMBER: _ClassVar[int]
    ACKED_FIELD_NUMBER: _ClassVar[int]
    REQUEUED_FIELD_NUMBER: _ClassVar[int]
    REJECTED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_LIMITED_FIELD_NUMBER: _ClassVar[int]
    DUPLICATES_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERED_FIELD_NUMBER: _ClassVar[int]
    PURGED_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_DROPPED_FIELD_NUMBER: _ClassVar[int]
    TIMED_OUT_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    INDEX_DAMAGE_FIELD_NUMBER: _ClassVar[int]
    DEAD_LETTERS_SET_ASIDE_FIELD_NUMBER: _ClassVar[int]
    AUTO_ACKED_FIELD_NUMBER: _ClassVar[int]
    POLLED_FIELD_NUMBER: _ClassVar[int]
    FAILED_DROPPED_FIELD_NUMBER: _ClassVar[int]
    published: int
    delivered: int
    redelivered: int
    acked: int
    requeued: int
    rejected: int
    expired: int
    dropped: int
    refused: int
    delivery_limited: int
    duplicates: int
    dead_lettered: int
    purged: int
    dead_letters_dropped: int
    timed_out: int
    lost: int
    index_damage: int
    dead_letters_set_aside: int
    auto_acked: int
    polled: int
    failed_dropped: int
    def __init__(self, published: _Optional[int] = ..., delivered: _Optional[int] = ..., redelivered: _Optional[int] = ..., acked: _Optional[int] = ..., requeued: _Optional[int] = ..., rejected: _Optional[int] = ..., expired: _Optional[int] = ..., dropped: _Optional[int] = ..., refused: _Optional[int] = ..., delivery_limited: _Optional[int] = ..., duplicates: _Optional[int] = ..., dead_lettered: _Optional[int] = ..., purged: _Optional[int] = ..., dead_letters_dropped: _Optional[int] = ..., timed_out: _Optional[int] = ..., lost: _Optional[int] = ..., index_damage: _Optional[int] = ..., dead_letters_set_aside: _Optional[int] = ..., auto_acked: _Optional[int] = ..., polled: _Optional[int] = ..., failed_dropped: _Optional[int] = ...) -> None: ...

class QueueInsides(_message.Message):
    __slots__ = ("priority", "q1", "q2", "delta", "q3", "q4", "next_seq", "target_ram_count", "ram_count", "ram_bytes", "ingress_rate", "egress_rate", "ack_ingress_rate", "ack_egress_rate")
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    Q1_FIELD_NUMBER: _ClassVar[int]
    Q2_FIELD_NUMBER: _ClassVar[int]
    DELTA_FIELD_NUMBER: _ClassVar[int]
    Q3_FIELD_NUMBER: _ClassVar[int]
    Q4_FIELD_NUMBER: _ClassVar[int]
    NEXT_SEQ_FIELD_NUMBER: _ClassVar[int]
    TARGET_RAM_COUNT_FIELD_NUMBER: _ClassVar[int]
    RAM_COUNT_FIELD_NUMBER: _ClassVar[int]
    RAM_BYTES_FIELD_NUMBER: _ClassVar[int]
    INGRESS_RATE_FIELD_NUMBER: _ClassVar[int]
    EGRESS_RATE_FIELD_NUMBER: _ClassVar[int]
    ACK_INGRESS_RATE_FIELD_NUMBER: _ClassVar[int]
    ACK_EGRESS_RATE_FIELD_NUMBER: _ClassVar[int]
    priority: int
    q1: int
    q2: int
    delta: int
    q3: int
    q4: int
    next_seq: int
    target_ram_count: int
    ram_count: int
    ram_bytes: int
    ingress_rate: float
    egress_rate: float
    ack_ingress_rate: float
    ack_egress_rate: float
    def __init__(self, priority: _Optional[int] = ..., q1: _Optional[int] = ..., q2: _Optional[int] = ..., delta: _Optional[int] = ..., q3: _Optional[int] = ..., q4: _Optional[int] = ..., next_seq: _Optional[int] = ..., target_ram_count: _Optional[int] = ..., ram_count: _Optional[int] = ..., ram_bytes: _Optional[int] = ..., ingress_rate: _Optional[float] = ..., egress_rate: _Optional[float] = ..., ack_ingress_rate: _Optional[float] = ..., ack_egress_rate: _Optional[float] = ...) -> None: ...

class ConsumerStatus(_message.Message):
    __slots__ = ("name", "peer", "unacked", "prefetch", "credit", "active", "exclusive", "priority", "no_ack", "lacks_credit", "connection", "acked", "failed", "oldest", "seconds_per_message")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PEER_FIELD_NUMBER: _ClassVar[int]
    UNACKED_FIELD_NUMBER: _ClassVar[int]
    PREFETCH_FIELD_NUMBER: _ClassVar[int]
    CREDIT_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_FIELD_NUMBER: _ClassVar[int]
    EXCLUSIVE_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    NO_ACK_FIELD_NUMBER: _ClassVar[int]
    LACKS_CREDIT_FIELD_NUMBER: _ClassVar[int]
    CONNECTION_FIELD_NUMBER: _ClassVar[int]
    ACKED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIELD_NUMBER: _ClassVar[int]
    SECONDS_PER_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    name: str
    peer: str
    unacked: int
    prefetch: int
    credit: int
    active: bool
    exclusive: bool
    priority: int
    no_ack: bool
    lacks_credit: bool
    connection: str
    acked: int
    failed: int
    oldest: HeldDelivery
    seconds_per_message: float
    def __init__(self, name: _Optional[str] = ..., peer: _Optional[str] = ..., unacked: _Optional[int] = ..., prefetch: _Optional[int] = ..., credit: _Optional[int] = ..., active: _Optional[bool] = ..., exclusive: _Optional[bool] = ..., priority: _Optional[int] = ..., no_ack: _Optional[bool] = ..., lacks_credit: _Optional[bool] = ..., connection: _Optional[str] = ..., acked: _Optional[int] = ..., failed: _Optional[int] = ..., oldest: _Optional[_Union[HeldDelivery, _Mapping]] = ..., seconds_per_message: _Optional[float] = ...) -> None: ...

class HeldDelivery(_message.Message):
    __slots__ = ("position", "message_id", "seconds")
    POSITION_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_ID_FIELD_NUMBER: _ClassVar[int]
    SECONDS_FIELD_NUMBER: _ClassVar[int]
    position: int
    message_id: str
    seconds: float
    def __init__(self, position: _Optional[int] = ..., message_id: _Optional[str] = ..., seconds: _Optional[float] = ...) -> None: ...

class GetStoreRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetStoreResponse(_message.Message):
    __slots__ = ("alarms", "messages", "live_bytes", "garbage_bytes", "disk_free", "memory_bytes", "members", "index_bytes", "resident_bytes", "resident_limit", "usage", "losses", "comparisons")
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    LIVE_BYTES_FIELD_NUMBER: _ClassVar[int]
    GARBAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DISK_FREE_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    INDEX_BYTES_FIELD_NUMBER: _ClassVar[int]
    RESIDENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    RESIDENT_LIMIT_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    LOSSES_FIELD_NUMBER: _ClassVar[int]
    COMPARISONS_FIELD_NUMBER: _ClassVar[int]
    alarms: _containers.RepeatedCompositeFieldContainer[Alarm]
    messages: int
    live_bytes: int
    garbage_bytes: int
    disk_free: int
    memory_bytes: int
    members: _containers.RepeatedScalarFieldContainer[str]
    index_bytes: int
    resident_bytes: int
    resident_limit: int
    usage: _containers.RepeatedCompositeFieldContainer[Usage]
    losses: _containers.RepeatedScalarFieldContainer[str]
    comparisons: _containers.RepeatedCompositeFieldContainer[MirrorComparison]
    def __init__(self, alarms: _Optional[_Iterable[_Union[Alarm, _Mapping]]] = ..., messages: _Optional[int] = ..., live_bytes: _Optional[int] = ..., garbage_bytes: _Optional[int] = ..., disk_free: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., members: _Optional[_Iterable[str]] = ..., index_bytes: _Optional[int] = ..., resident_bytes: _Optional[int] = ..., resident_limit: _Optional[int] = ..., usage: _Optional[_Iterable[_Union[Usage, _Mapping]]] = ..., losses: _Optional[_Iterable[str]] = ..., comparisons: _Optional[_Iterable[_Union[MirrorComparison, _Mapping]]] = ...) -> None: ...

class MirrorComparison(_message.Message):
    __slots__ = ("mirror", "time", "difference", "repairs")
    MIRROR_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    DIFFERENCE_FIELD_NUMBER: _ClassVar[int]
    REPAIRS_FIELD_NUMBER: _ClassVar[int]
    mirror: str
    time: _timestamp_pb2.Timestamp
    difference: str
    repairs: int
    def __init__(self, mirror: _Optional[str] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., difference: _Optional[str] = ..., repairs: _Optional[int] = ...) -> None: ...

class Usage(_message.Message):
    __slots__ = ("virtual_host", "user", "resource", "used", "limit", "configured")
    VIRTUAL_HOST_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    RESOURCE_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CONFIGURED_FIELD_NUMBER: _ClassVar[int]
    virtual_host: str
    user: str
    resource: str
    used: int
    limit: int
    configured: bool
    def __init__(self, virtual_host: _Optional[str] = ..., user: _Optional[str] = ..., resource: _Optional[str] = ..., used: _Optional[int] = ..., limit: _Optional[int] = ..., configured: _Optional[bool] = ...) -> None: ...

class Alarm(_message.Message):
    __slots__ = ("kind", "message", "since", "age")
    KIND_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    kind: str
    message: str
    since: _timestamp_pb2.Timestamp
    age: _duration_pb2.Duration
    def __init__(self, kind: _Optional[str] = ..., message: _Optional[str] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class QueueDeclaration(_message.Message):
    __slots__ = ("name", "durable", "auto_delete", "exclusive", "arguments", "max_attempts", "rules")
    NAME_FIELD_NUMBER: _ClassVar[int]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    AUTO_DELETE_FIELD_NUMBER: _ClassVar[int]
    EXCLUSIVE_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    RULES_FIELD_NUMBER: _ClassVar[int]
    name: str
    durable: bool
    auto_delete: bool
    exclusive: bool
    arguments: str
    max_attempts: int
    rules: QueueRules
    def __init__(self, name: _Optional[str] = ..., durable: _Optional[bool] = ..., auto_delete: _Optional[bool] = ..., exclusive: _Optional[bool] = ..., arguments: _Optional[str] = ..., max_attempts: _Optional[int] = ..., rules: _Optional[_Union[QueueRules, str]] = ...) -> None: ...

class DeclareQueueRequest(_message.Message):
    __slots__ = ("queue",)
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    queue: QueueDeclaration
    def __init__(self, queue: _Optional[_Union[QueueDeclaration, _Mapping]] = ...) -> None: ...

class DeclareQueueResponse(_message.Message):
    __slots__ = ("status", "notice")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    NOTICE_FIELD_NUMBER: _ClassVar[int]
    status: QueueStatus
    notice: str
    def __init__(self, status: _Optional[_Union[QueueStatus, _Mapping]] = ..., notice: _Optional[str] = ...) -> None: ...

class DeleteQueueRequest(_message.Message):
    __slots__ = ("queue", "if_unused", "if_empty", "must_exist")
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    IF_UNUSED_FIELD_NUMBER: _ClassVar[int]
    IF_EMPTY_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    queue: str
    if_unused: bool
    if_empty: bool
    must_exist: bool
    def __init__(self, queue: _Optional[str] = ..., if_unused: _Optional[bool] = ..., if_empty: _Optional[bool] = ..., must_exist: _Optional[bool] = ...) -> None: ...

class DeleteQueueResponse(_message.Message):
    __slots__ = ("messages",)
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    messages: int
    def __init__(self, messages: _Optional[int] = ...) -> None: ...

class Exchange(_message.Message):
    __slots__ = ("name", "type", "durable", "auto_delete", "internal", "arguments", "configured", "settings")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    AUTO_DELETE_FIELD_NUMBER: _ClassVar[int]
    INTERNAL_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    CONFIGURED_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    name: str
    type: str
    durable: bool
    auto_delete: bool
    internal: bool
    arguments: str
    configured: bool
    settings: _containers.RepeatedCompositeFieldContainer[EffectiveSetting]
    def __init__(self, name: _Optional[str] = ..., type: _Optional[str] = ..., durable: _Optional[bool] = ..., auto_delete: _Optional[bool] = ..., internal: _Optional[bool] = ..., arguments: _Optional[str] = ..., configured: _Optional[bool] = ..., settings: _Optional[_Iterable[_Union[EffectiveSetting, _Mapping]]] = ...) -> None: ...

class DeclareExchangeRequest(_message.Message):
    __slots__ = ("exchange",)
    EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    exchange: Exchange
    def __init__(self, exchange: _Optional[_Union[Exchange, _Mapping]] = ...) -> None: ...

class DeclareExchangeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DeleteExchangeRequest(_message.Message):
    __slots__ = ("exchange", "if_unused", "must_exist")
    EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    IF_UNUSED_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    exchange: str
    if_unused: bool
    must_exist: bool
    def __init__(self, exchange: _Optional[str] = ..., if_unused: _Optional[bool] = ..., must_exist: _Optional[bool] = ...) -> None: ...

class DeleteExchangeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Binding(_message.Message):
    __slots__ = ("exchange", "destination", "to_exchange", "routing_key", "arguments", "configured", "suspended")
    EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    DESTINATION_FIELD_NUMBER: _ClassVar[int]
    TO_EXCHANGE_FIELD_NUMBER: _ClassVar[int]
    ROUTING_KEY_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    CONFIGURED_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    exchange: str
    destination: str
    to_exchange: bool
    routing_key: str
    arguments: str
    configured: bool
    suspended: bool
    def __init__(self, exchange: _Optional[str] = ..., destination: _Optional[str] = ..., to_exchange: _Optional[bool] = ..., routing_key: _Optional[str] = ..., arguments: _Optional[str] = ..., configured: _Optional[bool] = ..., suspended: _Optional[bool] = ...) -> None: ...

class BindRequest(_message.Message):
    __slots__ = ("binding",)
    BINDING_FIELD_NUMBER: _ClassVar[int]
    binding: Binding
    def __init__(self, binding: _Optional[_Union[Binding, _Mapping]] = ...) -> None: ...

class BindResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class UnbindRequest(_message.Message):
    __slots__ = ("binding", "must_exist")
    BINDING_FIELD_NUMBER: _ClassVar[int]
    MUST_EXIST_FIELD_NUMBER: _ClassVar[int]
    binding: Binding
    must_exist: bool
    def __init__(self, binding: _Optional[_Union[Binding, _Mapping]] = ..., must_exist: _Optional[bool] = ...) -> None: ...

class UnbindResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListExchangesRequest(_message.Message):
    __slots__ = ("offset", "page_size", "page_token")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    offset: int
    page_size: int
    page_token: str
    def __init__(self, offset: _Optional[int] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListExchangesResponse(_message.Message):
    __slots__ = ("exchanges", "next_offset", "next_page_token")
    EXCHANGES_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    exchanges: _containers.RepeatedCompositeFieldContainer[Exchange]
    next_offset: int
    next_page_token: str
    def __init__(self, exchanges: _Optional[_Iterable[_Union[Exchange, _Mapping]]] = ..., next_offset: _Optional[int] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListBindingsRequest(_message.Message):
    __slots__ = ("offset", "queue", "page_size", "page_token")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    QUEUE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    offset: int
    queue: str
    page_size: int
    page_token: str
    def __init__(self, offset: _Optional[int] = ..., queue: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListBindingsResponse(_message.Message):
    __slots__ = ("bindings", "next_offset", "next_page_token")
    BINDINGS_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    bindings: _containers.RepeatedCompositeFieldContainer[Binding]
    next_offset: int
    next_page_token: str
    def __init__(self, bindings: _Optional[_Iterable[_Union[Binding, _Mapping]]] = ..., next_offset: _Optional[int] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListConnectionsRequest(_message.Message):
    __slots__ = ("offset", "page_size", "page_token")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    offset: int
    page_size: int
    page_token: str
    def __init__(self, offset: _Optional[int] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListConnectionsResponse(_message.Message):
    __slots__ = ("connections", "next_offset", "next_page_token")
    CONNECTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    connections: _containers.RepeatedCompositeFieldContainer[ConnectionStatus]
    next_offset: int
    next_page_token: str
    def __init__(self, connections: _Optional[_Iterable[_Union[ConnectionStatus, _Mapping]]] = ..., next_offset: _Optional[int] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ConnectionStatus(_message.Message):
    __slots__ = ("protocol", "peer", "user", "virtual_host", "name", "client", "tls", "since", "channels", "consumers", "unacked", "published", "delivered", "blocked", "device", "id", "second_password", "platform")
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    PEER_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    VIRTUAL_HOST_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    TLS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    CHANNELS_FIELD_NUMBER: _ClassVar[int]
    CONSUMERS_FIELD_NUMBER: _ClassVar[int]
    UNACKED_FIELD_NUMBER: _ClassVar[int]
    PUBLISHED_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    BLOCKED_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    SECOND_PASSWORD_FIELD_NUMBER: _ClassVar[int]
    PLATFORM_FIELD_NUMBER: _ClassVar[int]
    protocol: str
    peer: str
    user: str
    virtual_host: str
    name: str
    client: str
    tls: bool
    since: _timestamp_pb2.Timestamp
    channels: int
    consumers: int
    unacked: int
    published: int
    delivered: int
    blocked: str
    device: str
    id: str
    second_password: bool
    platform: str
    def __init__(self, protocol: _Optional[str] = ..., peer: _Optional[str] = ..., user: _Optional[str] = ..., virtual_host: _Optional[str] = ..., name: _Optional[str] = ..., client: _Optional[str] = ..., tls: _Optional[bool] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., channels: _Optional[int] = ..., consumers: _Optional[int] = ..., unacked: _Optional[int] = ..., published: _Optional[int] = ..., delivered: _Optional[int] = ..., blocked: _Optional[str] = ..., device: _Optional[str] = ..., id: _Optional[str] = ..., second_password: _Optional[bool] = ..., platform: _Optional[str] = ...) -> None: ...

class CloseConnectionsRequest(_message.Message):
    __slots__ = ("connection", "user", "reason")
    CONNECTION_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    connection: str
    user: str
    reason: str
    def __init__(self, connection: _Optional[str] = ..., user: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class CloseConnectionsResponse(_message.Message):
    __slots__ = ("closed",)
    CLOSED_FIELD_NUMBER: _ClassVar[int]
    closed: int
    def __init__(self, closed: _Optional[int] = ...) -> None: ...

class ListClientEventsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListClientEventsResponse(_message.Message):
    __slots__ = ("events",)
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[ClientEvent]
    def __init__(self, events: _Optional[_Iterable[_Union[ClientEvent, _Mapping]]] = ...) -> None: ...

class ClientEvent(_message.Message):
    __slots__ = ("time", "count", "listener", "peer", "user", "client_id", "reason", "message")
    TIME_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    LISTENER_FIELD_NUMBER: _ClassVar[int]
    PEER_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    count: int
    listener: str
    peer: str
    user: str
    client_id: str
    reason: str
    message: str
    def __init__(self, time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., count: _Optional[int] = ..., listener: _Optional[str] = ..., peer: _Optional[str] = ..., user: _Optional[str] = ..., client_id: _Optional[str] = ..., reason: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class ListSessionsRequest(_message.Message):
    __slots__ = ("offset", "client_id", "page_size", "page_token")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    offset: int
    client_id: str
    page_size: int
    page_token: str
    def __init__(self, offset: _Optional[int] = ..., client_id: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListSessionsResponse(_message.Message):
    __slots__ = ("sessions", "next_offset", "next_page_token")
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    sessions: _containers.RepeatedCompositeFieldContainer[SessionStatus]
    next_offset: int
    next_page_token: str
    def __init__(self, sessions: _Optional[_Iterable[_Union[SessionStatus, _Mapping]]] = ..., next_offset: _Optional[int] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class SessionStatus(_message.Message):
    __slots__ = ("virtual_host", "user", "device", "client_id", "connected", "persistent", "expires", "subscriptions", "filters", "pending", "pending_bytes", "in_flight", "dropped")
    VIRTUAL_HOST_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    CONNECTED_FIELD_NUMBER: _ClassVar[int]
    PERSISTENT_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    FILTERS_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    PENDING_BYTES_FIELD_NUMBER: _ClassVar[int]
    IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    virtual_host: str
    user: str
    device: str
    client_id: str
    connected: bool
    persistent: bool
    expires: _timestamp_pb2.Timestamp
    subscriptions: int
    filters: _containers.RepeatedScalarFieldContainer[str]
    pending: int
    pending_bytes: int
    in_flight: int
    dropped: int
    def __init__(self, virtual_host: _Optional[str] = ..., user: _Optional[str] = ..., device: _Optional[str] = ..., client_id: _Optional[str] = ..., connected: _Optional[bool] = ..., persistent: _Optional[bool] = ..., expires: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., subscriptions: _Optional[int] = ..., filters: _Optional[_Iterable[str]] = ..., pending: _Optional[int] = ..., pending_bytes: _Optional[int] = ..., in_flight: _Optional[int] = ..., dropped: _Optional[int] = ...) -> None: ...

class DeleteSessionRequest(_message.Message):
    __slots__ = ("client_id", "user", "offline")
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    OFFLINE_FIELD_NUMBER: _ClassVar[int]
    client_id: str
    user: str
    offline: OfflineSessions
    def __init__(self, client_id: _Optional[str] = ..., user: _Optional[str] = ..., offline: _Optional[_Union[OfflineSessions, _Mapping]] = ...) -> None: ...

class OfflineSessions(_message.Message):
    __slots__ = ("client_id_pattern", "offline_for", "dry_run")
    CLIENT_ID_PATTERN_FIELD_NUMBER: _ClassVar[int]
    OFFLINE_FOR_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    client_id_pattern: str
    offline_for: _duration_pb2.Duration
    dry_run: bool
    def __init__(self, client_id_pattern: _Optional[str] = ..., offline_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class DeleteSessionResponse(_message.Message):
    __slots__ = ("sessions", "messages")
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    sessions: int
    messages: int
    def __init__(self, sessions: _Optional[int] = ..., messages: _Optional[int] = ...) -> None: ...

class ListRetainedRequest(_message.Message):
    __slots__ = ("offset", "filter", "page_size", "page_token")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    offset: int
    filter: str
    page_size: int
    page_token: str
    def __init__(self, offset: _Optional[int] = ..., filter: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListRetainedResponse(_message.Message):
    __slots__ = ("messages", "next_offset", "next_page_token")
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[RetainedMessage]
    next_offset: int
    next_page_token: str
    def __init__(self, messages: _Optional[_Iterable[_Union[RetainedMessage, _Mapping]]] = ..., next_offset: _Optional[int] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class DeleteRetainedRequest(_message.Message):
    __slots__ = ("filter", "virtual_host")
    FILTER_FIELD_NUMBER: _ClassVar[int]
    VIRTUAL_HOST_FIELD_NUMBER: _ClassVar[int]
    filter: str
    virtual_host: str
    def __init__(self, filter: _Optional[str] = ..., virtual_host: _Optional[str] = ...) -> None: ...

class DeleteRetainedResponse(_message.Message):
    __slots__ = ("deleted",)
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    def __init__(self, deleted: _Optional[int] = ...) -> None: ...

class LoadMqttStateRequest(_message.Message):
    __slots__ = ("virtual_host", "sessions", "messages")
    VIRTUAL_HOST_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    virtual_host: str
    sessions: _containers.RepeatedCompositeFieldContainer[LoadedSession]
    messages: _containers.RepeatedCompositeFieldContainer[LoadedMessage]
    def __init__(self, virtual_host: _Optional[str] = ..., sessions: _Optional[_Iterable[_Union[LoadedSession, _Mapping]]] = ..., messages: _Optional[_Iterable[_Union[LoadedMessage, _Mapping]]] = ...) -> None: ...

class LoadedSession(_message.Message):
    __slots__ = ("client_id", "user", "expiry_seconds", "ends_ms", "subscriptions", "uncompleted")
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    EXPIRY_SECONDS_FIELD_NUMBER: _ClassVar[int]
    ENDS_MS_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    UNCOMPLETED_FIELD_NUMBER: _ClassVar[int]
    client_id: str
    user: str
    expiry_seconds: int
    ends_ms: int
    subscriptions: _containers.RepeatedCompositeFieldContainer[LoadedSubscription]
    uncompleted: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, client_id: _Optional[str] = ..., user: _Optional[str] = ..., expiry_seconds: _Optional[int] = ..., ends_ms: _Optional[int] = ..., subscriptions: _Optional[_Iterable[_Union[LoadedSubscription, _Mapping]]] = ..., uncompleted: _Optional[_Iterable[int]] = ...) -> None: ...

class LoadedSubscription(_message.Message):
    __slots__ = ("filter", "qos", "no_local", "retain_as_published", "identifier")
    FILTER_FIELD_NUMBER: _ClassVar[int]
    QOS_FIELD_NUMBER: _ClassVar[int]
    NO_LOCAL_FIELD_NUMBER: _ClassVar[int]
    RETAIN_AS_PUBLISHED_FIELD_NUMBER: _ClassVar[int]
    IDENTIFIER_FIELD_NUMBER: _ClassVar[int]
    filter: str
    qos: int
    no_local: bool
    retain_as_published: bool
    identifier: int
    def __init__(self, filter: _Optional[str] = ..., qos: _Optional[int] = ..., no_local: _Optional[bool] = ..., retain_as_published: _Optional[bool] = ..., identifier: _Optional[int] = ...) -> None: ...

class LoadedMessage(_message.Message):
    __slots__ = ("id", "topic", "payload", "qos", "retain", "properties", "expires_ms", "client_id", "user", "recipients", "packet_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    QOS_FIELD_NUMBER: _ClassVar[int]
    RETAIN_FIELD_NUMBER: _ClassVar[int]
    PROPERTIES_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_MS_FIELD_NUMBER: _ClassVar[int]
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    USER_FIELD_NUMBER: _ClassVar[int]
    RECIPIENTS_FIELD_NUMBER: _ClassVar[int]
    PACKET_ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    topic: str
    payload: bytes
    qos: int
    retain: bool
    properties: bytes
    expires_ms: int
    client_id: str
    user: str
    recipients: _containers.RepeatedCompositeFieldContainer[MqttRecipient]
    packet_id: int
    def __init__(self, id: _Optional[int] = ..., topic: _Optional[str] = ..., payload: _Optional[bytes] = ..., qos: _Optional[int] = ..., retain: _Optional[bool] = ..., properties: _Optional[bytes] = ..., expires_ms: _Optional[int] = ..., client_id: _Optional[str] = ..., user: _Optional[str] = ..., recipients: _Optional[_Iterable[_Union[MqttRecipient, _Mapping]]] = ..., packet_id: _Optional[int] = ...) -> None: ...

class LoadMqttStateResponse(_message.Message):
    __slots__ = ("outcomes", "reasons", "totals")
    class ReasonsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: int
        value: str
        def __init__(self, key: _Optional[int] = ..., value: _Optional[str] = ...) -> None: ...
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    TOTALS_FIELD_NUMBER: _ClassVar[int]
    outcomes: _containers.RepeatedScalarFieldContainer[LoadOutcome]
    reasons: _containers.ScalarMap[int, str]
    totals: MqttTotals
    def __init__(self, outcomes: _Optional[_Iterable[_Union[LoadOutcome, str]]] = ..., reasons: _Optional[_Mapping[int, str]] = ..., totals: _Optional[_Union[MqttTotals, _Mapping]] = ...) -> None: ...

class MqttTotals(_message.Message):
    __slots__ = ("retained", "sessions", "subscriptions", "queued", "dropped")
    RETAINED_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    retained: int
    sessions: int
    subscriptions: int
    queued: int
    dropped: int
    def __init__(self, retained: _Optional[int] = ..., sessions: _Optional[int] = ..., subscriptions: _Optional[int] = ..., queued: _Optional[int] = ..., dropped: _Optional[int] = ...) -> None: ...

class RetainedMessage(_message.Message):
    __slots__ = ("virtual_host", "topic", "qos", "size", "time", "expires")
    VIRTUAL_HOST_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    QOS_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_FIELD_NUMBER: _ClassVar[int]
    virtual_host: str
    topic: str
    qos: int
    size: int
    time: _timestamp_pb2.Timestamp
    expires: _timestamp_pb2.Timestamp
    def __init__(self, virtual_host: _Optional[str] = ..., topic: _Optional[str] = ..., qos: _Optional[int] = ..., size: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expires: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...
