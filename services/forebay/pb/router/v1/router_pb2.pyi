import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Flag(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FLAG_UNSPECIFIED: _ClassVar[Flag]
    FLAG_OUT_OF_ORDER_OK: _ClassVar[Flag]
    FLAG_DROP_OK: _ClassVar[Flag]
    FLAG_NOTIFY_DROP: _ClassVar[Flag]
    FLAG_URGENT: _ClassVar[Flag]
    FLAG_MULTICAST: _ClassVar[Flag]
    FLAG_REQUEST: _ClassVar[Flag]
    FLAG_REPLY: _ClassVar[Flag]
    FLAG_RETRANSMITTED: _ClassVar[Flag]
    FLAG_CONFIRM: _ClassVar[Flag]
    FLAG_PROMPT_RECEIPT: _ClassVar[Flag]
    FLAG_MAY_DECLINE: _ClassVar[Flag]

class Distribution(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DISTRIBUTION_UNSPECIFIED: _ClassVar[Distribution]
    DISTRIBUTION_ONE_MEMBER: _ClassVar[Distribution]
    DISTRIBUTION_ALL_MEMBERS: _ClassVar[Distribution]

class SignalKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SIGNAL_KIND_UNSPECIFIED: _ClassVar[SignalKind]
    SIGNAL_KIND_XOFF: _ClassVar[SignalKind]
    SIGNAL_KIND_NTF_XON: _ClassVar[SignalKind]
    SIGNAL_KIND_XON: _ClassVar[SignalKind]
    SIGNAL_KIND_PROBE: _ClassVar[SignalKind]
    SIGNAL_KIND_WORKING: _ClassVar[SignalKind]

class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTCOME_UNSPECIFIED: _ClassVar[Outcome]
    OUTCOME_RECEIVED: _ClassVar[Outcome]
    OUTCOME_GAP: _ClassVar[Outcome]
    OUTCOME_NO_RECIPIENT: _ClassVar[Outcome]
    OUTCOME_NO_NETWORK: _ClassVar[Outcome]
    OUTCOME_SHUTDOWN: _ClassVar[Outcome]
    OUTCOME_TTL: _ClassVar[Outcome]
    OUTCOME_HANDLED: _ClassVar[Outcome]
    OUTCOME_MEMBER: _ClassVar[Outcome]

class RegistrationState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REGISTRATION_STATE_UNSPECIFIED: _ClassVar[RegistrationState]
    REGISTRATION_STATE_REGISTERED: _ClassVar[RegistrationState]
    REGISTRATION_STATE_TAKEN: _ClassVar[RegistrationState]
    REGISTRATION_STATE_INVALID: _ClassVar[RegistrationState]
    REGISTRATION_STATE_DENIED: _ClassVar[RegistrationState]
    REGISTRATION_STATE_FULL: _ClassVar[RegistrationState]

class Severity(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SEVERITY_UNSPECIFIED: _ClassVar[Severity]
    SEVERITY_NOTICE: _ClassVar[Severity]
    SEVERITY_WARNING: _ClassVar[Severity]
    SEVERITY_ERROR: _ClassVar[Severity]
FLAG_UNSPECIFIED: Flag
FLAG_OUT_OF_ORDER_OK: Flag
FLAG_DROP_OK: Flag
FLAG_NOTIFY_DROP: Flag
FLAG_URGENT: Flag
FLAG_MULTICAST: Flag
FLAG_REQUEST: Flag
FLAG_REPLY: Flag
FLAG_RETRANSMITTED: Flag
FLAG_CONFIRM: Flag
FLAG_PROMPT_RECEIPT: Flag
FLAG_MAY_DECLINE: Flag
DISTRIBUTION_UNSPECIFIED: Distribution
DISTRIBUTION_ONE_MEMBER: Distribution
DISTRIBUTION_ALL_MEMBERS: Distribution
SIGNAL_KIND_UNSPECIFIED: SignalKind
SIGNAL_KIND_XOFF: SignalKind
SIGNAL_KIND_NTF_XON: SignalKind
SIGNAL_KIND_XON: SignalKind
SIGNAL_KIND_PROBE: SignalKind
SIGNAL_KIND_WORKING: SignalKind
OUTCOME_UNSPECIFIED: Outcome
OUTCOME_RECEIVED: Outcome
OUTCOME_GAP: Outcome
OUTCOME_NO_RECIPIENT: Outcome
OUTCOME_NO_NETWORK: Outcome
OUTCOME_SHUTDOWN: Outcome
OUTCOME_TTL: Outcome
OUTCOME_HANDLED: Outcome
OUTCOME_MEMBER: Outcome
REGISTRATION_STATE_UNSPECIFIED: RegistrationState
REGISTRATION_STATE_REGISTERED: RegistrationState
REGISTRATION_STATE_TAKEN: RegistrationState
REGISTRATION_STATE_INVALID: RegistrationState
REGISTRATION_STATE_DENIED: RegistrationState
REGISTRATION_STATE_FULL: RegistrationState
SEVERITY_UNSPECIFIED: Severity
SEVERITY_NOTICE: Severity
SEVERITY_WARNING: Severity
SEVERITY_ERROR: Severity

class Value(_message.Message):
    __slots__ = ("integer", "real", "text", "octets", "truth")
    INTEGER_FIELD_NUMBER: _ClassVar[int]
    REAL_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    OCTETS_FIELD_NUMBER: _ClassVar[int]
    TRUTH_FIELD_NUMBER: _ClassVar[int]
    integer: int
    real: float
    text: str
    octets: bytes
    truth: bool
    def __init__(self, integer: _Optional[int] = ..., real: _Optional[float] = ..., text: _Optional[str] = ..., octets: _Optional[bytes] = ..., truth: _Optional[bool] = ...) -> None: ...

class Message(_message.Message):
    __slots__ = ("name", "body", "fields", "correlation")
    class FieldsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: Value
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[Value, _Mapping]] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    FIELDS_FIELD_NUMBER: _ClassVar[int]
    CORRELATION_FIELD_NUMBER: _ClassVar[int]
    name: str
    body: bytes
    fields: _containers.MessageMap[str, Value]
    correlation: int
    def __init__(self, name: _Optional[str] = ..., body: _Optional[bytes] = ..., fields: _Optional[_Mapping[str, Value]] = ..., correlation: _Optional[int] = ...) -> None: ...

class Messages(_message.Message):
    __slots__ = ("messages",)
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[Message]
    def __init__(self, messages: _Optional[_Iterable[_Union[Message, _Mapping]]] = ...) -> None: ...

class SendRequest(_message.Message):
    __slots__ = ("recipient", "messages", "distribution", "wait_until_handled", "sender", "ttl", "urgent")
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    DISTRIBUTION_FIELD_NUMBER: _ClassVar[int]
    WAIT_UNTIL_HANDLED_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    URGENT_FIELD_NUMBER: _ClassVar[int]
    recipient: str
    messages: _containers.RepeatedCompositeFieldContainer[Message]
    distribution: Distribution
    wait_until_handled: bool
    sender: str
    ttl: int
    urgent: bool
    def __init__(self, recipient: _Optional[str] = ..., messages: _Optional[_Iterable[_Union[Message, _Mapping]]] = ..., distribution: _Optional[_Union[Distribution, str]] = ..., wait_until_handled: _Optional[bool] = ..., sender: _Optional[str] = ..., ttl: _Optional[int] = ..., urgent: _Optional[bool] = ...) -> None: ...

class SendResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RequestRequest(_message.Message):
    __slots__ = ("recipient", "message", "distribution", "sender", "ttl")
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    DISTRIBUTION_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    recipient: str
    message: Message
    distribution: Distribution
    sender: str
    ttl: int
    def __init__(self, recipient: _Optional[str] = ..., message: _Optional[_Union[Message, _Mapping]] = ..., distribution: _Optional[_Union[Distribution, str]] = ..., sender: _Optional[str] = ..., ttl: _Optional[int] = ...) -> None: ...

class RequestResponse(_message.Message):
    __slots__ = ("message", "sender")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    message: Message
    sender: str
    def __init__(self, message: _Optional[_Union[Message, _Mapping]] = ..., sender: _Optional[str] = ...) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ("start", "acks", "drain")
    START_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    start: Subscription
    acks: _containers.RepeatedCompositeFieldContainer[Ack]
    drain: bool
    def __init__(self, start: _Optional[_Union[Subscription, _Mapping]] = ..., acks: _Optional[_Iterable[_Union[Ack, _Mapping]]] = ..., drain: _Optional[bool] = ...) -> None: ...

class Subscription(_message.Message):
    __slots__ = ("name", "groups", "prefetch", "max_response_bytes", "announce_stop")
    NAME_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    PREFETCH_FIELD_NUMBER: _ClassVar[int]
    MAX_RESPONSE_BYTES_FIELD_NUMBER: _ClassVar[int]
    ANNOUNCE_STOP_FIELD_NUMBER: _ClassVar[int]
    name: str
    groups: _containers.RepeatedScalarFieldContainer[str]
    prefetch: int
    max_response_bytes: int
    announce_stop: bool
    def __init__(self, name: _Optional[str] = ..., groups: _Optional[_Iterable[str]] = ..., prefetch: _Optional[int] = ..., max_response_bytes: _Optional[int] = ..., announce_stop: _Optional[bool] = ...) -> None: ...

class Ack(_message.Message):
    __slots__ = ("id", "reply", "rejection")
    ID_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    REJECTION_FIELD_NUMBER: _ClassVar[int]
    id: int
    reply: Message
    rejection: str
    def __init__(self, id: _Optional[int] = ..., reply: _Optional[_Union[Message, _Mapping]] = ..., rejection: _Optional[str] = ...) -> None: ...

class SubscribeResponse(_message.Message):
    __slots__ = ("address", "deliveries", "stopping")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    STOPPING_FIELD_NUMBER: _ClassVar[int]
    address: str
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    stopping: bool
    def __init__(self, address: _Optional[str] = ..., deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ..., stopping: _Optional[bool] = ...) -> None: ...

class Delivery(_message.Message):
    __slots__ = ("id", "sender", "recipient", "message", "wants_reply", "redelivered")
    ID_FIELD_NUMBER: _ClassVar[int]
    SENDER_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    WANTS_REPLY_FIELD_NUMBER: _ClassVar[int]
    REDELIVERED_FIELD_NUMBER: _ClassVar[int]
    id: int
    sender: str
    recipient: str
    message: Message
    wants_reply: bool
    redelivered: bool
    def __init__(self, id: _Optional[int] = ..., sender: _Optional[str] = ..., recipient: _Optional[str] = ..., message: _Optional[_Union[Message, _Mapping]] = ..., wants_reply: _Optional[bool] = ..., redelivered: _Optional[bool] = ...) -> None: ...

class Parcel(_message.Message):
    __slots__ = ("sender", "recipient", "incarnation", "first", "count", "floor", "ttl", "flags", "messages", "group", "probe_name", "timeout_ms", "queued_ms", "held_for", "except_threads", "held_ticket", "settled", "member", "settled_from")
    SENDER_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    FLOOR_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    PROBE_NAME_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    QUEUED_MS_FIELD_NUMBER: _ClassVar[int]
    HELD_FOR_FIELD_NUMBER: _ClassVar[int]
    EXCEPT_THREADS_FIELD_NUMBER: _ClassVar[int]
    HELD_TICKET_FIELD_NUMBER: _ClassVar[int]
    SETTLED_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    SETTLED_FROM_FIELD_NUMBER: _ClassVar[int]
    sender: str
    recipient: str
    incarnation: int
    first: int
    count: int
    floor: int
    ttl: int
    flags: int
    messages: bytes
    group: str
    probe_name: str
    timeout_ms: int
    queued_ms: int
    held_for: str
    except_threads: _containers.RepeatedScalarFieldContainer[str]
    held_ticket: int
    settled: _containers.RepeatedScalarFieldContainer[int]
    member: int
    settled_from: int
    def __init__(self, sender: _Optional[str] = ..., recipient: _Optional[str] = ..., incarnation: _Optional[int] = ..., first: _Optional[int] = ..., count: _Optional[int] = ..., floor: _Optional[int] = ..., ttl: _Optional[int] = ..., flags: _Optional[int] = ..., messages: _Optional[bytes] = ..., group: _Optional[str] = ..., probe_name: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., queued_ms: _Optional[int] = ..., held_for: _Optional[str] = ..., except_threads: _Optional[_Iterable[str]] = ..., held_ticket: _Optional[int] = ..., settled: _Optional[_Iterable[int]] = ..., member: _Optional[int] = ..., settled_from: _Optional[int] = ...) -> None: ...

class WaitProbe(_message.Message):
    __slots__ = ("origin", "wait", "has_producer", "awaits_handler", "fill", "round", "awaiting_fill")
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    HAS_PRODUCER_FIELD_NUMBER: _ClassVar[int]
    AWAITS_HANDLER_FIELD_NUMBER: _ClassVar[int]
    FILL_FIELD_NUMBER: _ClassVar[int]
    ROUND_FIELD_NUMBER: _ClassVar[int]
    AWAITING_FILL_FIELD_NUMBER: _ClassVar[int]
    origin: str
    wait: int
    has_producer: bool
    awaits_handler: bool
    fill: float
    round: int
    awaiting_fill: float
    def __init__(self, origin: _Optional[str] = ..., wait: _Optional[int] = ..., has_producer: _Optional[bool] = ..., awaits_handler: _Optional[bool] = ..., fill: _Optional[float] = ..., round: _Optional[int] = ..., awaiting_fill: _Optional[float] = ...) -> None: ...

class Signal(_message.Message):
    __slots__ = ("sender", "recipient", "kind", "ttl", "probe", "stalled_seconds")
    SENDER_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    PROBE_FIELD_NUMBER: _ClassVar[int]
    STALLED_SECONDS_FIELD_NUMBER: _ClassVar[int]
    sender: str
    recipient: str
    kind: SignalKind
    ttl: int
    probe: WaitProbe
    stalled_seconds: float
    def __init__(self, sender: _Optional[str] = ..., recipient: _Optional[str] = ..., kind: _Optional[_Union[SignalKind, str]] = ..., ttl: _Optional[int] = ..., probe: _Optional[_Union[WaitProbe, _Mapping]] = ..., stalled_seconds: _Optional[float] = ...) -> None: ...

class Receipt(_message.Message):
    __slots__ = ("sender", "recipient", "incarnation", "first", "count", "outcome", "flags", "extra", "ttl", "notice", "load", "prefetch", "concurrent", "member", "part_of", "sequential", "handler_error", "conclusive")
    SENDER_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    EXTRA_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    NOTICE_FIELD_NUMBER: _ClassVar[int]
    LOAD_FIELD_NUMBER: _ClassVar[int]
    PREFETCH_FIELD_NUMBER: _ClassVar[int]
    CONCURRENT_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    PART_OF_FIELD_NUMBER: _ClassVar[int]
    SEQUENTIAL_FIELD_NUMBER: _ClassVar[int]
    HANDLER_ERROR_FIELD_NUMBER: _ClassVar[int]
    CONCLUSIVE_FIELD_NUMBER: _ClassVar[int]
    sender: str
    recipient: str
    incarnation: int
    first: int
    count: int
    outcome: Outcome
    flags: int
    extra: str
    ttl: int
    notice: str
    load: int
    prefetch: int
    concurrent: bool
    member: int
    part_of: int
    sequential: bool
    handler_error: bool
    conclusive: bool
    def __init__(self, sender: _Optional[str] = ..., recipient: _Optional[str] = ..., incarnation: _Optional[int] = ..., first: _Optional[int] = ..., count: _Optional[int] = ..., outcome: _Optional[_Union[Outcome, str]] = ..., flags: _Optional[int] = ..., extra: _Optional[str] = ..., ttl: _Optional[int] = ..., notice: _Optional[str] = ..., load: _Optional[int] = ..., prefetch: _Optional[int] = ..., concurrent: _Optional[bool] = ..., member: _Optional[int] = ..., part_of: _Optional[int] = ..., sequential: _Optional[bool] = ..., handler_error: _Optional[bool] = ..., conclusive: _Optional[bool] = ...) -> None: ...

class Obituary(_message.Message):
    __slots__ = ("id", "process", "threads", "reason", "late", "since_ms", "age_ms")
    ID_FIELD_NUMBER: _ClassVar[int]
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    LATE_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    id: str
    process: str
    threads: _containers.RepeatedScalarFieldContainer[str]
    reason: str
    late: bool
    since_ms: int
    age_ms: int
    def __init__(self, id: _Optional[str] = ..., process: _Optional[str] = ..., threads: _Optional[_Iterable[str]] = ..., reason: _Optional[str] = ..., late: _Optional[bool] = ..., since_ms: _Optional[int] = ..., age_ms: _Optional[int] = ...) -> None: ...

class Freight(_message.Message):
    __slots__ = ("parcels", "signals", "receipts", "obituaries")
    PARCELS_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    RECEIPTS_FIELD_NUMBER: _ClassVar[int]
    OBITUARIES_FIELD_NUMBER: _ClassVar[int]
    parcels: _containers.RepeatedCompositeFieldContainer[Parcel]
    signals: _containers.RepeatedCompositeFieldContainer[Signal]
    receipts: _containers.RepeatedCompositeFieldContainer[Receipt]
    obituaries: _containers.RepeatedCompositeFieldContainer[Obituary]
    def __init__(self, parcels: _Optional[_Iterable[_Union[Parcel, _Mapping]]] = ..., signals: _Optional[_Iterable[_Union[Signal, _Mapping]]] = ..., receipts: _Optional[_Iterable[_Union[Receipt, _Mapping]]] = ..., obituaries: _Optional[_Iterable[_Union[Obituary, _Mapping]]] = ...) -> None: ...

class AttachRequest(_message.Message):
    __slots__ = ("hello", "births", "memberships", "freight", "alarms", "deaths", "leaving", "heartbeat_ms", "next_bytes", "dropped", "hold_broadcasts", "held_tickets", "stopped")
    class DroppedEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    class HoldBroadcastsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bool
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bool] = ...) -> None: ...
    class HeldTicketsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    HELLO_FIELD_NUMBER: _ClassVar[int]
    BIRTHS_FIELD_NUMBER: _ClassVar[int]
    MEMBERSHIPS_FIELD_NUMBER: _ClassVar[int]
    FREIGHT_FIELD_NUMBER: _ClassVar[int]
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    DEATHS_FIELD_NUMBER: _ClassVar[int]
    LEAVING_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_MS_FIELD_NUMBER: _ClassVar[int]
    NEXT_BYTES_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    HOLD_BROADCASTS_FIELD_NUMBER: _ClassVar[int]
    HELD_TICKETS_FIELD_NUMBER: _ClassVar[int]
    STOPPED_FIELD_NUMBER: _ClassVar[int]
    hello: Hello
    births: _containers.RepeatedCompositeFieldContainer[Birth]
    memberships: _containers.RepeatedCompositeFieldContainer[Membership]
    freight: Freight
    alarms: _containers.RepeatedCompositeFieldContainer[Alarm]
    deaths: _containers.RepeatedScalarFieldContainer[str]
    leaving: bool
    heartbeat_ms: int
    next_bytes: int
    dropped: _containers.ScalarMap[str, int]
    hold_broadcasts: _containers.ScalarMap[str, bool]
    held_tickets: _containers.ScalarMap[str, int]
    stopped: bool
    def __init__(self, hello: _Optional[_Union[Hello, _Mapping]] = ..., births: _Optional[_Iterable[_Union[Birth, _Mapping]]] = ..., memberships: _Optional[_Iterable[_Union[Membership, _Mapping]]] = ..., freight: _Optional[_Union[Freight, _Mapping]] = ..., alarms: _Optional[_Iterable[_Union[Alarm, _Mapping]]] = ..., deaths: _Optional[_Iterable[str]] = ..., leaving: _Optional[bool] = ..., heartbeat_ms: _Optional[int] = ..., next_bytes: _Optional[int] = ..., dropped: _Optional[_Mapping[str, int]] = ..., hold_broadcasts: _Optional[_Mapping[str, bool]] = ..., held_tickets: _Optional[_Mapping[str, int]] = ..., stopped: _Optional[bool] = ...) -> None: ...

