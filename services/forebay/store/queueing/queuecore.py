"""What the parts of a queue at work share: what it is to be, where its messages are, and who waits for the disk."""

from collections.abc import Callable, Sequence

from forebay.runtime.clock import Clock
from forebay.store.backing.protocol import BackingQueue
from forebay.store.backing.run import Run, Span, total
from forebay.store.queueing.group_committer import CommitWaiter
from forebay.store.queueing.limits import QueueDepth
from forebay.store.queueing.queue_status import QueueCounters
from forebay.store.queueing.spec import QueueSpec


class QueueCore:
    """One queue. touched: called when there is something for a round. touched_soon: when that may wait a moment.

    stirred: called when its chores have something to do.
    """

    def __init__(
        self,
        spec: QueueSpec,
        backing: BackingQueue,
        counters: QueueCounters,
        clock: Clock,
        *,
        on_change: Callable[[], None],
        on_lazy_change: Callable[[], None],
        on_wake: Callable[[], None],
    ) -> None:
        self.spec = spec
        self.backing = backing
        self.counters = counters
        self.clock = clock
        self.request_commit = on_change
        self.request_lazy_commit = on_lazy_change
        self.wake = on_wake
        self.waiting: list[CommitWaiter] = []
        """Those whom the next round tells."""
        self.dead_lettering = 0
        """Messages that are held till their dead letters are safe."""
        self.dead_lettering_bytes = 0
        self.uncommitted = 0
        """Messages that came in and are not ready before the round that has them."""
        self.uncommitted_bytes = 0

    @property
    def now_ms(self) -> int:
        """The time, in milliseconds since the epoch."""
        return int(self.clock.wall() * 1000)

    @property
    def depth(self) -> QueueDepth:
        """What the limits are about, for a message that comes in."""
        backing = self.backing
        return QueueDepth(
            len(backing) + self.uncommitted,
            backing.octets + self.uncommitted_bytes,
            backing.unacked - self.dead_lettering,
            backing.unacked_octets - self.dead_lettering_bytes,
        )

    def wait(self, waiter: CommitWaiter) -> None:
        """Tell somebody when all that happened up to now is safe."""
        self.waiting.append(waiter)
        self.request_commit()

    def wait_lazily(self, waiter: CommitWaiter) -> None:
        """The same, for somebody whom a moment more does not hold up."""
        self.waiting.append(waiter)
        self.request_lazy_commit()

    def ack(self, spans: Sequence[Span]) -> None:
        """Held messages are done with."""
        self.backing.ack(spans)
        self.request_lazy_commit()

    def begin_dead_lettering(self, runs: Sequence[Run]) -> None:
        """Held messages are about to become dead letters."""
        self.dead_lettering += total(runs)
        self.dead_lettering_bytes += sum(run.octets for run in runs)

    def end_dead_lettering(self, runs: Sequence[Run]) -> None:
        """They have, or need not."""
        self.dead_lettering -= total(runs)
        self.dead_lettering_bytes -= sum(run.octets for run in runs)
