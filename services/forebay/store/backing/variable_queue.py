"""The built-in backing queue, which keeps some messages in memory and pages the rest out to disk.

- A requeued message returns to its original position, ahead of all messages that were published after it.
- `fetch`, `drop` and `expire` do not delete the messages that they return. Only `ack` does, so the caller can
  dead-letter them first.
- A message whose content cannot be read would block the queue. It is therefore removed, reported to the index as
  damaged, and counted.
"""

from array import array
from collections.abc import Iterator, Sequence
from math import inf

import structlog

from forebay.common.clock import Clock
from forebay.msgstore import JournalPosition, QueueIndex
from forebay.msgstore.record import ID_SIZE
from forebay.store.backing.browsing import browse
from forebay.store.backing.held_messages import HeldMessages
from forebay.store.backing.index_pager import IndexPager, count_delivery, deliveries_after_requeue
from forebay.store.backing.loader import MessageLoader
from forebay.store.backing.paging import PagingPolicy
from forebay.store.backing.positions import Level, merged
from forebay.store.backing.protocol import Batch, Bodies, Browsed, LevelStats, QueueDamage
from forebay.store.backing.queue_reader import LOAD_MESSAGES, ExpiryScanner, QueueReader, split_by_size
from forebay.store.backing.queue_writer import QueueWriter
from forebay.store.backing.rates import QueueRates
from forebay.store.backing.run import Arrival, Run, Span, total
from forebay.store.backing.shelf import Shelf
from forebay.store.backing.stages import QueueStages
from forebay.store.errors import BrokenQueueError

log = structlog.stdlib.get_logger(__name__)

MAX_UNSAVED_BYTES_WHILE_PAGING = 4 << 20
"""Bytes of unsaved index entries at which a queue that is short of memory requests a checkpoint.

The checkpoint saves those entries to disk, which frees their memory.
"""

READ_AHEAD_THRESHOLD = 1024
"""Number of messages ready in memory (in q4) below which more should be loaded from disk."""

SHRUNK_HEAD = 2
"""Number of paged-out messages at the head of the queue whose metadata `shrink` leaves in memory."""

_ALL = 1 << 62