class Hello(_message.Message):
    __slots__ = ("process", "incarnation", "wants_socket", "socket_id", "returning")
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    WANTS_SOCKET_FIELD_NUMBER: _ClassVar[int]
    SOCKET_ID_FIELD_NUMBER: _ClassVar[int]
    RETURNING_FIELD_NUMBER: _ClassVar[int]
    process: str
    incarnation: int
    wants_socket: bool
    socket_id: bytes
    returning: bool
    def __init__(self, process: _Optional[str] = ..., incarnation: _Optional[int] = ..., wants_socket: _Optional[bool] = ..., socket_id: _Optional[bytes] = ..., returning: _Optional[bool] = ...) -> None: ...

class SocketOffer(_message.Message):
    __slots__ = ("id", "grpc_port", "unix", "tcp_port")
    ID_FIELD_NUMBER: _ClassVar[int]
    GRPC_PORT_FIELD_NUMBER: _ClassVar[int]
    UNIX_FIELD_NUMBER: _ClassVar[int]
    TCP_PORT_FIELD_NUMBER: _ClassVar[int]
    id: bytes
    grpc_port: int
    unix: bool
    tcp_port: int
    def __init__(self, id: _Optional[bytes] = ..., grpc_port: _Optional[int] = ..., unix: _Optional[bool] = ..., tcp_port: _Optional[int] = ...) -> None: ...

