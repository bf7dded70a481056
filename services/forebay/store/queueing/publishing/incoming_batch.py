"""A published batch in columnar form: the bytes to store, and the attributes that queues need."""

from array import array
from collections.abc import Iterator, Sequence, Set
from copy import copy, deepcopy
from functools import cached_property, lru_cache
from hashlib import blake2b
from itertools import groupby
from operator import add, attrgetter, methodcaller
from zlib import crc32

from forebay.common.grpc import proto_wire
from forebay.msgstore import embeds
from forebay.msgstore.queue_index.records import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.arrivals import Arrivals
from forebay.store.queueing import expiry
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.numbering import NumberedRun

ID_DIGEST_BYTES = 16
"""Size in bytes of the hash of a message ID. It is large enough that collisions are negligible."""

_MESSAGE_ID = attrgetter("message_id")
_TRANSIENT = attrgetter("transient")
_HAS_TTL = methodcaller("HasField", "ttl_ms")
_FIELDS = {name: field.number for name, field in pb.Message.DESCRIPTOR.fields_by_name.items()}
_TAKEN = proto_wire.tag(_FIELDS["taken_ms"], proto_wire.VARINT)
_NUMBER = proto_wire.tag(_FIELDS["number"], proto_wire.VARINT)
_ANONYMOUS = proto_wire.field_header(_FIELDS["publisher"], 0) + _NUMBER + b"\0"
_cached_varint = lru_cache(maxsize=1)(proto_wire.varint)


