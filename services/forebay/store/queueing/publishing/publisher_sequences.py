"""Deduplicates messages by publisher name and sequence number."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Mapping, Sequence, Set

from grpc import StatusCode

from forebay.msgstore.queue_index.marks import FORGET, MAX_MARKS, PINNED, REMOVED
from forebay.msgstore.queue_index.records import ranges
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.fingerprints import Fingerprints, Verdict
from forebay.store.queueing.publishing.gaps import SequenceGaps
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.pending_confirm import Fault

REMEMBERED_RUNS = 2048
"""Approximate number of ranges of received sequence numbers that a queue remembers per publisher.

The ranges are used to detect duplicates. The limit applies to publishers that give each message an explicit sequence
number. A publisher may exceed it by about a quarter. The least recent ranges are then forgotten, until about this many
remain.
"""
NAME_BYTES, GAP_BYTES = 200, 350
"""Estimated bytes of memory per publisher entry, and per range of missing sequence numbers.

Both include the copy in the queue's index, but not the publisher's name.
"""

NUMBER_REUSED = Fault(
    "this publisher name has already used the number for a different message: "
    "give each message a number of its own and each replica its own name, or omit the name"
)
NUMBER_REUSED.code = StatusCode.ALREADY_EXISTS.value[0]


class PublisherSequences:
    """Tracks which sequence numbers a queue has accepted from each publisher, in order to detect duplicates.

    It keeps each publisher's highest number, and the ranges of missing numbers (gaps) below it. A message whose number
    is in a gap is not a duplicate.

    Skipped numbers are not recorded as a gap if their messages are known to have gone to other queues. That is known if
    they were sent on the publisher's current stream while this queue was running and refused nothing.

    The `mark` argument is a function that stores a named counter in the queue's index.
    """

    def __init__(self, mark: Callable[[bytes, int], None]) -> None:
        self._forgotten = 0
        self._mark = mark
        self._max_name_length = 0
        """Length in bytes of the longest publisher name seen so far. It is used to estimate memory use."""
        self._highest: dict[bytes, int] = {}
        self._unwritten: dict[bytes, int] = {}
        self._gaps = SequenceGaps(mark)
        self._fingerprints = Fingerprints(mark)
        self._refused: dict[bytes, int] = {}
        """For each publisher, the highest new sequence number that the queue has refused, or -1 if there is none.

        A number is new if it is above all that the queue has accepted from the publisher. A publisher is listed only if
        it has published since the queue started, and since the last call of `interrupt`.
        """

    def restore(self, marks: Mapping[bytes, int], unmarked: Sequence[tuple[bytes, int]]) -> None:
        """Load the publishers' sequence numbers from `marks`, the named counters in the queue's index.

        `unmarked` has the publisher and sequence number of each message that was stored after those counters were
        written.
        """
        for name, number in (*marks.items(), *unmarked):
            if not name.startswith(PINNED):
                self._highest[name] = max(number, self._highest.pop(name, -1))
                self._max_name_length = max(self._max_name_length, len(name))
        self._gaps.restore(marks, self._highest)
        self._fingerprints.restore(marks, self._highest)
        reached = dict(marks)
        for name, number in sorted(unmarked):
            # The numbers in between may have gone to a priority level whose write the crash prevented.
            if skipped := range(reached.get(name, -1) + 1, number):
                self._gaps.add(name, skipped)
            reached[name] = max(number, reached.get(name, -1))
            self._gaps.fill(name, range(number, number + 1))
            self._unwritten[name] = self._highest[name]

    @property
    def memory_bytes(self) -> int:
        """Estimated memory of this state, including the copy that the queue's index keeps."""
        entries = len(self._highest) + len(self._refused)
        gap_bytes = len(self._gaps) * (GAP_BYTES + self._max_name_length)
        return entries * (NAME_BYTES + self._max_name_length // 2) + gap_bytes + self._fingerprints.memory_bytes

    def highest(self, name: bytes) -> int | None:
        """Return the highest sequence number accepted from a publisher, or None."""
        return self._highest.get(name)

    def forget_oldest(self, max_bytes: int) -> None:
        """Drop deduplication state until it uses at most `max_bytes` of memory.

        Older message checksums are dropped first. Only then are whole publishers forgotten, because the queue then
        detects none of their duplicates. The least recently used publishers go first, and the most recent one always
        stays.
        """
        self._fingerprints.shrink(max_bytes // 2)
        for name in [name for name in self._refused if name not in self._highest]:
            del self._refused[name]
        for name in list(self._highest)[:-1]:
            if self.memory_bytes <= max_bytes:
                break
            # Ahead of the removal of its gaps: a highest number without its gaps would turn them into duplicates.
            self._mark(FORGET + name, REMOVED)
            self._forget(name)

    def _forget(self, name: bytes) -> None:
        del self._highest[name]
        self._unwritten.pop(name, None)
        self._refused.pop(name, None)
        self._gaps.forget(name)
        self._fingerprints.forget(name)
        self._forgotten += 1

    def take_forgotten(self) -> int:
        """Return how many publishers have had their deduplication state dropped since the last call."""
        forgotten, self._forgotten = self._forgotten, 0
        return forgotten

    def duplicates(self, incoming: IncomingBatch, positions: Sequence[int]) -> Set[int]:
        """Return the positions in a batch of the messages whose sequence numbers the queue already has."""
        if incoming.numbers:
            return self.known_numbers(incoming.origin_name, incoming.numbers, positions)
        found: set[int] = set()
        for run, own in incoming.by_run(positions).items():
            if self._highest.get(run.numbering.key, -1) >= run.base + own[0]:
                found |= self.known(run.numbering.key, run.base, own)
        return found

    def verify(self, incoming: IncomingBatch, known: Set[int]) -> tuple[Set[int], Set[int]]:
        """Compare presumed duplicates with the stored checksums of their sequence numbers.

        Returns the positions of the true duplicates, and of the messages that reuse another message's sequence number.
        """
        new: set[int] = set()
        reused: set[int] = set()
        for name, positions, messages in incoming.fingerprints(sorted(known)):
            verdicts = self._fingerprints.compare(name, messages, self._highest[name])
            for at, verdict in zip(positions, verdicts, strict=True):
                if verdict is Verdict.SAME:
                    continue
                # The calls of an origin are independent, so one says nothing about another.
                if verdict is Verdict.NEVER_STORED or (incoming.numbers and verdict is not Verdict.DIFFERENT):
                    new.add(at)
                elif verdict is not Verdict.PRESUMED_SAME:
                    reused.add(at)
        return known - new - reused, reused

    def record(self, admitted: Admission, incoming: IncomingBatch, origin_first: int) -> None:
        """Record which sequence numbers of a published batch the queue has accepted, and which it has refused.

        `origin_first` is used only if the batch gives an explicit number for each message. Skipped numbers below it may
        be sent again, and so are recorded as missing; see `stream_first` in `take`.
        """
        taken = sorted([*admitted.kept, *admitted.expired]) if admitted.expired else admitted.kept
        if incoming.messages.verified:
            for name, _, messages in incoming.fingerprints(taken):
                self._fingerprints.add(name, messages, self._highest.get(name))
        if (numbers := incoming.numbers) and (origin := incoming.messages.origin):
            name = incoming.origin_name
            refused = [numbers[at] for at in admitted.refused]
            untaken = sorted([*incoming.untaken, *refused])
            self.take_numbers(name, [numbers[at] for at in taken], origin_first, untaken, ordered=origin.ordered)
            if refused and origin.ordered:
                self.refuse(name, refused[-1])
            return
        refusals = incoming.by_run(admitted.refused) if admitted.refused else {}
        for run, own in incoming.by_run(taken).items():
            missed = run.untaken
            if run in refusals:
                missed = sorted([*missed, *(run.base + at for at in refusals[run])])
            self.take(run.numbering.key, run.base, own, run.numbering.taken_from, missed)
        for run, own in refusals.items():
            self.refuse(run.numbering.key, run.base + own[-1])

    def known(self, name: bytes, first: int, positions: Sequence[int]) -> Set[int]:
        """Return those of `positions`, which are indexes into a batch, whose messages are duplicates.

        `name` is the publisher, and `first` the sequence number of the batch's first message.
        """
        highest = self._highest.get(name, -1)
        if highest < first:
            return frozenset()
        return {at for at in positions if first + at <= highest and not self._gaps.contains(name, first + at)}

    def known_numbers(self, name: bytes, numbers: Sequence[int], positions: Sequence[int]) -> Set[int]:
        """Return those of `positions`, which are indexes into a batch, whose messages are duplicates.

        `name` is the publisher, and `numbers` has the sequence number of each message in the batch.
        """
        known = self.known(name, 0, [numbers[at] for at in positions])
        return {at for at in positions if numbers[at] in known} if known else known

    def take_numbers(
        self, name: bytes, numbers: Sequence[int], stream_first: int = 0, untaken: Sequence[int] = (), *, ordered: bool
    ) -> None:
        """Record that the queue has accepted the messages with these ascending sequence numbers from a publisher.

        Unless `ordered` is set, the numbers that were skipped are recorded as missing, because they may still arrive.
        """
        if ordered or not numbers:
            self.take(name, 0, numbers, stream_first, untaken)
        else:
            is_listed = name in self._refused
            self._gaps.next_turn()
            self.take(name, 0, numbers, numbers[-1], untaken)
            if not is_listed:  # These may be resent messages of an open stream, whose other refusals are forgotten.
                self._refused.pop(name, None)
            self._gaps.renew(name, (run.start for run in ranges(numbers)))
        self._gaps.keep_latest(name, REMEMBERED_RUNS)

    def interrupt(self) -> None:
        """Record that the queue may have missed messages, for example because its bindings have changed.

        Normally, a gap in a publisher's sequence numbers is assumed to be messages that were routed to other queues.
        After this call, the next gap is recorded as missing messages.
        """
        self._refused.clear()

    def refuse(self, name: bytes, number: int) -> None:
        """Record that the queue has refused a publisher's message with this sequence number.

        Pass the highest refused number of a batch. When the queue later accepts a higher number, `take` records the
        refused one as missing, so that a retry is not mistaken for a duplicate.
        """
        if number > self._highest.get(name, -1):
            self._note_refused(name, number)

    def take(
        self, name: bytes, first: int, positions: Sequence[int], stream_first: int, untaken: Sequence[int] = ()
    ) -> None:
        """Record the sequence numbers of the messages that the queue accepts from one publisher's batch.

        Call it before those messages are written to the index. `positions` are their positions in the batch, and
        `first` is the sequence number of the message at position 0.

        Two arguments say which skipped numbers may be sent again, and so must not count as duplicates:

        - Numbers below `stream_first`. It is the first number of the publisher's stream or, if higher, the number after
          the last message of an earlier batch that no queue accepted.
        - The ascending numbers in `untaken`. They belong to the messages in this batch that no queue accepted, or that
          this queue refused.
        """
        if not positions:
            return
        highest = self._highest.pop(name, -1)
        doubtful = max(self._refused.get(name, highest + 1), stream_first - 1)
        if untaken or doubtful > highest or first + positions[0] <= highest:
            self._update_gaps(name, [first + at for at in positions], highest, doubtful, untaken)
        if first + positions[-1] > highest:
            highest = first + positions[-1]
            self._note_refused(name, -1)
        # The index must forget publishers in the same order, or it would keep a highest number without its gaps.
        self._unwritten.pop(name, None)
        self._highest[name] = self._unwritten[name] = highest
        if len(self._highest) > MAX_MARKS:
            self._forget(next(iter(self._highest)))

    def _update_gaps(
        self, name: bytes, numbers: Sequence[int], highest: int, doubtful: int, untaken: Sequence[int]
    ) -> None:
        for run in ranges(numbers):
            skips_untaken = bisect_right(untaken, highest) < bisect_left(untaken, run.start)
            if run.start <= highest:
                self._gaps.fill(name, run)
            elif skips_untaken or highest < min(doubtful, run.start - 1):
                self._gaps.add(name, range(highest + 1, run.start))
            highest = max(highest, run.stop - 1)

    def _note_refused(self, name: bytes, number: int) -> None:
        self._max_name_length = max(self._max_name_length, len(name))
        self._refused[name] = max(number, self._refused.pop(name, -1))
        if len(self._refused) > MAX_MARKS:
            del self._refused[next(iter(self._refused))]

    def take_marks(self) -> dict[bytes, int]:
        """Return and clear the pending updates of the deduplication counters, by counter name.

        The caller must write them to the queue's index after the messages that they cover.
        """
        marks, self._unwritten = self._unwritten, {}
        return self._gaps.take_removals() | marks