class Birth(_message.Message):
    __slots__ = ("name", "incarnation", "has_backlog")
    NAME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    HAS_BACKLOG_FIELD_NUMBER: _ClassVar[int]
    name: str
    incarnation: int
    has_backlog: bool
    def __init__(self, name: _Optional[str] = ..., incarnation: _Optional[int] = ..., has_backlog: _Optional[bool] = ...) -> None: ...

class Membership(_message.Message):
    __slots__ = ("thread", "group", "leave", "rejoin")
    THREAD_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    LEAVE_FIELD_NUMBER: _ClassVar[int]
    REJOIN_FIELD_NUMBER: _ClassVar[int]
    thread: str
    group: str
    leave: bool
    rejoin: bool
    def __init__(self, thread: _Optional[str] = ..., group: _Optional[str] = ..., leave: _Optional[bool] = ..., rejoin: _Optional[bool] = ...) -> None: ...

class AttachResponse(_message.Message):
    __slots__ = ("welcome", "registrations", "freight", "next_bytes", "sockets", "stopping")
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    REGISTRATIONS_FIELD_NUMBER: _ClassVar[int]
    FREIGHT_FIELD_NUMBER: _ClassVar[int]
    NEXT_BYTES_FIELD_NUMBER: _ClassVar[int]
    SOCKETS_FIELD_NUMBER: _ClassVar[int]
    STOPPING_FIELD_NUMBER: _ClassVar[int]
    welcome: Welcome
    registrations: _containers.RepeatedCompositeFieldContainer[Registration]
    freight: Freight
    next_bytes: int
    sockets: SocketOffer
    stopping: bool
    def __init__(self, welcome: _Optional[_Union[Welcome, _Mapping]] = ..., registrations: _Optional[_Iterable[_Union[Registration, _Mapping]]] = ..., freight: _Optional[_Union[Freight, _Mapping]] = ..., next_bytes: _Optional[int] = ..., sockets: _Optional[_Union[SocketOffer, _Mapping]] = ..., stopping: _Optional[bool] = ...) -> None: ...

