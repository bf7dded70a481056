"""The hub's publisher session: validates sequence numbers, routes batches, and returns confirms in order."""

from collections.abc import Callable
from operator import lt

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.errors import FieldViolation, InvalidArgumentError, UnavailableError, invalid_field
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.messages import Messages
from forebay.store.queueing.publishing.pending_confirm import (
    CONFIRMED,
    DUPLICATE,
    FORWARDED,
    REFUSED,
    TOO_LARGE,
    UNROUTED,
    ConfirmWindow,
    Fault,
    OutcomeRange,
    PendingConfirm,
)
from forebay.store.replication.minimum_replicas import MinimumReplicas

MAX_SEQUENCE_NUMBER = (1 << 64) - 1
MAX_PUBLISHER_LENGTH = 255
UNCONFIRMED_OVERHEAD = 200
"""Estimated bytes of metadata per unconfirmed message."""

_OUTCOMES = {
    UNROUTED: pb.OUTCOME_UNROUTED,
    FORWARDED: pb.OUTCOME_UNROUTED,
    DUPLICATE: pb.OUTCOME_DUPLICATE,
    CONFIRMED: pb.OUTCOME_CONFIRMED,
    REFUSED: pb.OUTCOME_REFUSED,
    TOO_LARGE: pb.OUTCOME_REFUSED,
}

Publish = Callable[[IncomingBatch, PendingConfirm, bytes, int], int]
"""Routes a batch; see `MessageRouter.publish`."""


class HubPublisher:
    """A `PublisherSession` that publishes through the router."""

    def __init__(
        self,
        name: str,
        wake: Callable[[], None],
        publish: Publish,
        read: Callable[[Messages, str, int], IncomingBatch],
        closed: Callable[["HubPublisher"], None],
        pin: Callable[[int], None],
        minimum: MinimumReplicas,
    ) -> None:
        """`read` validates messages and converts them to columns. `closed` is called by `close`.

        `pin` is called with the memory of each batch, and with its negative once the batch has its outcomes.
        """
        self.wake = wake
        """Called when `take` has outcomes or `unconfirmed_bytes` decreases."""
        self.unconfirmed_bytes = 0
        self._name = name
        self._publish = publish
        self._read = read
        self._closed = closed
        self._pin = pin
        self._minimum = minimum
        self._window = ConfirmWindow()
        self._next: int | None = None
        self._first = 0
        self._submitted = 0

    @property
    def unconfirmed(self) -> int:
        """Number of messages whose outcome has not been taken yet."""
        return self._window.count + self._submitted

    def open(self, name: str) -> None:
        """See `PublisherSession`."""
        if len(name) > MAX_PUBLISHER_LENGTH:
            problem = f"has {len(name)} characters: use at most {MAX_PUBLISHER_LENGTH}"
            raise InvalidArgumentError(f"publisher {problem}", violations=[FieldViolation("publisher", problem)])
        self._name = name

    def publish(self, first: int, messages: Messages) -> None:
        """See `PublisherSession`."""
        self._check(first, len(messages))
        if origin := messages.origin:
            _check_origin(origin, len(messages))
        incoming = self._read(messages, self._name, first)
        if self._next is None:
            self._first = first
        self._next = first + len(incoming)
        confirm = PendingConfirm(first, len(incoming), incoming.size_bytes, self._done)
        self.unconfirmed_bytes += confirm.size_bytes
        self._pin(confirm.size_bytes + UNCONFIRMED_OVERHEAD * confirm.count)
        self._window.add(confirm)
        name = origin.publisher if origin else self._name
        self._first = self._publish(incoming, confirm, name.encode(), self._first)

    @property
    def may_confirm(self) -> bool:
        """Whether enough replicas are in sync to report outcomes. `wake` is called when that changes."""
        return not self._minimum.problem

    def submit(self, messages: Messages, done: Callable[[PendingConfirm], None]) -> PendingConfirm:
        """Like `publish`, without a place in a stream. Returns the outcomes, which `done` gets once all are known."""

        def finish(confirm: PendingConfirm) -> None:
            self._submitted -= count
            self._pin(-pinned)
            done(confirm)

        incoming = self._read(messages, "", 0)
        count = len(incoming.contents)
        pinned = incoming.size_bytes + UNCONFIRMED_OVERHEAD * count
        self._submitted += count
        self._pin(pinned)
        name = messages.origin.publisher.encode() if messages.origin else b""
        confirm = PendingConfirm(0, count, incoming.size_bytes, finish)
        self._publish(incoming, confirm, name, 0)
        return confirm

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
        self._pin(-confirm.size_bytes - UNCONFIRMED_OVERHEAD * confirm.count)
        self.wake()

    def take(self) -> list[pb.Confirm]:
        """See `PublisherSession`. Outcomes are held back while too few replicas are in sync."""
        if not self._minimum.problem:
            return list(map(_confirm, self._window.take()))
        if self._minimum.ended:
            raise UnavailableError("the store is shutting down: republish the unconfirmed messages", retry_after=0.1)
        return []

    def close(self) -> None:
        """See `PublisherSession`."""
        self.wake = lambda: None
        self._closed(self)


def _confirm(run: OutcomeRange) -> pb.Confirm:
    return pb.Confirm(
        first=run.first,
        count=run.count,
        outcome=_OUTCOMES[run.outcome],
        reason=run.reason,
        too_large=run.outcome == TOO_LARGE,
        code=run.reason.code if isinstance(run.reason, Fault) else 0,
        forwarded=run.outcome == FORWARDED,
    )


def _check_origin(origin: pb.Origin, count: int) -> None:
    if not 0 < len(origin.publisher) <= MAX_PUBLISHER_LENGTH:
        raise invalid_field(
            "origin.publisher", f"has {len(origin.publisher)} characters: use 1 to {MAX_PUBLISHER_LENGTH}"
        )
    numbers = list(origin.numbers)
    if len(numbers) != count:
        raise invalid_field("origin.numbers", f"has {len(numbers)} numbers for {count} messages: send one for each")
    if not all(map(lt, numbers, numbers[1:])):
        raise invalid_field("origin.numbers", "is not strictly ascending: start a new request where the numbers fall")