class IncomingBatch:
    """A batch of published messages, prepared for storage in queues. It may combine several publishers.

    Messages are identified by their zero-based position in the batch.
    """

    def __init__(self, messages: Messages, taken_ms: int, *, letters: bool = False, due: bool = False) -> None:
        """Prepare published messages for storage, by appending the fields that the Store sets.

        `letters` says that the messages are dead letters, which keep their `deaths` history. `letters` and `due`
        together say that they are delayed messages whose delay has ended.
        """
        self.taken_ms = taken_ms
        self.messages = messages
        self.letters = letters
        self.due = due
        self.oversized: dict[int, str] = {}
        """Refusal reason for each message above the maximum size, by position."""
        count = len(messages.contents)
        self.positions = range(count)
        """The zero-based indexes of all messages in the batch."""
        address = None if messages.targets else messages.plain_address
        contents = messages.contents
        if address is None:
            contents = contents if letters or messages.publisher.is_trusted else _without_server_fields(messages)
        origin = messages.origin
        self.numbers = list(origin.numbers) if origin else None
        """The sequence number of each message, or None unless the request lists them explicitly.

        A Shovel or a Send call lists them.
        """
        self.origin_name = origin.publisher.encode() if origin else b""
        self.runs = messages.runs
        self._run_at: list[NumberedRun | None] = []
        """For each message in the batch, the `NumberedRun` (one named publisher's section) that contains it.

        The entry is None if the message's publisher has no name. The list is empty if one publisher sent the whole
        batch, or if the batch has no such sections.
        """
        self.needs_commit = bool(origin or self.runs or letters)
        """Whether the batch may be confirmed only after a commit, even if its messages are transient.

        That is so for dead letters, and for messages with sequence numbers.
        """
        if origin:
            fields = server_fields(taken_ms, origin.publisher, 0, count, self.numbers)
        elif self.runs:
            fields = self._number_runs()
        else:
            fields = [_taken_field(taken_ms) + _ANONYMOUS] * count
        self.contents = [*map(add, contents, fields, strict=False)]
        """Each message of the batch in serialized form, as the queues store it."""
        self.sizes = array("I", map(len, self.contents))
        self.size_bytes = sum(self.sizes)
        self.largest = max(self.sizes)
        """The size in bytes of the largest serialized message in the batch."""
        self.ttls = None if address is not None else _ttls(messages.read)
        """Per-message TTLs in milliseconds; None if no message has one."""
        self.transients = bytes(count) if address is not None else bytes(map(_TRANSIENT, messages.read))
        self.ids: list[bytes] = []
        """The Store's internal 16-byte ID for each message. `MessageRouter` assigns them."""
        self.untaken: Sequence[int] = ()
        """The ascending sequence numbers of the messages in this batch that no queue has accepted.

        `MessageRouter` sets it, and only if the request lists each message's number explicitly.
        """

    def __len__(self) -> int:
        return len(self.contents)

    def _number_runs(self) -> list[bytes]:
        """Encode each message's arrival time, publisher name and sequence number, as protobuf fields.

        Also record which named publisher sent each message.
        """
        count = len(self.positions)
        if len((run := self.runs[0]).positions) == count:
            return server_fields(self.taken_ms, run.numbering.name, run.base, count)
        fields = [_taken_field(self.taken_ms) + _ANONYMOUS] * count
        self._run_at = [None] * count
        for run in self.runs:
            start, stop = run.positions.start, run.positions.stop
            fields[start:stop] = server_fields(self.taken_ms, run.numbering.name, run.base + start, stop - start)
            self._run_at[start:stop] = [run] * (stop - start)
        return fields

    def by_run(self, positions: Sequence[int]) -> dict[NumberedRun, Sequence[int]]:
        """Group messages of this batch by the publisher stream that sent them.

        `positions` has their indexes in the batch, ascending. Messages from publishers without a name are left out.
        """
        if not self._run_at:
            return {self.runs[0]: positions} if positions else {}
        if positions and (run := self._run_at[positions[0]]) and positions[-1] in run.positions:
            return {run: positions}
        return {run: list(group) for run, group in groupby(positions, self._run_at.__getitem__) if run}

    def fingerprints(self, positions: Sequence[int]) -> Iterator[tuple[bytes, Sequence[int], list[tuple[int, int]]]]:
        """Yield the checksums with which a queue verifies duplicates, grouped by publisher.

        `positions` has the ascending indexes of the messages in the batch. Each result has a publisher's name, the
        indexes of its messages, and their (sequence number, checksum) pairs. Unless the request lists its sequence
        numbers explicitly, publishers whose duplicates are not verified are left out.
        """
        if self.numbers and positions:
            yield self.origin_name, positions, [(self.numbers[at], self._checksums[at] or 1) for at in positions]
            return
        for run, own in self.by_run(positions).items():
            if run.numbering.verified:
                yield run.numbering.key, own, [(run.base + at, self._checksums[at] or 1) for at in own]

    @cached_property
    def _checksums(self) -> list[int]:
        messages = self.messages
        is_canonical = not messages.targets and messages.plain_address is not None
        return list(map(crc32, messages.contents if is_canonical else map(_identifying_bytes, messages.read)))

    @property
    def has_ids(self) -> bool:
        """Whether any message has an ID that a queue may use for deduplication. Dead letters' IDs do not count."""
        if self.letters and not self.due:
            return False
        return self.messages.publisher.is_deduplicated_by_id and any(self._id_digests)

    def id_digests(self, positions: Sequence[int]) -> Sequence[bytes]:
        """Return a hash of the message ID for each of these indexes in the batch.

        The hash is empty for a message without an ID.
        """
        digests = self._id_digests
        return digests if len(positions) == len(digests) else [digests[at] for at in positions]

    @cached_property
    def _id_digests(self) -> list[bytes]:
        messages = self.messages
        if not messages.targets and messages.plain_address is not None:
            return [b""] * len(self)
        whole = map(pb.Message.FromString, messages.contents) if messages.publisher.is_trusted else messages.read
        ids = map(_MESSAGE_ID, whole)
        return [blake2b(id.encode(), digest_size=ID_DIGEST_BYTES).digest() if id else b"" for id in ids]

    def whole_message(self, position: int) -> pb.Message:
        """Parse and return the complete message at this index in the batch.

        The parsed messages in `messages.read` may have only some of the fields that the publisher set.
        """
        return pb.Message.FromString(self.messages.contents[position])

    def with_messages(self, messages: Messages) -> IncomingBatch:
        """Return a copy of this batch that stores `messages`, which are edited versions of the original messages."""
        batch = copy(self)
        batch.messages = messages
        batch.contents = messages.contents
        batch.sizes = array("I", map(len, batch.contents))
        batch.size_bytes = sum(batch.sizes)
        batch.largest = max(batch.sizes)
        return batch

    def embedded(self, queues: Sequence[int]) -> list[bool]:
        """Return for each message whether to store it in the queue's index, rather than in the message store.

        That depends on its size and on its number of target queues, which is given in `queues`.
        """
        if queues.count(queues[0]) == len(queues):
            if embeds(self.largest, queues[0]):
                return [True] * len(queues)
            if not embeds(0, queues[0]):
                return [False] * len(queues)
        return list(map(embeds, self.sizes, queues, strict=False))

    def arrivals(
        self,
        positions: Sequence[int],
        embedded: Sequence[bool],
        *,
        ttl_ms: int | None,
        durable: bool,
        priorities: bool,
        overdue: Set[int] = frozenset(),
        always_persistent: bool = False,
        delays: bool = False,
        expires: bool = True,
    ) -> Arrivals:
        """Return the messages at these positions in the form that one queue's storage accepts (`Arrivals`).

        - `embedded` says for each message of the batch whether it is stored in the queue's index. It is empty if all
          are.
        - `ttl_ms` is the queue's message TTL. If `expires` is False, no TTL applies.
        - `overdue` has the positions of the messages to enqueue as already expired.
        - `delays` is for the delay queue, where a message expires when its delay ends.
        """
        if len(positions) == len(self.contents):
            arrivals = Arrivals(self.contents, self.ids, self.sizes)
        else:
            arrivals = Arrivals([], [], self.sizes[:0])
            for position in positions:
                arrivals.contents.append(self.contents[position])
                arrivals.ids.append(self.ids[position])
                arrivals.sizes.append(self.sizes[position])
        if embedded and not all(map(embedded.__getitem__, positions)):
            arrivals.stored = bytes([not embedded[position] for position in positions])
        if delays:
            arrivals.expiries = self._due_times(positions)
        elif expires and (ttl_ms is not None or self.ttls):
            arrivals.expiries = self._expiries(positions, ttl_ms, overdue)
        if priorities:
            arrivals.priorities = [self.messages.read[position].priority for position in positions]
        if durable and not always_persistent and 0 not in self.transients:
            arrivals.persistent = False
        elif durable and not always_persistent and 1 in self.transients:
            persistent = bytes([not self.transients[position] for position in positions])
            arrivals.persistent = persistent if 1 in persistent else False
        else:
            arrivals.persistent = durable or always_persistent
        return arrivals

    def _due_times(self, positions: Sequence[int]) -> array[int]:
        return array("Q", [self.taken_ms + self.messages.read[position].delay_ms for position in positions])

    def _expiries(self, positions: Sequence[int], ttl_ms: int | None, overdue: Set[int]) -> array[int]:
        times = expiry.expiries(self.taken_ms, ttl_ms, self.ttls, positions)
        if overdue:
            times = [self.taken_ms if at in overdue else time for at, time in zip(positions, times, strict=True)]
        return array("Q", times)