class Welcome(_message.Message):
    __slots__ = ("domain", "router", "heartbeat_ms", "missed_heartbeats", "holds_broadcasts")
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    ROUTER_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_MS_FIELD_NUMBER: _ClassVar[int]
    MISSED_HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    HOLDS_BROADCASTS_FIELD_NUMBER: _ClassVar[int]
    domain: str
    router: str
    heartbeat_ms: int
    missed_heartbeats: int
    holds_broadcasts: bool
    def __init__(self, domain: _Optional[str] = ..., router: _Optional[str] = ..., heartbeat_ms: _Optional[int] = ..., missed_heartbeats: _Optional[int] = ..., holds_broadcasts: _Optional[bool] = ...) -> None: ...

class Registration(_message.Message):
    __slots__ = ("name", "incarnation", "state", "problem")
    NAME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    name: str
    incarnation: int
    state: RegistrationState
    problem: str
    def __init__(self, name: _Optional[str] = ..., incarnation: _Optional[int] = ..., state: _Optional[_Union[RegistrationState, str]] = ..., problem: _Optional[str] = ...) -> None: ...

class Alarm(_message.Message):
    __slots__ = ("name", "severity", "on", "auto_off", "origin", "time", "comment", "revision", "router")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SEVERITY_FIELD_NUMBER: _ClassVar[int]
    ON_FIELD_NUMBER: _ClassVar[int]
    AUTO_OFF_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    COMMENT_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    ROUTER_FIELD_NUMBER: _ClassVar[int]
    name: str
    severity: Severity
    on: bool
    auto_off: bool
    origin: str
    time: _timestamp_pb2.Timestamp
    comment: str
    revision: int
    router: str
    def __init__(self, name: _Optional[str] = ..., severity: _Optional[_Union[Severity, str]] = ..., on: _Optional[bool] = ..., auto_off: _Optional[bool] = ..., origin: _Optional[str] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., comment: _Optional[str] = ..., revision: _Optional[int] = ..., router: _Optional[str] = ...) -> None: ...

