"""Assigns sequence numbers to published messages, and tracks the changes that are waiting for a commit."""

from collections.abc import Sequence

from forebay.msgstore import JournalPosition, QueueIndex
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.store.backing.arrivals import Arrivals
from forebay.store.backing.index_pager import run_to_batch
from forebay.store.backing.protocol import Batch, Bodies
from forebay.store.backing.rates import UPDATE_AFTER_PUBLISHES, QueueRates
from forebay.store.backing.run import Arrival, Run, Span, joined, make_span
from forebay.store.backing.stages import QueueStages

_NOTHING_TAKEN = JournalPosition(0)


class QueueWriter:
    """Assigns sequence numbers to new messages, and keeps the messages until they are committed.

    It also lists the stored bodies of acknowledged messages. The queue releases those bodies once the acknowledgements
    are committed.
    """

    def __init__(self, index: QueueIndex, stages: QueueStages, rates: QueueRates) -> None:
        self.next_seq = index.next_seq
        self.arrivals: list[Run] = []
        self.size_bytes = 0
        """Total size in bytes of the published messages that are waiting for their commit."""
        self.releases: list[tuple[Bodies, list[bytes]]] = []
        """The IDs of stored message bodies to release once the acknowledgements of their messages are committed.

        Each list of IDs is paired with the message store that holds those bodies.
        """
        self._index = index
        self._stages = stages
        self._rates = rates
        self._settled_arrivals = 0
        self._settled_releases = 0

    def publish(self, arrivals: Sequence[Arrival]) -> list[Span]:
        """Assign sequence numbers to new messages, and return the assigned ranges in arrival order."""
        if not arrivals:
            return []
        first = self.next_seq
        columns = arrivals if type(arrivals) is Arrivals else Arrivals.of(arrivals)
        for run in columns.runs(first):
            if run.persistent:
                self._index.publish_batch(run_to_batch(run))
            self.next_seq += len(run.ids)
            self.size_bytes += run.size_bytes
            self.arrivals.append(run)
        count = self.next_seq - first
        self._rates.arrived += count
        if self._rates.arrived >= UPDATE_AFTER_PUBLISHES:
            self._rates.update()
        return [make_span((0, first, count))]

    def acknowledge(self, seqs: range, bodies: Bodies, released: list[bytes]) -> None:
        """Remove acknowledged messages from the queue index.

        `released` has the IDs of their bodies in the message store `bodies`. Those are released once the removal is
        committed.
        """
        if isinstance(self._index, LoggedIndex):
            self._index.acknowledge(seqs, released)
        else:
            self._index.acknowledge(seqs)
        if released:
            self.releases.append((bodies, released))

    def take(self) -> Batch | None:
        """Return the unwritten changes, or None if there are none. See `BackingQueue`."""
        taken = self._index.take()
        if not (taken or self.arrivals or self.releases):
            return None
        arrivals = self._settled_arrivals + len(self.arrivals)
        releases = self._settled_releases + len(self.releases)
        return tuple.__new__(Batch, ((taken or _NOTHING_TAKEN,), (arrivals,), (releases,)))

    def settle(self, batch: Batch) -> int:
        """Complete the commit of a batch of changes that has been written to disk; see `BackingQueue`.

        The published messages in it become ready for delivery, and the stored bodies of the removed messages are
        released.
        """
        count = batch.arrivals[0] - self._settled_arrivals
        ready = self.make_ready(count) if count > 0 else 0
        if (count := batch.releases[0] - self._settled_releases) > 0:
            releases = self.releases[:count]
            del self.releases[:count]
            self._settled_releases += count
            for store, ids in releases:
                store.remove(ids)
        return ready

    def make_ready(self, count: int) -> int:
        """Make the first `count` batches of published messages ready for delivery, and return their message count."""
        runs = self.arrivals[:count]
        del self.arrivals[:count]
        self._settled_arrivals += count
        ready = 0
        for run in joined(runs) if count > 1 else runs:
            ready += len(run.ids)
            self.size_bytes -= run.size_bytes
            self._stages.append(run)
        return ready
