"""Publishes for one gRPC stream: validates its sequence numbers, and returns its confirms in order."""

from collections.abc import Sequence
from operator import lt

from forebay.common.errors import FieldViolation, InvalidArgumentError, invalid_field
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.requests import Request
from forebay.store.broker.shared_publisher import SharedPublisher
from forebay.store.queueing.publishing.held_keys import MAX_RETURNED, HeldKeys
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.numbering import Numbering
from forebay.store.queueing.publishing.pending_confirm import (
    CONFIRMED,
    DUPLICATE,
    FORWARDED,
    REFUSED,
    TOO_LARGE,
    TRANSIENT,
    UNROUTED,
    ConfirmWindow,
    Fault,
    Full,
    OutcomeRange,
    PendingConfirm,
)
from forebay.store.queueing.publishing.session import HubPublisher

MAX_SEQUENCE_NUMBER = (1 << 64) - 1
MAX_PUBLISHER_LENGTH = 255
NOT_DURABLE = "a restart loses it: to keep it, declare the queue as durable, and do not set transient in the message"

_OUTCOMES = {
    UNROUTED: pb.OUTCOME_UNROUTED,
    FORWARDED: pb.OUTCOME_UNROUTED,
    DUPLICATE: pb.OUTCOME_DUPLICATE,
    TRANSIENT: pb.OUTCOME_CONFIRMED,
    CONFIRMED: pb.OUTCOME_CONFIRMED,
    REFUSED: pb.OUTCOME_REFUSED,
    TOO_LARGE: pb.OUTCOME_REFUSED,
}


class StreamPublisher:
    """The `PublisherSession` of one gRPC stream, which publishes through the `SharedPublisher`."""

    def __init__(self, shared: SharedPublisher, session: HubPublisher) -> None:
        """Create the publisher for one gRPC stream.

        It calls `session.wake` when `take` has new confirms to return, or when `unconfirmed_bytes` decreases.
        """
        self.unconfirmed_bytes = 0
        self._shared = shared
        self._session = session
        self._name = ""
        self._numbering: Numbering | None = None
        self._held_keys: HeldKeys | None = None
        self._window = ConfirmWindow()
        self._next: int | None = None

    @property
    def unconfirmed(self) -> int:
        """Number of published messages whose outcome `take` has not returned yet."""
        return self._window.count

    def open(self, name: str) -> None:
        """Set the publisher's name, by which queues deduplicate its messages. Call it before the first batch."""
        if len(name) > MAX_PUBLISHER_LENGTH:
            problem = f"has {len(name)} characters: use at most {MAX_PUBLISHER_LENGTH}"
            raise InvalidArgumentError(f"publisher {problem}", violations=[FieldViolation("publisher", problem)])
        self._name = name

    def keep_key_order(self, held_keys: Sequence[int]) -> None:
        """Turn on ordering by key: after a message is refused, later ones with its ordering key are refused too.

        This keeps them from overtaking the refused message. For a stream that continues a broken one, `held_keys`
        identifies the keys that are already blocked in this way. See `PublishRequest.keep_key_order` and
        `PublishRequest.held_keys`.
        """
        if not self._name:
            raise invalid_field("keep_key_order", "is set without a publisher: set a name, which may be random")
        if len(held_keys) > MAX_RETURNED:
            raise invalid_field("held_keys", f"has {len(held_keys)} entries: send at most {MAX_RETURNED}, or only 0")
        self._held_keys = HeldKeys(held_keys)

    async def route(self, messages: Messages) -> None:
        """Find the queues of a batch's messages in turns. See `PublisherSession`."""
        await self._shared.route(messages)

    def publish(self, first: int, messages: Messages) -> None:
        """Publish a batch whose first message has sequence number `first`. See `PublisherSession`."""
        count = len(messages.contents)
        if first != self._next or first + count > MAX_SEQUENCE_NUMBER:
            self._check(first, count)
        if messages.origin:
            _check_origin(messages.origin, count)
            if self._held_keys:
                raise invalid_field("origin", "is set in a stream with keep_key_order: omit one of them")
        if self._name and self._next is None:
            self._numbering = Numbering(self._name, self._name.encode(), first, messages.verified, self._held_keys)
        confirm = PendingConfirm(first, count, sum(map(len, messages.contents)), self._done)
        request = Request(messages, confirm, None if messages.origin else self._numbering)
        # A reconnect must not share a batch with the stream that it replaces, or their duplicates would be stored.
        self._shared.publish_request(request, self._name or self)
        self._next = first + count
        self.unconfirmed_bytes += confirm.size_bytes
        self._window.add(confirm)

    def _check(self, first: int, count: int) -> None:
        if self._next is not None and first != self._next:
            raise invalid_field(
                "first",
                f"{first} is not the next number: expected {self._next}, as a stream's numbers must be consecutive",
            )
        if first + count - 1 > MAX_SEQUENCE_NUMBER:
            raise invalid_field(
                "first", f"{first} is too high: the last number of a batch must not exceed {MAX_SEQUENCE_NUMBER}"
            )

    def _done(self, confirm: PendingConfirm) -> None:
        self.unconfirmed_bytes -= confirm.size_bytes
        self._session.unconfirmed += confirm.count
        self._session.wake()

    def take(self) -> list[pb.Confirm]:
        """Return the confirms that have become ready since the last call, in publish order.

        None are returned while too few replicas are in sync. See `PublisherSession`.
        """
        if not self._session.check_may_confirm():
            return []
        before = self._window.count
        runs = self._window.take()
        self._session.unconfirmed -= before - self._window.count
        confirms = list(map(to_confirm, runs))
        if self._held_keys and not self._held_keys.is_empty:
            for confirm in confirms:
                confirm.held_keys.extend(self._held_keys.take_unreported(confirm.first + confirm.count))
        return confirms

    def close(self) -> None:
        """Release the session after its stream has ended."""
        self._session.close()


def to_confirm(run: OutcomeRange) -> pb.Confirm:
    """Convert the common outcome of consecutive published messages to a protobuf `Confirm`."""
    confirm = pb.Confirm(first=run.first, count=run.count, outcome=_OUTCOMES[run.outcome])
    if run.outcome == TRANSIENT:
        confirm.transient, confirm.reason = True, NOT_DURABLE
    elif run.outcome != CONFIRMED:
        confirm.reason = run.reason
        confirm.too_large = run.outcome == TOO_LARGE
        confirm.code = run.reason.code if isinstance(run.reason, Fault) else 0
        confirm.forwarded = run.outcome == FORWARDED
        confirm.full = run.outcome == REFUSED and isinstance(run.reason, Full)
        confirm.may_arrive = run.may_arrive
    return confirm


def _check_origin(origin: pb.Origin, count: int) -> None:
    if not 0 < len(origin.publisher) <= MAX_PUBLISHER_LENGTH:
        raise invalid_field(
            "origin.publisher", f"has {len(origin.publisher)} characters: use 1 to {MAX_PUBLISHER_LENGTH}"
        )
    numbers = list(origin.numbers)
    if len(numbers) != count:
        raise invalid_field("origin.numbers", f"has {len(numbers)} numbers for {count} messages: send one for each")
    if not all(map(lt, numbers, numbers[1:], strict=False)):
        raise invalid_field("origin.numbers", "is not strictly ascending: start a new request where the numbers fall")