class LinkRequest(_message.Message):
    __slots__ = ("hello", "threads", "routes", "freight", "number", "received", "alarms", "base", "epoch", "fragment", "sent_ms", "cut_ms", "wall_ms")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    FREIGHT_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_FIELD_NUMBER: _ClassVar[int]
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    BASE_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    FRAGMENT_FIELD_NUMBER: _ClassVar[int]
    SENT_MS_FIELD_NUMBER: _ClassVar[int]
    CUT_MS_FIELD_NUMBER: _ClassVar[int]
    WALL_MS_FIELD_NUMBER: _ClassVar[int]
    hello: LinkHello
    threads: ThreadChanges
    routes: RouteChanges
    freight: Freight
    number: int
    received: int
    alarms: _containers.RepeatedCompositeFieldContainer[Alarm]
    base: int
    epoch: int
    fragment: LinkFragment
    sent_ms: int
    cut_ms: int
    wall_ms: int
    def __init__(self, hello: _Optional[_Union[LinkHello, _Mapping]] = ..., threads: _Optional[_Union[ThreadChanges, _Mapping]] = ..., routes: _Optional[_Union[RouteChanges, _Mapping]] = ..., freight: _Optional[_Union[Freight, _Mapping]] = ..., number: _Optional[int] = ..., received: _Optional[int] = ..., alarms: _Optional[_Iterable[_Union[Alarm, _Mapping]]] = ..., base: _Optional[int] = ..., epoch: _Optional[int] = ..., fragment: _Optional[_Union[LinkFragment, _Mapping]] = ..., sent_ms: _Optional[int] = ..., cut_ms: _Optional[int] = ..., wall_ms: _Optional[int] = ...) -> None: ...

