"""State shared by the components of a running queue: settings, backing queue, counters and commit waiters."""

from collections.abc import Callable, Sequence

from forebay.common.clock import Clock, wall_ms
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.registry import BUILT_IN
from forebay.store.backing.run import Run, Span, total
from forebay.store.queueing.commit.schedule import SETTLEMENT_SECONDS
from forebay.store.queueing.commit.waiters import CommitWaiter
from forebay.store.queueing.delivery.back_of_queue import BackOfQueue
from forebay.store.queueing.limits import QueueDepth
from forebay.store.queueing.message_errors import MessageErrors
from forebay.store.queueing.queue_status import QueueCounters
from forebay.store.queueing.selection.trace import Action, Trace, TracedBatch
from forebay.store.queueing.spec import QueueSpec

MESSAGE_OVERHEAD = 200
"""Estimated bytes of memory for one message's metadata in the queue and its index.

It does not apply to messages that are kept only on disk.
"""
RUN_OVERHEAD = 600
"""Estimated bytes of metadata for each batch of messages (run) in a queue, on top of the bytes per message.

A message that arrives alone is a batch of its own.
"""


class QueueCore:
    """The state that the components of one running queue share, such as its settings, storage and counters.

    `on_change` requests a commit, `on_lazy_change` requests one that may be delayed briefly, and `on_wake` wakes the
    queue's background task. `deliveries` is the Store's memory budget for reading and sending messages. `on_growth` is
    called with the bytes by which the queue's memory has grown.
    """

    def __init__(
        self,
        spec: QueueSpec,
        backing: BackingQueue,
        counters: QueueCounters,
        clock: Clock,
        *,
        on_change: Callable[[], None],
        on_lazy_change: Callable[..., None],
        on_wake: Callable[[], None],
        deliveries: TransferBudget,
        on_growth: Callable[[int], None],
        leads: Callable[[Callable[[], None]], bool],
    ) -> None:
        self.spec = spec
        self.backing = backing
        self.counters = counters
        self.clock = clock
        self.request_commit = on_change
        self.request_lazy_commit = on_lazy_change
        self.wake = on_wake
        self.deliveries = deliveries
        self.grew = on_growth
        self.leads = leads
        """Returns whether this pod is certainly still the primary, and otherwise calls its argument once it is.

        Until then, the queue must not deliver a message, let one expire, or expire itself.
        """
        self.waiting: list[CommitWaiter] = []
        """The objects to notify when the queue's next commit has completed, such as pending publisher confirms."""
        self.waiting_lazily: list[CommitWaiter] = []
        """The objects that wait for the queue's next commit, but allow it to be delayed briefly.

        They are notified after the urgent ones in `waiting`.
        """
        self.errors = MessageErrors(backing, durable=spec.durable)
        self.traces: tuple[Trace, ...] = ()
        """The running traces. Check that there are any before calling `trace`, so that they cost nothing otherwise."""
        self.back = BackOfQueue()
        """Requeued messages that wait behind the others.

        They count as ready, although the backing queue treats them as unacknowledged.
        """
        self.dead_lettering = 0
        """Number of messages that are being dead-lettered.

        Such a message stays in this queue until its dead letter is stored durably.
        """
        self.dead_lettering_bytes = 0
        self.parked = 0
        """Number of messages that wait to be dead-lettered and are kept only on disk, not in memory."""
        self.overhead: float | None = None
        """The estimated average size, in bytes, of the parts of a message other than its body.

        It is measured only for a size limit that counts only bodies, and is None until then.
        """
        self.uncommitted = 0
        """Number of published messages that are not committed yet. They become deliverable once they are."""
        self.uncommitted_bytes = 0
        self.may_expire = len(backing) > 0 or spec.implementation != BUILT_IN
        """Whether the queue may contain a message with an expiry time. If False, it certainly has none."""
        self.defers_expiry = False
        """Whether the queue currently lets no messages expire.

        A TTL from a policy does not apply while a reader has claimed exclusive use of the queue. Messages from before
        the claim may already have an expiry time from that TTL, so expiry is suspended until they are gone.
        """

    @property
    def now_ms(self) -> int:
        """The current time in Unix milliseconds."""
        return wall_ms(self.clock)

    @property
    def messages(self) -> int:
        """The number of messages in all states."""
        return self.uncommitted + len(self.backing) + self.backing.unacked

    @property
    def message_bytes(self) -> int:
        """The total size in bytes of the messages in all states."""
        return self.uncommitted_bytes + self.backing.octets + self.backing.unacked_octets

    @property
    def ready(self) -> int:
        """The number of messages that are ready for delivery, including requeued ones at the back of the queue."""
        return len(self.backing) + self.back.count

    @property
    def ready_bytes(self) -> int:
        """The total size in bytes of the ready messages."""
        return self.backing.octets + self.back.size_bytes

    @property
    def depth(self) -> QueueDepth:
        """The counts that the length limits apply to when a message arrives."""
        return QueueDepth(
            self.ready + self.uncommitted,
            self.ready_bytes + self.uncommitted_bytes,
            self.backing.unacked - self.back.count - self.dead_lettering,
            self.backing.unacked_octets - self.back.size_bytes - self.dead_lettering_bytes,
        )

    def wait(self, waiter: CommitWaiter) -> None:
        """Notify a waiter once all changes so far are committed."""
        self.waiting.append(waiter)
        self.request_commit()

    def wait_lazily(self, waiter: CommitWaiter) -> None:
        """Like `wait`, but allow the commit to be delayed briefly."""
        self.waiting_lazily.append(waiter)
        self.request_lazy_commit(SETTLEMENT_SECONDS)

    def take_waiters(self) -> list[CommitWaiter]:
        """Remove and return all objects that wait for the queue's next commit.

        Those that allow the commit to be delayed come last.
        """
        waiters = self.waiting + self.waiting_lazily
        self.waiting.clear()
        self.waiting_lazily.clear()
        return waiters

    def ack(self, spans: Sequence[Span]) -> None:
        """Acknowledge messages that were taken from the queue, which removes them."""
        self.backing.ack(spans)
        if self.errors.by_message:
            self.errors.forget(spans)
        self.request_lazy_commit()

    def trace(self, action: Action, runs: Sequence[Run]) -> None:
        """Tell the running traces what has happened to stored messages."""
        for run in runs:
            position = self.backing.position(run.span)
            self._add_to_traces(TracedBatch(action, self.now_ms, position, len(run), run.contents, run.deliveries))

    def trace_contents(self, action: Action, spans: Sequence[Span] | None, contents: Sequence[bytes]) -> None:
        """Like `trace`, for serialized messages in the order of `spans`, which is None if they are not stored."""
        if spans is None and contents:
            self._add_to_traces(TracedBatch(action, self.now_ms, None, len(contents), contents))
        at = 0
        for span in spans or ():
            part = contents[at : (at := at + span.count)]
            self._add_to_traces(TracedBatch(action, self.now_ms, self.backing.position(span), span.count, part))

    def _add_to_traces(self, batch: TracedBatch) -> None:
        for trace in self.traces:
            trace.add(batch)

    def begin_dead_lettering(self, runs: Sequence[Run]) -> None:
        """Count messages that were taken from the queue as awaiting dead-lettering."""
        self.dead_lettering += total(runs)
        self.dead_lettering_bytes += sum(run.size_bytes for run in runs)

    def end_dead_lettering(self, runs: Sequence[Run]) -> None:
        """Stop counting these messages as awaiting dead-lettering."""
        self.dead_lettering -= total(runs)
        self.dead_lettering_bytes -= sum(run.size_bytes for run in runs)
