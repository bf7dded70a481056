"""State shared by the components of a running queue: settings, backing queue, counters and commit waiters."""

from collections.abc import Callable, Sequence

from forebay.runtime.clock import Clock, wall_ms
from forebay.runtime.transfer_budget import TransferBudget
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.registry import BUILT_IN
from forebay.store.backing.run import Run, Span, total
from forebay.store.queueing.commit.schedule import SETTLEMENT_SECONDS
from forebay.store.queueing.commit.waiters import CommitWaiter
from forebay.store.queueing.delivery.back_of_queue import BackOfQueue
from forebay.store.queueing.limits import QueueDepth
from forebay.store.queueing.queue_status import QueueCounters
from forebay.store.queueing.spec import QueueSpec

MESSAGE_OVERHEAD = 200
"""Estimated bytes of metadata per message outside delta, in the queue and its index."""
RUN_OVERHEAD = 600
"""Estimated further bytes per run. A message that arrives alone in its queue is a run of its own."""


class QueueCore:
    """The shared state of one queue.

    `on_change` requests a commit, `on_lazy_change` requests one that may be delayed briefly, and `on_wake` wakes the
    queue's background task. `deliveries` is the store's budget for reading and sending messages, and `on_growth`
    receives the bytes by which the queue's memory has grown.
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
        self.waiting: list[CommitWaiter] = []
        """Waiters to notify after the next commit."""
        self.waiting_lazily: list[CommitWaiter] = []
        """Waiters to notify after those."""
        self.back = BackOfQueue()
        """Requeued messages that wait behind the others. They count as ready, although the backing queue holds them."""
        self.dead_lettering = 0
        """Number of messages held until their dead letters are durable."""
        self.dead_lettering_bytes = 0
        self.parked = 0
        """Those of `dead_lettering` that are only on disk."""
        self.overhead: float | None = None
        """The average bytes of a message other than its body, once a limit on the size of bodies has needed it."""
        self.uncommitted = 0
        """Number of published messages that become ready with their commit."""
        self.uncommitted_bytes = 0
        self.may_expire = len(backing) > 0 or spec.implementation != BUILT_IN
        """False for as long as no message can have an expiry."""
        self.defers_expiry = False
        """True while a claim protects messages that may have got their expiry from a policy."""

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
        """Their size."""
        return self.uncommitted_bytes + self.backing.octets + self.backing.unacked_octets

    @property
    def ready(self) -> int:
        """The number of messages that wait only for a consumer, or for the messages ahead of them."""
        return len(self.backing) + self.back.count

    @property
    def ready_bytes(self) -> int:
        """Their size."""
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
        """Remove and return all waiters, the urgent ones first."""
        waiters = self.waiting + self.waiting_lazily
        self.waiting.clear()
        self.waiting_lazily.clear()
        return waiters

    def ack(self, spans: Sequence[Span]) -> None:
        """Remove held messages."""
        self.backing.ack(spans)
        self.request_lazy_commit()

    def begin_dead_lettering(self, runs: Sequence[Run]) -> None:
        """Count held messages as awaiting dead-lettering."""
        self.dead_lettering += total(runs)
        self.dead_lettering_bytes += sum(run.size_bytes for run in runs)

    def end_dead_lettering(self, runs: Sequence[Run]) -> None:
        """Stop counting these messages as awaiting dead-lettering."""
        self.dead_lettering -= total(runs)
        self.dead_lettering_bytes -= sum(run.size_bytes for run in runs)