class LinkResponse(_message.Message):
    __slots__ = ("hello", "threads", "routes", "freight", "number", "received", "alarms", "base", "epoch", "fragment", "sent_ms", "cut_ms", "wall_ms")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    FREIGHT_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_FIELD_NUMBER: _ClassVar[int]
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    BASE_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    FRAGMENT_FIELD_NUMBER: _ClassVar[int]
    SENT_MS_FIELD_NUMBER: _ClassVar[int]
    CUT_MS_FIELD_NUMBER: _ClassVar[int]
    WALL_MS_FIELD_NUMBER: _ClassVar[int]
    hello: LinkHello
    threads: ThreadChanges
    routes: RouteChanges
    freight: Freight
    number: int
    received: int
    alarms: _containers.RepeatedCompositeFieldContainer[Alarm]
    base: int
    epoch: int
    fragment: LinkFragment
    sent_ms: int
    cut_ms: int
    wall_ms: int
    def __init__(self, hello: _Optional[_Union[LinkHello, _Mapping]] = ..., threads: _Optional[_Union[ThreadChanges, _Mapping]] = ..., routes: _Optional[_Union[RouteChanges, _Mapping]] = ..., freight: _Optional[_Union[Freight, _Mapping]] = ..., number: _Optional[int] = ..., received: _Optional[int] = ..., alarms: _Optional[_Iterable[_Union[Alarm, _Mapping]]] = ..., base: _Optional[int] = ..., epoch: _Optional[int] = ..., fragment: _Optional[_Union[LinkFragment, _Mapping]] = ..., sent_ms: _Optional[int] = ..., cut_ms: _Optional[int] = ..., wall_ms: _Optional[int] = ...) -> None: ...

