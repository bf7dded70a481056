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

class DeclarationChange(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DECLARATION_CHANGE_UNSPECIFIED: _ClassVar[DeclarationChange]
    DECLARATION_CHANGE_CONFLICT: _ClassVar[DeclarationChange]
    DECLARATION_CHANGE_REFUSED: _ClassVar[DeclarationChange]

class Durability(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DURABILITY_UNSPECIFIED: _ClassVar[Durability]
    DURABILITY_VOLATILE: _ClassVar[Durability]
    DURABILITY_TRANSIENT: _ClassVar[Durability]
    DURABILITY_PERSISTENT: _ClassVar[Durability]

class Congestion(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CONGESTION_UNSPECIFIED: _ClassVar[Congestion]
    CONGESTION_BLOCK: _ClassVar[Congestion]
    CONGESTION_DROP: _ClassVar[Congestion]
    CONGESTION_ERROR: _ClassVar[Congestion]
    CONGESTION_SPILL: _ClassVar[Congestion]

class SubscriptionMode(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SUBSCRIPTION_MODE_UNSPECIFIED: _ClassVar[SubscriptionMode]
    SUBSCRIPTION_MODE_PUSH: _ClassVar[SubscriptionMode]
    SUBSCRIPTION_MODE_PULL: _ClassVar[SubscriptionMode]
    SUBSCRIPTION_MODE_PERIODIC_PUSH: _ClassVar[SubscriptionMode]
    SUBSCRIPTION_MODE_PERIODIC_PULL: _ClassVar[SubscriptionMode]
    SUBSCRIPTION_MODE_PUSH_AND_PULL: _ClassVar[SubscriptionMode]

class Slow(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SLOW_UNSPECIFIED: _ClassVar[Slow]
    SLOW_END: _ClassVar[Slow]
    SLOW_DROP: _ClassVar[Slow]
    SLOW_HOLD: _ClassVar[Slow]

class Suspended(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SUSPENDED_UNSPECIFIED: _ClassVar[Suspended]
    SUSPENDED_REPORT: _ClassVar[Suspended]
    SUSPENDED_SKIP: _ClassVar[Suspended]

class PeerChange(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PEER_CHANGE_UNSPECIFIED: _ClassVar[PeerChange]
    PEER_CHANGE_CONNECTED: _ClassVar[PeerChange]
    PEER_CHANGE_DISCONNECTED: _ClassVar[PeerChange]
    PEER_CHANGE_RECONNECTED: _ClassVar[PeerChange]

class DeclarationKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DECLARATION_KIND_UNSPECIFIED: _ClassVar[DeclarationKind]
    DECLARATION_KIND_RESOURCE: _ClassVar[DeclarationKind]
    DECLARATION_KIND_PUBLISHER: _ClassVar[DeclarationKind]
    DECLARATION_KIND_SUBSCRIBER: _ClassVar[DeclarationKind]
    DECLARATION_KIND_SELECTION: _ClassVar[DeclarationKind]
    DECLARATION_KIND_LIVELINESS: _ClassVar[DeclarationKind]

class Overflow(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OVERFLOW_UNSPECIFIED: _ClassVar[Overflow]
    OVERFLOW_BLOCK: _ClassVar[Overflow]
    OVERFLOW_DROP_OLDEST: _ClassVar[Overflow]
DECLARATION_CHANGE_UNSPECIFIED: DeclarationChange
DECLARATION_CHANGE_CONFLICT: DeclarationChange
DECLARATION_CHANGE_REFUSED: DeclarationChange
DURABILITY_UNSPECIFIED: Durability
DURABILITY_VOLATILE: Durability
DURABILITY_TRANSIENT: Durability
DURABILITY_PERSISTENT: Durability
CONGESTION_UNSPECIFIED: Congestion
CONGESTION_BLOCK: Congestion
CONGESTION_DROP: Congestion
CONGESTION_ERROR: Congestion
CONGESTION_SPILL: Congestion
SUBSCRIPTION_MODE_UNSPECIFIED: SubscriptionMode
SUBSCRIPTION_MODE_PUSH: SubscriptionMode
SUBSCRIPTION_MODE_PULL: SubscriptionMode
SUBSCRIPTION_MODE_PERIODIC_PUSH: SubscriptionMode
SUBSCRIPTION_MODE_PERIODIC_PULL: SubscriptionMode
SUBSCRIPTION_MODE_PUSH_AND_PULL: SubscriptionMode
SLOW_UNSPECIFIED: Slow
SLOW_END: Slow
SLOW_DROP: Slow
SLOW_HOLD: Slow
SUSPENDED_UNSPECIFIED: Suspended
SUSPENDED_REPORT: Suspended
SUSPENDED_SKIP: Suspended
PEER_CHANGE_UNSPECIFIED: PeerChange
PEER_CHANGE_CONNECTED: PeerChange
PEER_CHANGE_DISCONNECTED: PeerChange
PEER_CHANGE_RECONNECTED: PeerChange
DECLARATION_KIND_UNSPECIFIED: DeclarationKind
DECLARATION_KIND_RESOURCE: DeclarationKind
DECLARATION_KIND_PUBLISHER: DeclarationKind
DECLARATION_KIND_SUBSCRIBER: DeclarationKind
DECLARATION_KIND_SELECTION: DeclarationKind
DECLARATION_KIND_LIVELINESS: DeclarationKind
OVERFLOW_UNSPECIFIED: Overflow
OVERFLOW_BLOCK: Overflow
OVERFLOW_DROP_OLDEST: Overflow

class AttachRequest(_message.Message):
    __slots__ = ("program",)
    PROGRAM_FIELD_NUMBER: _ClassVar[int]
    program: str
    def __init__(self, program: _Optional[str] = ...) -> None: ...

class AttachResponse(_message.Message):
    __slots__ = ("client", "peer_id", "events", "missed")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    peer_id: bytes
    events: _containers.RepeatedCompositeFieldContainer[DeclarationEvent]
    missed: int
    def __init__(self, client: _Optional[bytes] = ..., peer_id: _Optional[bytes] = ..., events: _Optional[_Iterable[_Union[DeclarationEvent, _Mapping]]] = ..., missed: _Optional[int] = ...) -> None: ...

class DeclarationEvent(_message.Message):
    __slots__ = ("change", "declaration", "reason")
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    change: DeclarationChange
    declaration: Declaration
    reason: str
    def __init__(self, change: _Optional[_Union[DeclarationChange, str]] = ..., declaration: _Optional[_Union[Declaration, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class DeclareResourceRequest(_message.Message):
    __slots__ = ("client", "uri", "rid", "reliable", "durability", "unicast")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    RELIABLE_FIELD_NUMBER: _ClassVar[int]
    DURABILITY_FIELD_NUMBER: _ClassVar[int]
    UNICAST_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    uri: str
    rid: int
    reliable: bool
    durability: Durability
    unicast: bool
    def __init__(self, client: _Optional[bytes] = ..., uri: _Optional[str] = ..., rid: _Optional[int] = ..., reliable: _Optional[bool] = ..., durability: _Optional[_Union[Durability, str]] = ..., unicast: _Optional[bool] = ...) -> None: ...

class DeclareResourceResponse(_message.Message):
    __slots__ = ("declaration", "rid")
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    declaration: int
    rid: int
    def __init__(self, declaration: _Optional[int] = ..., rid: _Optional[int] = ...) -> None: ...

class DeclareSelectionRequest(_message.Message):
    __slots__ = ("client", "pattern", "globally")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    PATTERN_FIELD_NUMBER: _ClassVar[int]
    GLOBALLY_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    pattern: str
    globally: bool
    def __init__(self, client: _Optional[bytes] = ..., pattern: _Optional[str] = ..., globally: _Optional[bool] = ...) -> None: ...

class DeclareSelectionResponse(_message.Message):
    __slots__ = ("declaration", "rid")
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    declaration: int
    rid: int
    def __init__(self, declaration: _Optional[int] = ..., rid: _Optional[int] = ...) -> None: ...

class DeclareBindingRequest(_message.Message):
    __slots__ = ("client", "rid", "globally")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    GLOBALLY_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    rid: int
    globally: bool
    def __init__(self, client: _Optional[bytes] = ..., rid: _Optional[int] = ..., globally: _Optional[bool] = ...) -> None: ...

class DeclareBindingResponse(_message.Message):
    __slots__ = ("declaration", "rid")
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    declaration: int
    rid: int
    def __init__(self, declaration: _Optional[int] = ..., rid: _Optional[int] = ...) -> None: ...

class DeclarePublisherRequest(_message.Message):
    __slots__ = ("client", "uri", "rid", "conduit", "reliable", "congestion", "deadline", "switching", "history")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    CONDUIT_FIELD_NUMBER: _ClassVar[int]
    RELIABLE_FIELD_NUMBER: _ClassVar[int]
    CONGESTION_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    SWITCHING_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    uri: str
    rid: int
    conduit: int
    reliable: bool
    congestion: Congestion
    deadline: _duration_pb2.Duration
    switching: bool
    history: int
    def __init__(self, client: _Optional[bytes] = ..., uri: _Optional[str] = ..., rid: _Optional[int] = ..., conduit: _Optional[int] = ..., reliable: _Optional[bool] = ..., congestion: _Optional[_Union[Congestion, str]] = ..., deadline: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., switching: _Optional[bool] = ..., history: _Optional[int] = ...) -> None: ...

class DeclarePublisherResponse(_message.Message):
    __slots__ = ("declaration",)
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    declaration: int
    def __init__(self, declaration: _Optional[int] = ...) -> None: ...

class Period(_message.Message):
    __slots__ = ("origin", "period", "duration")
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    origin: _duration_pb2.Duration
    period: _duration_pb2.Duration
    duration: _duration_pb2.Duration
    def __init__(self, origin: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., period: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class DeclareSubscriberRequest(_message.Message):
    __slots__ = ("client", "uri", "rid", "mode", "period", "history", "slow", "queued_samples", "guard")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    HISTORY_FIELD_NUMBER: _ClassVar[int]
    SLOW_FIELD_NUMBER: _ClassVar[int]
    QUEUED_SAMPLES_FIELD_NUMBER: _ClassVar[int]
    GUARD_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    uri: str
    rid: int
    mode: SubscriptionMode
    period: Period
    history: int
    slow: Slow
    queued_samples: int
    guard: _containers.RepeatedCompositeFieldContainer[GuardedWrite]
    def __init__(self, client: _Optional[bytes] = ..., uri: _Optional[str] = ..., rid: _Optional[int] = ..., mode: _Optional[_Union[SubscriptionMode, str]] = ..., period: _Optional[_Union[Period, _Mapping]] = ..., history: _Optional[int] = ..., slow: _Optional[_Union[Slow, str]] = ..., queued_samples: _Optional[int] = ..., guard: _Optional[_Iterable[_Union[GuardedWrite, _Mapping]]] = ...) -> None: ...

class GuardedWrite(_message.Message):
    __slots__ = ("publisher", "size")
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    publisher: int
    size: int
    def __init__(self, publisher: _Optional[int] = ..., size: _Optional[int] = ...) -> None: ...

class DeclareSubscriberResponse(_message.Message):
    __slots__ = ("declaration",)
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    declaration: int
    def __init__(self, declaration: _Optional[int] = ...) -> None: ...

class DeclareTokenRequest(_message.Message):
    __slots__ = ("client", "uri")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    uri: str
    def __init__(self, client: _Optional[bytes] = ..., uri: _Optional[str] = ...) -> None: ...

class DeclareTokenResponse(_message.Message):
    __slots__ = ("declaration",)
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    declaration: int
    def __init__(self, declaration: _Optional[int] = ...) -> None: ...

class UndeclareRequest(_message.Message):
    __slots__ = ("client", "declaration")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    DECLARATION_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    declaration: int
    def __init__(self, client: _Optional[bytes] = ..., declaration: _Optional[int] = ...) -> None: ...

class UndeclareResponse(_message.Message):
    __slots__ = ("taken",)
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    taken: int
    def __init__(self, taken: _Optional[int] = ...) -> None: ...

class PublishRequest(_message.Message):
    __slots__ = ("client", "publisher", "samples", "stop_at_unmatched", "audience", "more", "largest_sample")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    STOP_AT_UNMATCHED_FIELD_NUMBER: _ClassVar[int]
    AUDIENCE_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    LARGEST_SAMPLE_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    publisher: int
    samples: _containers.RepeatedScalarFieldContainer[bytes]
    stop_at_unmatched: bool
    audience: Audience
    more: _containers.RepeatedCompositeFieldContainer[PublishRequest]
    largest_sample: int
    def __init__(self, client: _Optional[bytes] = ..., publisher: _Optional[int] = ..., samples: _Optional[_Iterable[bytes]] = ..., stop_at_unmatched: _Optional[bool] = ..., audience: _Optional[_Union[Audience, _Mapping]] = ..., more: _Optional[_Iterable[_Union[PublishRequest, _Mapping]]] = ..., largest_sample: _Optional[int] = ...) -> None: ...

class Audience(_message.Message):
    __slots__ = ("durable", "skip_suspended")
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    SKIP_SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    durable: bool
    skip_suspended: bool
    def __init__(self, durable: _Optional[bool] = ..., skip_suspended: _Optional[bool] = ...) -> None: ...

class PublishResponse(_message.Message):
    __slots__ = ("results", "lost", "drained", "drained_position")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    DRAINED_POSITION_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[BatchResult]
    lost: int
    drained: DrainPublisherResponse
    drained_position: int
    def __init__(self, results: _Optional[_Iterable[_Union[BatchResult, _Mapping]]] = ..., lost: _Optional[int] = ..., drained: _Optional[_Union[DrainPublisherResponse, _Mapping]] = ..., drained_position: _Optional[int] = ...) -> None: ...

class GetPublisherRequest(_message.Message):
    __slots__ = ("client", "publisher")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    publisher: int
    def __init__(self, client: _Optional[bytes] = ..., publisher: _Optional[int] = ...) -> None: ...

class GetPublisherResponse(_message.Message):
    __slots__ = ("matched", "lost", "durable", "absent_peer", "unreliable", "skipped", "isolated", "suspended_peer")
    MATCHED_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    DURABLE_FIELD_NUMBER: _ClassVar[int]
    ABSENT_PEER_FIELD_NUMBER: _ClassVar[int]
    UNRELIABLE_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    ISOLATED_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_PEER_FIELD_NUMBER: _ClassVar[int]
    matched: bool
    lost: int
    durable: bool
    absent_peer: bytes
    unreliable: bool
    skipped: bool
    isolated: bool
    suspended_peer: bytes
    def __init__(self, matched: _Optional[bool] = ..., lost: _Optional[int] = ..., durable: _Optional[bool] = ..., absent_peer: _Optional[bytes] = ..., unreliable: _Optional[bool] = ..., skipped: _Optional[bool] = ..., isolated: _Optional[bool] = ..., suspended_peer: _Optional[bytes] = ...) -> None: ...

class DrainPublisherRequest(_message.Message):
    __slots__ = ("client", "publisher", "position", "suspended")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    PUBLISHER_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    publisher: int
    position: int
    suspended: Suspended
    def __init__(self, client: _Optional[bytes] = ..., publisher: _Optional[int] = ..., position: _Optional[int] = ..., suspended: _Optional[_Union[Suspended, str]] = ...) -> None: ...

class DrainPublisherResponse(_message.Message):
    __slots__ = ("lost", "discarded", "taken", "suspended_peer", "waiting")
    LOST_FIELD_NUMBER: _ClassVar[int]
    DISCARDED_FIELD_NUMBER: _ClassVar[int]
    TAKEN_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_PEER_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    lost: int
    discarded: int
    taken: int
    suspended_peer: bytes
    waiting: bool
    def __init__(self, lost: _Optional[int] = ..., discarded: _Optional[int] = ..., taken: _Optional[int] = ..., suspended_peer: _Optional[bytes] = ..., waiting: _Optional[bool] = ...) -> None: ...

class BatchResult(_message.Message):
    __slots__ = ("first", "count", "accepted", "spilled", "dropped", "expired", "refused", "reason", "problem", "unmatched", "position")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    SPILLED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    UNMATCHED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    first: int
    count: int
    accepted: int
    spilled: int
    dropped: int
    expired: int
    refused: int
    reason: str
    problem: str
    unmatched: int
    position: int
    def __init__(self, first: _Optional[int] = ..., count: _Optional[int] = ..., accepted: _Optional[int] = ..., spilled: _Optional[int] = ..., dropped: _Optional[int] = ..., expired: _Optional[int] = ..., refused: _Optional[int] = ..., reason: _Optional[str] = ..., problem: _Optional[str] = ..., unmatched: _Optional[int] = ..., position: _Optional[int] = ...) -> None: ...

class SubscribeRequest(_message.Message):
    __slots__ = ("client", "subscriber", "max_response_bytes")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBER_FIELD_NUMBER: _ClassVar[int]
    MAX_RESPONSE_BYTES_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    subscriber: int
    max_response_bytes: int
    def __init__(self, client: _Optional[bytes] = ..., subscriber: _Optional[int] = ..., max_response_bytes: _Optional[int] = ...) -> None: ...

class SubscribeResponse(_message.Message):
    __slots__ = ("deliveries", "missed", "last")
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    MISSED_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    missed: int
    last: bool
    def __init__(self, deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ..., missed: _Optional[int] = ..., last: _Optional[bool] = ...) -> None: ...

class Delivery(_message.Message):
    __slots__ = ("peer_id", "rid", "uri", "samples", "position", "unix_micros")
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    UNIX_MICROS_FIELD_NUMBER: _ClassVar[int]
    peer_id: bytes
    rid: int
    uri: str
    samples: _containers.RepeatedScalarFieldContainer[bytes]
    position: int
    unix_micros: int
    def __init__(self, peer_id: _Optional[bytes] = ..., rid: _Optional[int] = ..., uri: _Optional[str] = ..., samples: _Optional[_Iterable[bytes]] = ..., position: _Optional[int] = ..., unix_micros: _Optional[int] = ...) -> None: ...

class ReportProgressRequest(_message.Message):
    __slots__ = ("client", "subscriber")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBER_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    subscriber: int
    def __init__(self, client: _Optional[bytes] = ..., subscriber: _Optional[int] = ...) -> None: ...

class ReportProgressResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class PullRequest(_message.Message):
    __slots__ = ("client", "subscriber", "limit")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    subscriber: int
    limit: int
    def __init__(self, client: _Optional[bytes] = ..., subscriber: _Optional[int] = ..., limit: _Optional[int] = ...) -> None: ...

class PullResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class QueryRequest(_message.Message):
    __slots__ = ("uri", "payload", "deadline", "heartbeats")
    URI_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    uri: str
    payload: bytes
    deadline: _duration_pb2.Duration
    heartbeats: bool
    def __init__(self, uri: _Optional[str] = ..., payload: _Optional[bytes] = ..., deadline: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., heartbeats: _Optional[bool] = ...) -> None: ...

class QueryResponse(_message.Message):
    __slots__ = ("replies", "end", "unanswered")
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    UNANSWERED_FIELD_NUMBER: _ClassVar[int]
    replies: _containers.RepeatedCompositeFieldContainer[Reply]
    end: bool
    unanswered: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, replies: _Optional[_Iterable[_Union[Reply, _Mapping]]] = ..., end: _Optional[bool] = ..., unanswered: _Optional[_Iterable[bytes]] = ...) -> None: ...

class Reply(_message.Message):
    __slots__ = ("peer_id", "uri", "payload")
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    peer_id: bytes
    uri: str
    payload: bytes
    def __init__(self, peer_id: _Optional[bytes] = ..., uri: _Optional[str] = ..., payload: _Optional[bytes] = ...) -> None: ...

class AnswerRequest(_message.Message):
    __slots__ = ("client", "uri", "answers")
    CLIENT_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    client: bytes
    uri: str
    answers: _containers.RepeatedCompositeFieldContainer[QueryAnswer]
    def __init__(self, client: _Optional[bytes] = ..., uri: _Optional[str] = ..., answers: _Optional[_Iterable[_Union[QueryAnswer, _Mapping]]] = ...) -> None: ...

class QueryAnswer(_message.Message):
    __slots__ = ("query", "replies", "failed")
    QUERY_FIELD_NUMBER: _ClassVar[int]
    REPLIES_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    query: int
    replies: _containers.RepeatedCompositeFieldContainer[Reply]
    failed: bool
    def __init__(self, query: _Optional[int] = ..., replies: _Optional[_Iterable[_Union[Reply, _Mapping]]] = ..., failed: _Optional[bool] = ...) -> None: ...

class AnswerResponse(_message.Message):
    __slots__ = ("queries", "faults")
    QUERIES_FIELD_NUMBER: _ClassVar[int]
    FAULTS_FIELD_NUMBER: _ClassVar[int]
    queries: _containers.RepeatedCompositeFieldContainer[PeerQuery]
    faults: _containers.RepeatedCompositeFieldContainer[AnswerFault]
    def __init__(self, queries: _Optional[_Iterable[_Union[PeerQuery, _Mapping]]] = ..., faults: _Optional[_Iterable[_Union[AnswerFault, _Mapping]]] = ...) -> None: ...

class PeerQuery(_message.Message):
    __slots__ = ("query", "peer_id", "uri", "payload")
    QUERY_FIELD_NUMBER: _ClassVar[int]
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    query: int
    peer_id: bytes
    uri: str
    payload: bytes
    def __init__(self, query: _Optional[int] = ..., peer_id: _Optional[bytes] = ..., uri: _Optional[str] = ..., payload: _Optional[bytes] = ...) -> None: ...

class AnswerFault(_message.Message):
    __slots__ = ("query", "problem")
    QUERY_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    query: int
    problem: str
    def __init__(self, query: _Optional[int] = ..., problem: _Optional[str] = ...) -> None: ...

class WatchPeersRequest(_message.Message):
    __slots__ = ("heartbeats",)
    HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    heartbeats: bool
    def __init__(self, heartbeats: _Optional[bool] = ...) -> None: ...

class PeerEvent(_message.Message):
    __slots__ = ("change", "peer_id", "address", "previous", "reason", "time", "resumed")
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    RESUMED_FIELD_NUMBER: _ClassVar[int]
    change: PeerChange
    peer_id: bytes
    address: str
    previous: bytes
    reason: str
    time: _timestamp_pb2.Timestamp
    resumed: bool
    def __init__(self, change: _Optional[_Union[PeerChange, str]] = ..., peer_id: _Optional[bytes] = ..., address: _Optional[str] = ..., previous: _Optional[bytes] = ..., reason: _Optional[str] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., resumed: _Optional[bool] = ...) -> None: ...

class WatchPeersResponse(_message.Message):
    __slots__ = ("events",)
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[PeerEvent]
    def __init__(self, events: _Optional[_Iterable[_Union[PeerEvent, _Mapping]]] = ...) -> None: ...

class Declaration(_message.Message):
    __slots__ = ("peer_id", "kind", "rid", "uri", "mode")
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    RID_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    peer_id: bytes
    kind: DeclarationKind
    rid: int
    uri: str
    mode: SubscriptionMode
    def __init__(self, peer_id: _Optional[bytes] = ..., kind: _Optional[_Union[DeclarationKind, str]] = ..., rid: _Optional[int] = ..., uri: _Optional[str] = ..., mode: _Optional[_Union[SubscriptionMode, str]] = ...) -> None: ...

class ListDeclarationsRequest(_message.Message):
    __slots__ = ("page_size", "page_token", "peer_id", "kind", "prefix")
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    peer_id: bytes
    kind: DeclarationKind
    prefix: str
    def __init__(self, page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., peer_id: _Optional[bytes] = ..., kind: _Optional[_Union[DeclarationKind, str]] = ..., prefix: _Optional[str] = ...) -> None: ...

class ListDeclarationsResponse(_message.Message):
    __slots__ = ("declarations", "next_page_token")
    DECLARATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    declarations: _containers.RepeatedCompositeFieldContainer[Declaration]
    next_page_token: str
    def __init__(self, declarations: _Optional[_Iterable[_Union[Declaration, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class CloseSessionRequest(_message.Message):
    __slots__ = ("peer_id", "address", "reason")
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    peer_id: bytes
    address: str
    reason: str
    def __init__(self, peer_id: _Optional[bytes] = ..., address: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class CloseSessionResponse(_message.Message):
    __slots__ = ("peer_id",)
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    peer_id: bytes
    def __init__(self, peer_id: _Optional[bytes] = ...) -> None: ...

class GetNodeRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetNodeResponse(_message.Message):
    __slots__ = ("peer_id", "peers", "resources", "undelivered", "address", "stream_address", "group", "clients", "publishers", "subscribers", "published", "delivered", "spilled", "refused_datagrams", "lost", "unmatched", "suspended")
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    PEERS_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    UNDELIVERED_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    STREAM_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    CLIENTS_FIELD_NUMBER: _ClassVar[int]
    PUBLISHERS_FIELD_NUMBER: _ClassVar[int]
    SUBSCRIBERS_FIELD_NUMBER: _ClassVar[int]
    PUBLISHED_FIELD_NUMBER: _ClassVar[int]
    DELIVERED_FIELD_NUMBER: _ClassVar[int]
    SPILLED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_DATAGRAMS_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    UNMATCHED_FIELD_NUMBER: _ClassVar[int]
    SUSPENDED_FIELD_NUMBER: _ClassVar[int]
    peer_id: bytes
    peers: _containers.RepeatedCompositeFieldContainer[PeerStatus]
    resources: int
    undelivered: int
    address: str
    stream_address: str
    group: str
    clients: int
    publishers: int
    subscribers: int
    published: int
    delivered: int
    spilled: int
    refused_datagrams: int
    lost: int
    unmatched: int
    suspended: int
    def __init__(self, peer_id: _Optional[bytes] = ..., peers: _Optional[_Iterable[_Union[PeerStatus, _Mapping]]] = ..., resources: _Optional[int] = ..., undelivered: _Optional[int] = ..., address: _Optional[str] = ..., stream_address: _Optional[str] = ..., group: _Optional[str] = ..., clients: _Optional[int] = ..., publishers: _Optional[int] = ..., subscribers: _Optional[int] = ..., published: _Optional[int] = ..., delivered: _Optional[int] = ..., spilled: _Optional[int] = ..., refused_datagrams: _Optional[int] = ..., lost: _Optional[int] = ..., unmatched: _Optional[int] = ..., suspended: _Optional[int] = ...) -> None: ...

class PeerStatus(_message.Message):
    __slots__ = ("peer_id", "address", "lease", "since", "extras", "unacknowledged", "round_trip", "device", "authenticated")
    PEER_ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    SINCE_FIELD_NUMBER: _ClassVar[int]
    EXTRAS_FIELD_NUMBER: _ClassVar[int]
    UNACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    ROUND_TRIP_FIELD_NUMBER: _ClassVar[int]
    DEVICE_FIELD_NUMBER: _ClassVar[int]
    AUTHENTICATED_FIELD_NUMBER: _ClassVar[int]
    peer_id: bytes
    address: str
    lease: _duration_pb2.Duration
    since: _timestamp_pb2.Timestamp
    extras: _containers.RepeatedScalarFieldContainer[str]
    unacknowledged: int
    round_trip: _duration_pb2.Duration
    device: str
    authenticated: bool
    def __init__(self, peer_id: _Optional[bytes] = ..., address: _Optional[str] = ..., lease: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., extras: _Optional[_Iterable[str]] = ..., unacknowledged: _Optional[int] = ..., round_trip: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., device: _Optional[str] = ..., authenticated: _Optional[bool] = ...) -> None: ...

class SubscriptionStatus(_message.Message):
    __slots__ = ("name", "uri", "incarnation", "max_samples", "max_bytes", "overflow", "samples", "payload_bytes", "acknowledged", "dropped", "consumed", "problem", "stored", "max_stored_bytes", "stored_bytes", "oldest_age")
    NAME_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    MAX_SAMPLES_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    OVERFLOW_FIELD_NUMBER: _ClassVar[int]
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_BYTES_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    CONSUMED_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    STORED_FIELD_NUMBER: _ClassVar[int]
    MAX_STORED_BYTES_FIELD_NUMBER: _ClassVar[int]
    STORED_BYTES_FIELD_NUMBER: _ClassVar[int]
    OLDEST_AGE_FIELD_NUMBER: _ClassVar[int]
    name: str
    uri: str
    incarnation: str
    max_samples: int
    max_bytes: int
    overflow: Overflow
    samples: int
    payload_bytes: int
    acknowledged: int
    dropped: int
    consumed: bool
    problem: str
    stored: int
    max_stored_bytes: int
    stored_bytes: int
    oldest_age: _duration_pb2.Duration
    def __init__(self, name: _Optional[str] = ..., uri: _Optional[str] = ..., incarnation: _Optional[str] = ..., max_samples: _Optional[int] = ..., max_bytes: _Optional[int] = ..., overflow: _Optional[_Union[Overflow, str]] = ..., samples: _Optional[int] = ..., payload_bytes: _Optional[int] = ..., acknowledged: _Optional[int] = ..., dropped: _Optional[int] = ..., consumed: _Optional[bool] = ..., problem: _Optional[str] = ..., stored: _Optional[int] = ..., max_stored_bytes: _Optional[int] = ..., stored_bytes: _Optional[int] = ..., oldest_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class CreateSubscriptionRequest(_message.Message):
    __slots__ = ("name", "uri", "max_samples", "max_bytes", "overflow", "max_stored_bytes", "remove_limits")
    NAME_FIELD_NUMBER: _ClassVar[int]
    URI_FIELD_NUMBER: _ClassVar[int]
    MAX_SAMPLES_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    OVERFLOW_FIELD_NUMBER: _ClassVar[int]
    MAX_STORED_BYTES_FIELD_NUMBER: _ClassVar[int]
    REMOVE_LIMITS_FIELD_NUMBER: _ClassVar[int]
    name: str
    uri: str
    max_samples: int
    max_bytes: int
    overflow: Overflow
    max_stored_bytes: int
    remove_limits: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., uri: _Optional[str] = ..., max_samples: _Optional[int] = ..., max_bytes: _Optional[int] = ..., overflow: _Optional[_Union[Overflow, str]] = ..., max_stored_bytes: _Optional[int] = ..., remove_limits: _Optional[_Iterable[str]] = ...) -> None: ...

class CreateSubscriptionResponse(_message.Message):
    __slots__ = ("subscription",)
    SUBSCRIPTION_FIELD_NUMBER: _ClassVar[int]
    subscription: SubscriptionStatus
    def __init__(self, subscription: _Optional[_Union[SubscriptionStatus, _Mapping]] = ...) -> None: ...

class GetSubscriptionRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class GetSubscriptionResponse(_message.Message):
    __slots__ = ("subscription",)
    SUBSCRIPTION_FIELD_NUMBER: _ClassVar[int]
    subscription: SubscriptionStatus
    def __init__(self, subscription: _Optional[_Union[SubscriptionStatus, _Mapping]] = ...) -> None: ...

class ListSubscriptionsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListSubscriptionsResponse(_message.Message):
    __slots__ = ("subscriptions", "replicas")
    SUBSCRIPTIONS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    subscriptions: _containers.RepeatedCompositeFieldContainer[SubscriptionStatus]
    replicas: int
    def __init__(self, subscriptions: _Optional[_Iterable[_Union[SubscriptionStatus, _Mapping]]] = ..., replicas: _Optional[int] = ...) -> None: ...

class DeleteSubscriptionRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class DeleteSubscriptionResponse(_message.Message):
    __slots__ = ("samples",)
    SAMPLES_FIELD_NUMBER: _ClassVar[int]
    samples: int
    def __init__(self, samples: _Optional[int] = ...) -> None: ...

class ConsumeRequest(_message.Message):
    __slots__ = ("name", "prefetch", "max_response_bytes")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PREFETCH_FIELD_NUMBER: _ClassVar[int]
    MAX_RESPONSE_BYTES_FIELD_NUMBER: _ClassVar[int]
    name: str
    prefetch: int
    max_response_bytes: int
    def __init__(self, name: _Optional[str] = ..., prefetch: _Optional[int] = ..., max_response_bytes: _Optional[int] = ...) -> None: ...

class ConsumeResponse(_message.Message):
    __slots__ = ("incarnation", "deliveries", "dropped")
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    incarnation: str
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    dropped: int
    def __init__(self, incarnation: _Optional[str] = ..., deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ..., dropped: _Optional[int] = ...) -> None: ...

class AcknowledgeRequest(_message.Message):
    __slots__ = ("name", "incarnation", "position")
    NAME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    name: str
    incarnation: str
    position: int
    def __init__(self, name: _Optional[str] = ..., incarnation: _Optional[str] = ..., position: _Optional[int] = ...) -> None: ...

class AcknowledgeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