class VariableQueue:
    """The built-in `BackingQueue`, for a queue without priorities or for one priority level. Create it with `open`.

    `index` records the messages and their order. `bodies` is the message store for persistent messages, and `transient`
    the one for transient messages. With `checked`, the queue verifies its invariants after each operation.
    """

    def __init__(
        self, index: QueueIndex, bodies: Bodies, transient: Bodies, clock: Clock, *, checked: bool = False
    ) -> None:
        self._index = index
        self._bodies = bodies
        self._transient = transient
        self._checked = checked
        self._rates = QueueRates(clock)
        self._pager = IndexPager(index)
        self._pending = HeldMessages()
        self._stages = QueueStages(self._pager)
        self._paging = PagingPolicy(self._stages, self._pending, self._rates, self._pager)
        self._loader = MessageLoader(index, bodies, transient)
        self._reader = QueueReader(
            index, self._stages, self._pending, self._rates, self._pager, self._loader, self._drop_unreadable
        )
        self._writer = QueueWriter(index, self._stages, self._rates)
        self._expiry = ExpiryScanner(self._stages, self._pager, self._reader)
        self.shelf = Shelf(index, bodies, self._pending, self._loader, self._writer, self._drop_unreadable)
        self.lost = 0
        """Number of messages found damaged since the queue was opened."""
        self._lost_entries = 0
        """Number of unreadable messages that both `lost` and the queue index's damage statistics include.

        It is subtracted from their sum, so that no message is counted twice.
        """
        self._shrinking = False

    @classmethod
    async def open(
        cls,
        index: QueueIndex,
        bodies: Bodies,
        transient: Bodies,
        clock: Clock,
        *,
        checked: bool = False,
        preload: int | None = None,
    ) -> VariableQueue:
        """Create a queue with the messages that `index` has recovered from disk.

        `preload` limits the number of messages that are read into memory while the queue opens.
        """
        queue = cls(index, bodies, transient, clock, checked=checked)
        first, count = index.low_seq, len(index)
        if count:
            delta = queue._stages.delta
            delta.start, delta.stop, delta.count, delta.size_bytes = first, index.next_seq, count, index.recovered_bytes
            queue._pager.refresh_soonest(delta.seqs)
            await queue._reader.refill(preload)
        queue._after_operation()
        return queue

    @property
    def index(self) -> QueueIndex:
        """The queue's index."""
        return self._index

    # Publishing
    def publish(self, arrivals: Sequence[Arrival]) -> list[Span]:
        """Assign sequence numbers to new messages, and return the assigned ranges in arrival order."""
        return self._writer.publish(arrivals)

    def take(self) -> Batch | None:
        """Return the unwritten changes, or None if there are none. See `BackingQueue`."""
        return self._writer.take()

    def write(self, batch: Batch, *, sync: bool = True) -> None:
        """Write the queue changes that `take` returned to disk, with an fsync if `sync` is set. See `BackingQueue`."""
        self._index.write(batch.taken[0], sync=sync)

    def settle(self, batch: Batch) -> int:
        """Complete the commit of a batch of changes that `write` has written; see `BackingQueue`.

        The published messages in it become ready for delivery, and the stored bodies of the removed messages are
        released.
        """
        ready = self._writer.settle(batch)
        self._after_operation()
        return ready

    def make_ready(self) -> None:
        """Make the published messages ready without a commit.

        All must be transient, and none may have its body in the message store.
        """
        self._writer.make_ready(len(self._writer.arrivals))
        self._after_operation()

    def count_passed(self, count: int) -> None:
        """Count `count` messages in the queue's rates, although they were never stored in the queue.

        Such messages go straight from the publisher to a consumer that does not acknowledge.
        """
        rates = self._rates
        rates.arrived += count
        rates.left += count
        rates.fetched += count
        rates.acknowledged += count

    @property
    def unsynced(self) -> bool:
        """Whether there are writes that have not been synced."""
        return self._index.unsynced

    def sync(self) -> None:
        """Make all writes durable. See `BackingQueue`."""
        self._index.write(JournalPosition(0))

    # Delivery
    def fetch(self, count: int, octets: int, *, counted: bool = True) -> list[Run]:
        """Return messages from the head of the queue, with their contents, and mark them as unacknowledged.

        The limits are `count` messages and `octets` bytes, but the first message may exceed `octets`.
        """
        return self._hold(self._stages.q4.take(count, octets), counted=counted)

    def _hold(self, ready: list[Run], *, counted: bool = False) -> list[Run]:
        runs = []
        for original in ready:
            run = original.held(counted=counted)
            if counted:
                count_delivery(self._index, run)
            self._pending.add(run)
            self._rates.left += len(run.ids)
            self._rates.fetched += len(run.ids)
            runs.append(run)
        self._stages.move_up()
        self._after_operation()
        return runs

    @property
    def cold(self) -> bool:
        """Whether the head message is paged out, so that `warm` must be awaited before `fetch`."""
        return not self._stages.q4.count and self._stages.q3.count > 0

    @property
    def cooling(self) -> bool:
        """Whether the messages in memory will soon run out, so that `warm` should load more. See `BackingQueue`."""
        q3 = self._stages.q3
        if not q3.count:
            return False
        q4 = self._stages.q4
        load_bytes = self._reader.load_bytes
        if q4.count >= READ_AHEAD_THRESHOLD or q4.size_bytes >= load_bytes // 4:
            return False
        # A larger message is loaded only when it is at the head.
        return not q4.count or next(iter(q3)).sizes[0] <= load_bytes

    async def warm(self) -> None:
        """Load contents from disk for the next `fetch`. See `BackingQueue`."""
        await self._reader.warm()
        self._after_operation()

    def ack(self, spans: Sequence[Span]) -> None:
        """Acknowledge fetched messages, which removes them. See `BackingQueue`."""
        if len(spans) > 1:
            self._pending.check(spans[1:])  # An unknown one must change nothing.
        for span in spans:
            self._remove(self._pending.take(span))
        self._after_operation()

    def _remove(self, runs: list[Run]) -> None:
        """Remove consecutive messages from the queue index, as acknowledged.

        Their bodies in the message stores are released at the next commit.
        """
        count = 0
        filed = False
        released: list[bytes] = []
        for run in runs:
            count += len(run.ids)
            filed |= run.filed
            if run.stored and (ids := run.released()):
                if run.persistent:
                    released += ids
                else:
                    self._writer.releases.append((self._transient, ids))
        if filed:
            self._writer.acknowledge(range(runs[0].first, runs[0].first + count), self._bodies, released)
        self._rates.acknowledged += count

    def requeue(self, spans: Sequence[Span]) -> None:
        """Return unacknowledged messages to their original positions. See `BackingQueue`."""
        self.held(spans[1:])
        for span in spans:
            for run in self._pending.take(span):
                self._stages.place(run.with_deliveries(deliveries_after_requeue(run)))
                self._stages.move_up()
        self._after_operation()

    def set_deliveries(self, span: Span, times: int, *, on_disk_only: bool) -> None:
        """Replace the delivery count of unacknowledged messages; see `protocol.set_deliveries`."""
        for run in self._pending.take(span):
            if run.filed:
                self._index.deliver(run.seqs, times)
            self._pending.add(run if on_disk_only else run.with_deliveries(array("H", (times,)) * len(run)))

    def resume_delivery(self, seq: int, earlier: int) -> None:
        """Record a new delivery of the unacknowledged message `seq`.

        `earlier` is the number of times that it was delivered before.
        """
        (message,) = self._pending.take(Span(0, seq, 1))
        message = message.with_deliveries(array("H", (earlier,))).held(counted=True)
        count_delivery(self._index, message)
        self._pending.add(message)

    @property
    def damage(self) -> QueueDamage:
        """The messages and index parts found missing or damaged since the queue was opened."""
        messages = self.lost - self._lost_entries + self._index.stats.damaged
        return QueueDamage(messages, self._index.report.damaged + self._index.incomplete)

    def held(self, spans: Sequence[Span]) -> list[Run]:
        """Return the unacknowledged messages in these ranges, possibly without contents. See `BackingQueue`."""
        return [run for span in spans for run in self._pending.find(span)]

    def all_held(self) -> list[Run]:
        """Return the unacknowledged messages, possibly without contents.

        Omit those that are kept only on disk, by `park` or by `shelf`.
        """
        return list(self._pending)

    def is_held(self, seq: int) -> bool:
        """Return whether a message is fetched but unacknowledged, including one that `park` has left on disk.

        Messages that were handed to `shelf` do not count.
        """
        return any(self._pending.overlapping(range(seq, seq + 1)))

    def without_held(self, wanted: Sequence[range]) -> list[range]:
        """Return these ranges of sequence numbers without the messages for which `is_held` is true."""
        return list(self._pending.without(wanted))

    def park(self, span: Span) -> None:
        """Keep unacknowledged messages only on disk, to free memory.

        They cannot be acked or requeued before `unpark`.
        """
        for run in self._pending.park(span):
            self._pager.file(run)
        self._after_operation()

    async def read_parked(self, wanted: Sequence[range]) -> list[list[Run]]:
        """Read ranges of unacknowledged messages that are kept only on disk, for `unpark`. Omit unreadable ones."""
        return await self._loader.read_ranges(wanted)

    def unpark(self, seqs: range, size_bytes: int, runs: Sequence[Run]) -> None:
        """Bring unacknowledged messages that `park` left only on disk back into memory, to be acked or requeued.

        See `HeldMessages.unpark`.
        """
        self._pending.unpark(seqs, size_bytes, runs)
        self._after_operation()

    def fetch_parked(self, runs: Sequence[Run], *, counted: bool) -> list[Run]:
        """Record a new delivery of unacknowledged messages that `park` left only on disk, and return them.

        The caller has already read them from disk. As in `fetch`, `counted` increments their delivery counts.
        """
        held = [run.held(counted=counted) for run in runs]
        for run in held:
            self._pending.unpark(run.seqs, run.size_bytes, (run,))
            if counted:
                count_delivery(self._index, run)
        self._after_operation()
        return held

    async def hand_over(self) -> range:
        """Take all ready messages from the queue without reading them, and return their sequence range.

        The messages stay on disk. The caller must register each of them with `shelf`, the object that tracks fetched
        messages on disk.
        """
        first = await self._reader.forget_ready()
        arriving = self._writer.arrivals
        end = arriving[0].first if arriving else self.next_seq
        self._after_operation()
        return range(end if first is None else first, end)

    # Overflow, expiry and purge
    def drop(self, count: int) -> list[Run]:
        """Take up to `count` of the oldest ready messages, and return them, possibly without contents.

        They stay unacknowledged until `ack` or `requeue`. Fewer are returned if the rest must first be read from disk
        with `warm_victims`.
        """
        stages, dropped = self._stages, []
        while count > 0 and len(stages):
            free = stages.q3.count - (1 if stages.delta.count else 0)
            runs = stages.q4.take(count, _ALL) or stages.q3.take(min(count, free), _ALL)
            if not runs:
                break
            dropped += runs
            count -= total(runs)
            stages.move_up()
        return self._hold(dropped)

    async def warm_victims(self) -> None:
        """Load from disk the messages that the next call of `drop` will take from the queue."""
        await self._reader.refill()
        self._after_operation()

    async def hold(self, wanted: Sequence[range]) -> list[Run]:
        """Mark ready messages in these ascending ranges as unacknowledged, and return them. See `Level`."""
        await self._reader.refill()
        return self._hold(await self._reader.extract(wanted))

    def expire(self, now_ms: int) -> list[Run]:
        """Take and return the expired ready messages whose metadata is in memory, possibly without contents.

        They stay unacknowledged until `ack` or `requeue`.
        """
        expired = self._expiry.take(now_ms)
        return self._hold(expired) if expired else []

    async def expire_deep(self, now_ms: int) -> list[Run]:
        """Take and return expired ready messages, including some of those that are only on disk.

        They stay unacknowledged until `ack` or `requeue`. See `BackingQueue`.
        """
        runs = await self._expiry.take_deep(now_ms)
        self._hold(runs)
        if 0 < self._stages.soonest <= now_ms:
            await self._reader.refill()
        return runs + self.expire(now_ms)

    def next_expiry(self) -> int:
        """Return a lower bound on the next expiry of a ready message, in Unix milliseconds; 0 for never."""
        in_memory = self._stages.soonest
        on_disk = self._pager.soonest if self._stages.delta.count else 0
        return min(in_memory, on_disk) if in_memory and on_disk else in_memory or on_disk

    async def purge(self) -> int:
        """Remove all ready messages and return their number."""
        upto = self._writer.next_seq
        removed = await self._reader.purge(upto, lambda run: self._remove([run]))
        for queue in (self._stages.q4, self._stages.q3, self._stages.q2, self._stages.q1):
            runs = queue.take_until(upto)
            removed += total(runs)
            for run in runs:
                self._remove([run])
        await self._reader.refill()
        self._after_operation()
        return removed

    # Inspection
    async def contents_of(self, runs: Sequence[Run]) -> list[Run]:
        """Return these messages with their contents loaded, omitting damaged ones."""
        return await self._loader.contents(runs)

    def head(self) -> Run | None:
        """Return the first ready message, possibly without its content, or None."""
        head = self._stages.head
        return head.part(0, 1) if head else None

    def oldest(self) -> tuple[int, bytes | None] | None:
        """Return the sequence number of the oldest ready or unacknowledged message, and its content if in memory.

        Messages that were handed to `shelf` do not count.
        """
        runs = filter(None, (self._stages.head, next(iter(self._pending), None)))
        found = [(run.first, run.contents[0] if run.contents else None) for run in runs]
        if parked := next(self._pending.parked.within(range(_ALL)), None):
            found.append((parked.start, None))
        return min(found, key=lambda message: message[0], default=None)

    def first_run(self) -> Run | None:
        """Return the whole batch of messages at the head of the queue, possibly without contents, or None."""
        return self._stages.head

    def position(self, span: Span) -> int:
        """Return the position of a range's first message. Without priorities, that is its sequence number."""
        return span.first

    async def browse(self, position: int, count: int, octets: int) -> Browsed:
        """Return a page of messages without removing them, starting at `position` (0 for the queue's head).

        The page has at most `count` messages and `octets` bytes, but its first message may exceed `octets`.
        """
        return await browse(self._stages, self._pending, self._loader, position, count, octets)

    @property
    def levels(self) -> Sequence[Level]:
        """The queue's priority levels, for readers that address messages by position.

        This queue has no priorities, so it is its own single level.
        """
        return (self,)

    @property
    def next_seq(self) -> int:
        """Sequence number of the next message to be published."""
        return self._writer.next_seq

    def occupied(self, within: range) -> list[range]:
        """Return the sequence numbers of the ready and unacknowledged messages, as ascending, non-adjacent ranges.

        Those outside `within` may be omitted.
        """
        stages, arriving = self._stages, self._writer.arrivals
        end = arriving[0].first if arriving else self.next_seq
        if (head := stages.head) and end - head.first == len(stages) and not self._pending.count:
            return [range(head.first, end)]
        in_memory = (run.seqs for runs in (stages.q4, stages.q3, self._pending, stages.q2, stages.q1) for run in runs)
        on_disk = range(max(stages.delta.start, within.start), min(stages.delta.stop, within.stop))
        parked = self._pending.parked.within(within)
        return merged([*in_memory, *parked, *(self._index.holding(on_disk) if stages.delta.count and on_disk else ())])

    @property
    def runs(self) -> int:
        """The number of in-memory batches that hold ready messages. Messages that are only on disk need none."""
        stages = self._stages
        return stages.q1.runs + stages.q2.runs + stages.q3.runs + stages.q4.runs

    @property
    def held_runs(self) -> int:
        """The number of in-memory batches that hold unacknowledged messages."""
        return self._pending.runs

    def shrink(self) -> None:
        """Free as much memory as possible by paging messages out to disk.

        This moves the contents of the ready and unacknowledged messages to disk, and also the metadata of all but the
        first few ready messages. If a checkpoint of the index would free more memory, `checkpoint_due` becomes true.
        """
        stages = self._stages
        if stages.q4.count and stages.q4.first <= stages.warmed:
            self._reader.note_wasted()
        stages.warmed = -1
        self._pending.page_out(_ALL, self._pager.page_out)
        stages.alphas_to_betas(_ALL)
        stages.betas_to_delta(_ALL, SHRUNK_HEAD)
        self._shrinking = self._index.unsaved_bytes > 0
        self._after_operation()

    def skip_to(self, seq: int) -> None:
        """Make sure that new messages get sequence numbers of at least `seq`."""
        self._writer.next_seq = max(self._writer.next_seq, seq)

    def __len__(self) -> int:
        stages = self._stages
        return stages.q1.count + stages.q2.count + stages.delta.count + stages.q3.count + stages.q4.count

    @property
    def octets(self) -> int:
        """Size of the ready messages in bytes."""
        return self._stages.size_bytes

    @property
    def unacked(self) -> int:
        """Number of messages that have been taken from the queue, but not yet acknowledged or requeued."""
        return self._pending.count + self.shelf.count

    @property
    def unacked_octets(self) -> int:
        """Size of the unacknowledged messages in bytes."""
        return self._pending.size_bytes + self.shelf.size_bytes

    @property
    def ram_octets(self) -> int:
        """Size of the contents in memory, in bytes."""
        size = self._stages.ram_bytes + self._pending.ram_bytes + self._writer.size_bytes
        return max(size, self._index.unsaved_bytes)

    def insides(self) -> list[LevelStats]:
        """Return the queue's paging statistics and message rates, as a list with one priority level."""
        paging = self._paging
        return [_queue_stats(self._stages, self._rates, self._writer.next_seq, paging.ram_count, self.ram_octets)]

    # Memory
    def set_target(self, duration: float) -> None:
        """Limit the messages in memory to `duration` seconds of traffic; inf for no limit."""
        self._rates.set_duration(duration)
        self._stages.warmed = -1
        self._paging.reduce_fully()
        self._after_operation()

    @property
    def duration(self) -> float:
        """The number of messages in memory divided by the queue's total message rate, in seconds.

        It is infinite if the queue is idle.
        """
        rates = self._rates
        return self._paging.ram_count / rates.total if rates.total else inf

    def update_rates(self) -> None:
        """Update the average message rates, and recompute how many messages to keep in memory. See `BackingQueue`."""
        self._rates.update()
        self._after_operation()

    # Disk
    @property
    def checkpoint_due(self) -> bool:
        """Whether `checkpoint` should be called."""
        paging = (self._rates.target != inf or self._stages.q3.count > 0) and self._paging.under_pressure
        under_pressure = paging and self._index.unsaved_bytes >= MAX_UNSAVED_BYTES_WHILE_PAGING
        return under_pressure or self._shrinking or self._index.checkpoint_due

    def checkpoint(self) -> None:
        """Compact the journal files of the queue's on-disk index. See `BackingQueue`."""
        self._shrinking = False
        self._index.checkpoint(taken_only=True)

    def mark(self, name: bytes, value: int) -> None:
        """Set a named counter (a mark) that is stored with the queue to `value`.

        A counter never decreases, unless its name begins with `marks.PINNED`. The value becomes durable together with
        the messages published before this call. See `QueueIndex.mark`.
        """
        self._index.mark(name, value)

    def marks(self) -> dict[bytes, int]:
        """Return the named counters (marks) that are stored with the queue."""
        return self._index.marks()

    async def unmarked(self) -> list[Run]:
        """Return the recovered messages that were written after the last update of the queue's named counters (marks).

        A counter update is written after the messages that it describes, so a crash may have kept these messages but
        lost their updates. See `mark`.
        """
        runs: list[Run] = []
        for seqs in self._index.seqs_after_marks():
            for start in seqs[::LOAD_MESSAGES]:
                read = await self._loader.read_range(range(start, min(start + LOAD_MESSAGES, seqs.stop)))
                runs += [run.with_contents(None) for run in read]
        first, rest = split_by_size(runs, self._reader.load_bytes)
        return await self._loader.contents(first) + rest

    def references(self) -> Iterator[tuple[bytes, int]]:
        """Yield the ID of each persistent message body that this queue uses, with its number of references.

        The message store rebuilds its reference counts from them.
        """
        return self._index.references()

    def close(self) -> None:
        """Flush and close the files. See `BackingQueue`."""
        self._index.close()

    def erase(self) -> None:
        """Delete the queue's files, and release its references to stored message bodies. See `BackingQueue`."""
        stored = b"".join(id for id, _ in self._index.references())
        self._index.erase()
        for start in range(0, len(stored), ID_SIZE * LOAD_MESSAGES):
            part = stored[start : start + ID_SIZE * LOAD_MESSAGES]
            self._bodies.remove([part[at : at + ID_SIZE] for at in range(0, len(part), ID_SIZE)])

    def _drop_unreadable(self, run: Run) -> None:
        """Remove and count messages whose contents cannot be read."""
        log.error("skipping damaged messages", count=len(run), first_seq=run.first)
        self._index.report_unreadable(run.seqs)
        self.lost += len(run)
        if run.filed:
            self._lost_entries += len(run) - sum(map(len, self._index.holding(run.seqs)))
        self._remove([run])

    # Invariants
    def check(self) -> None:
        """Raise `BrokenQueueError` when an invariant does not hold."""
        _check_invariants(self._stages, self._pending, self._reader)

    def _after_operation(self) -> None:
        if self._rates.target != inf:
            self._paging.reduce()
        if self._checked:
            self.check()