class LinkFragment(_message.Message):
    __slots__ = ("offset", "total", "data")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    offset: int
    total: int
    data: bytes
    def __init__(self, offset: _Optional[int] = ..., total: _Optional[int] = ..., data: _Optional[bytes] = ...) -> None: ...

class LinkHello(_message.Message):
    __slots__ = ("router", "domain", "incarnation", "link", "cost", "heartbeat_ms")
    ROUTER_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_MS_FIELD_NUMBER: _ClassVar[int]
    router: str
    domain: str
    incarnation: int
    link: int
    cost: int
    heartbeat_ms: int
    def __init__(self, router: _Optional[str] = ..., domain: _Optional[str] = ..., incarnation: _Optional[int] = ..., link: _Optional[int] = ..., cost: _Optional[int] = ..., heartbeat_ms: _Optional[int] = ...) -> None: ...

class ThreadChanges(_message.Message):
    __slots__ = ("added", "removed", "complete", "groups_added", "groups_removed", "moving")
    ADDED_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    GROUPS_ADDED_FIELD_NUMBER: _ClassVar[int]
    GROUPS_REMOVED_FIELD_NUMBER: _ClassVar[int]
    MOVING_FIELD_NUMBER: _ClassVar[int]
    added: _containers.RepeatedCompositeFieldContainer[ThreadEntry]
    removed: _containers.RepeatedScalarFieldContainer[str]
    complete: bool
    groups_added: _containers.RepeatedScalarFieldContainer[str]
    groups_removed: _containers.RepeatedScalarFieldContainer[str]
    moving: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, added: _Optional[_Iterable[_Union[ThreadEntry, _Mapping]]] = ..., removed: _Optional[_Iterable[str]] = ..., complete: _Optional[bool] = ..., groups_added: _Optional[_Iterable[str]] = ..., groups_removed: _Optional[_Iterable[str]] = ..., moving: _Optional[_Iterable[str]] = ...) -> None: ...

class ThreadEntry(_message.Message):
    __slots__ = ("name", "incarnation", "since_ms", "process")
    NAME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    name: str
    incarnation: int
    since_ms: int
    process: str
    def __init__(self, name: _Optional[str] = ..., incarnation: _Optional[int] = ..., since_ms: _Optional[int] = ..., process: _Optional[str] = ...) -> None: ...

class RouteChanges(_message.Message):
    __slots__ = ("routes",)
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    routes: _containers.RepeatedCompositeFieldContainer[Route]
    def __init__(self, routes: _Optional[_Iterable[_Union[Route, _Mapping]]] = ...) -> None: ...

class Route(_message.Message):
    __slots__ = ("domain", "path", "cost")
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    COST_FIELD_NUMBER: _ClassVar[int]
    domain: str
    path: _containers.RepeatedScalarFieldContainer[str]
    cost: int
    def __init__(self, domain: _Optional[str] = ..., path: _Optional[_Iterable[str]] = ..., cost: _Optional[int] = ...) -> None: ...

class ListThreadsRequest(_message.Message):
    __slots__ = ("page_size", "page_token", "prefix")
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    prefix: str
    def __init__(self, page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., prefix: _Optional[str] = ...) -> None: ...