def server_fields(
    taken_ms: int, publisher: str, first: int, count: int, numbers: Sequence[int] | None = None
) -> list[bytes]:
    """Return, for each of `count` messages, its encoded arrival time, publisher name and sequence number.

    The Store appends these protobuf fields to the serialized message, which overrides any values that the publisher
    set.
    """
    name = publisher.encode()
    ends = _taken_field(taken_ms) + proto_wire.field_header(_FIELDS["publisher"], len(name)) + name + _NUMBER
    if numbers:
        return [field for run in ranges(numbers) for field in proto_wire.varints(run.start, len(run), ends)]
    return proto_wire.varints(first, count, ends) if publisher else [ends + b"\0"] * count


def _taken_field(taken_ms: int) -> bytes:
    """Encode a message's arrival time as the protobuf field `taken_ms`.

    The higher bytes of the varint change only every 128 milliseconds, so their encoding is cached.
    """
    if high := taken_ms >> 7:
        return b"%b%c%b" % (_TAKEN, taken_ms & 0x7F | 0x80, _cached_varint(high))
    return _TAKEN + proto_wire.varint(taken_ms)


def _without_server_fields(messages: Messages) -> list[bytes]:
    """Return the serialized messages without the fields `only_queue`, `deaths` and `mqtt`.

    Publishers may not store these fields. As an exception, `mqtt` is kept if it marks the message as forwarded from
    elsewhere. It is then validated separately.
    """
    contents = messages.contents
    if not any(message.deaths or message.only_queue or message.HasField("mqtt") for message in messages.read):
        return contents
    return [
        _stripped(message) if message.deaths or message.only_queue or message.HasField("mqtt") else content
        for message, content in zip(messages.read, contents, strict=True)
    ]


def _stripped(message: pb.Message) -> bytes:
    stripped = pb.Message()
    stripped.CopyFrom(message)
    stripped.ClearField("deaths")
    stripped.ClearField("only_queue")
    if not message.mqtt.forwarded:
        stripped.ClearField("mqtt")
    return stripped.SerializeToString()


def _identifying_bytes(message: pb.Message) -> bytes:
    """Serialize a message for its checksum, without the fields that may differ when it is sent again.

    Those are the trace headers, and the remaining TTL and delay.
    """
    headers = message.headers
    if message.HasField("ttl_ms") or message.delay_ms or "traceparent" in headers or "tracestate" in headers:
        message = deepcopy(message)
        message.ClearField("ttl_ms")
        message.ClearField("delay_ms")
        message.headers.pop("traceparent", None)
        message.headers.pop("tracestate", None)
    # A client may encode the headers in any order.
    return message.SerializeToString(deterministic=True)


def _ttls(messages: Sequence[pb.Message]) -> list[int | None] | None:
    if not any(map(_HAS_TTL, messages)):
        return None
    return [message.ttl_ms if _HAS_TTL(message) else None for message in messages]