def _queue_stats(stages: QueueStages, rates: QueueRates, next_seq: int, ram_count: int, ram_bytes: int) -> LevelStats:
    """Return the paging statistics and message rates of a queue without priority levels."""
    return LevelStats(
        0,
        stages.q1.count,
        stages.q2.count,
        stages.delta.count,
        stages.q3.count,
        stages.q4.count,
        next_seq,
        None if rates.target == inf else int(rates.target),
        ram_count,
        ram_bytes,
        rates.ingress,
        rates.egress,
        rates.ack_ingress,
        rates.ack_egress,
    )


def _check_invariants(stages: QueueStages, pending: HeldMessages, reader: QueueReader) -> None:
    """Raise `BrokenQueueError` when an invariant does not hold."""
    stages.check()
    parked = sum(map(len, pending.parked.within(range(_ALL))))
    sums = {
        "ready messages in memory": 0 <= stages.ram_count <= len(stages),
        "bytes in memory": 0 <= stages.ram_bytes + pending.ram_bytes <= stages.size_bytes + pending.size_bytes,
        "held messages": pending.count == total(list(pending)) + parked and pending.size_bytes >= 0,
        "messages on disk": stages.delta.count == reader.count(stages.delta.seqs),
    }
    if wrong := [name for name, right in sums.items() if not right]:
        raise BrokenQueueError(f"the number of {', '.join(wrong)} is wrong: {stages}")