class ListThreadsResponse(_message.Message):
    __slots__ = ("threads", "next_page_token")
    THREADS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    threads: _containers.RepeatedCompositeFieldContainer[ThreadStatus]
    next_page_token: str
    def __init__(self, threads: _Optional[_Iterable[_Union[ThreadStatus, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ThreadStatus(_message.Message):
    __slots__ = ("name", "process", "router", "since", "groups")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    ROUTER_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    name: str
    process: str
    router: str
    since: _timestamp_pb2.Timestamp
    groups: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., process: _Optional[str] = ..., router: _Optional[str] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., groups: _Optional[_Iterable[str]] = ...) -> None: ...

class ListAlarmsRequest(_message.Message):
    __slots__ = ("offset",)
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    offset: int
    def __init__(self, offset: _Optional[int] = ...) -> None: ...

class ListAlarmsResponse(_message.Message):
    __slots__ = ("alarms", "more")
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    alarms: _containers.RepeatedCompositeFieldContainer[Alarm]
    more: bool
    def __init__(self, alarms: _Optional[_Iterable[_Union[Alarm, _Mapping]]] = ..., more: _Optional[bool] = ...) -> None: ...

class WatchAlarmsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class WatchAlarmsResponse(_message.Message):
    __slots__ = ("alarms",)
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    alarms: _containers.RepeatedCompositeFieldContainer[Alarm]
    def __init__(self, alarms: _Optional[_Iterable[_Union[Alarm, _Mapping]]] = ...) -> None: ...

class ClearAlarmRequest(_message.Message):
    __slots__ = ("name", "origin")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    name: str
    origin: str
    def __init__(self, name: _Optional[str] = ..., origin: _Optional[str] = ...) -> None: ...

class ClearAlarmResponse(_message.Message):
    __slots__ = ("alarm",)
    ALARM_FIELD_NUMBER: _ClassVar[int]
    alarm: Alarm
    def __init__(self, alarm: _Optional[_Union[Alarm, _Mapping]] = ...) -> None: ...

class TraceRequest(_message.Message):
    __slots__ = ("address", "max_response_bytes", "heartbeats")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    MAX_RESPONSE_BYTES_FIELD_NUMBER: _ClassVar[int]
    HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    address: str
    max_response_bytes: int
    heartbeats: bool
    def __init__(self, address: _Optional[str] = ..., max_response_bytes: _Optional[int] = ..., heartbeats: _Optional[bool] = ...) -> None: ...

class TraceResponse(_message.Message):
    __slots__ = ("messages", "missed")
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    messages: _containers.RepeatedCompositeFieldContainer[TracedMessage]
    missed: int
    def __init__(self, messages: _Optional[_Iterable[_Union[TracedMessage, _Mapping]]] = ..., missed: _Optional[int] = ...) -> None: ...

class TracedMessage(_message.Message):
    __slots__ = ("sender", "recipient", "incarnation", "sequence", "ttl", "flags", "message", "way", "omitted_bytes")
    SENDER_FIELD_NUMBER: _ClassVar[int]
    RECIPIENT_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    FLAGS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    WAY_FIELD_NUMBER: _ClassVar[int]
    OMITTED_BYTES_FIELD_NUMBER: _ClassVar[int]
    sender: str
    recipient: str
    incarnation: int
    sequence: int
    ttl: int
    flags: int
    message: Message
    way: str
    omitted_bytes: int
    def __init__(self, sender: _Optional[str] = ..., recipient: _Optional[str] = ..., incarnation: _Optional[int] = ..., sequence: _Optional[int] = ..., ttl: _Optional[int] = ..., flags: _Optional[int] = ..., message: _Optional[_Union[Message, _Mapping]] = ..., way: _Optional[str] = ..., omitted_bytes: _Optional[int] = ...) -> None: ...

class GetRouterRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetRouterResponse(_message.Message):
    __slots__ = ("router", "domain", "processes", "links", "routes", "threads", "messages", "dropped", "spilled_octets", "alarms")
    class DroppedEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    ROUTER_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    PROCESSES_FIELD_NUMBER: _ClassVar[int]
    LINKS_FIELD_NUMBER: _ClassVar[int]
    ROUTES_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    MESSAGES_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    SPILLED_OCTETS_FIELD_NUMBER: _ClassVar[int]
    ALARMS_FIELD_NUMBER: _ClassVar[int]
    router: str
    domain: str
    processes: _containers.RepeatedCompositeFieldContainer[ProcessStatus]
    links: _containers.RepeatedCompositeFieldContainer[LinkStatus]
    routes: _containers.RepeatedCompositeFieldContainer[Route]
    threads: int
    messages: int
    dropped: _containers.ScalarMap[str, int]
    spilled_octets: int
    alarms: int
    def __init__(self, router: _Optional[str] = ..., domain: _Optional[str] = ..., processes: _Optional[_Iterable[_Union[ProcessStatus, _Mapping]]] = ..., links: _Optional[_Iterable[_Union[LinkStatus, _Mapping]]] = ..., routes: _Optional[_Iterable[_Union[Route, _Mapping]]] = ..., threads: _Optional[int] = ..., messages: _Optional[int] = ..., dropped: _Optional[_Mapping[str, int]] = ..., spilled_octets: _Optional[int] = ..., alarms: _Optional[int] = ...) -> None: ...

class ProcessStatus(_message.Message):
    __slots__ = ("process", "threads", "waiting_octets", "since", "transport")
    PROCESS_FIELD_NUMBER: _ClassVar[int]
    THREADS_FIELD_NUMBER: _ClassVar[int]
    WAITING_OCTETS_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    TRANSPORT_FIELD_NUMBER: _ClassVar[int]
    process: str
    threads: int
    waiting_octets: int
    since: _timestamp_pb2.Timestamp
    transport: str
    def __init__(self, process: _Optional[str] = ..., threads: _Optional[int] = ..., waiting_octets: _Optional[int] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., transport: _Optional[str] = ...) -> None: ...

class LinkStatus(_message.Message):
    __slots__ = ("router", "domain", "up", "waiting_octets", "problem", "name", "suspended")
    ROUTER_FIELD_NUMBER: _ClassVar[int]
    DOMAIN_FIELD_NUMBER: _ClassVar[int]
    UP_FIELD_NUMBER: _ClassVar[int]
    WAITING_OCTETS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    router: str
    domain: str
    up: bool
    waiting_octets: int
    problem: str
    name: str
    suspended: bool
    def __init__(self, router: _Optional[str] = ..., domain: _Optional[str] = ..., up: _Optional[bool] = ..., waiting_octets: _Optional[int] = ..., problem: _Optional[str] = ..., name: _Optional[str] = ..., suspended: _Optional[bool] = ...) -> None: ...
