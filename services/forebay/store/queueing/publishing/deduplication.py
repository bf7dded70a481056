"""Detects duplicate messages in one queue, by publisher sequence number and by message ID.

The state is kept in memory and in the queue's index. A message's sequence number is checked first, and its ID only if
the number is new:

- If the number is known, the message is a duplicate. Its publisher has missed the confirm and sent it again.
- If the number is known but the content differs, the message is refused. Confirming it as a duplicate would lose it.
  The content is compared only for publishers whose duplicates are verified by checksum.
- If the ID is known, the message is confirmed but not stored. Its number is recorded, so that its publisher resumes
  after it.

When old numbers or IDs are forgotten, a duplicate may be stored, but a new message is never dropped.
"""

from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import replace

from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.message_ids import MessageIds
from forebay.store.queueing.publishing.publisher_sequences import PublisherSequences


class Deduplication:
    """One queue's deduplication state: its publishers' sequence numbers, and recent message IDs.

    The `mark` argument is a function that saves this state, by storing a named counter in the queue's index.
    """

    def __init__(self, mark: Callable[[bytes, int], None]) -> None:
        self.has_marks = False
        """Whether the deduplication state may have changes that `write_marks` must write to the queue's index.

        Every commit checks this for every queue, so it is kept as a cheap flag.
        """
        self._mark = mark
        self._sequences = PublisherSequences(mark)
        self._ids = MessageIds()

    def restore(self, marks: Mapping[bytes, int], unmarked: Sequence[tuple[bytes, int]]) -> None:
        """Load the deduplication state from `marks`, the named counters in the queue's index.

        `unmarked` has the publisher and sequence number of each message that was stored after those counters were
        written.
        """
        self.has_marks = True
        self._sequences.restore(marks, unmarked)
        self._ids.restore(marks)

    def set_window(self, window_ms: int) -> None:
        """Set for how many milliseconds the queue remembers a message ID to detect duplicates; 0 turns that off."""
        self._ids.window_ms = window_ms

    def interrupt(self) -> None:
        """Record that the queue may have missed messages, for example because its bindings have changed.

        Normally, sequence numbers that skip this queue are assumed to have gone to other queues. After this call, the
        next skipped numbers are recorded as missing instead, so that their messages are accepted if they arrive later.
        """
        self._sequences.interrupt()

    # Publishing
    def classify(self, incoming: IncomingBatch, positions: Sequence[int]) -> Admission:
        """Find the duplicates in a published batch, and return an `Admission` that accepts the other messages.

        The deduplication state does not record the new messages yet.
        """
        admitted = Admission(positions)
        if (incoming.numbers or incoming.runs) and (known := self._sequences.duplicates(incoming, positions)):
            reused: Set[int] = frozenset()
            if incoming.messages.verified:
                known, reused = self._sequences.verify(incoming, known)
            admitted.kept = [at for at in positions if at not in known and at not in reused]
            admitted.duplicates = sorted(known)
            admitted.reused = sorted(reused)
        if self._ids.window_ms and incoming.has_ids and (repeated := self._ids.repetitions(incoming, admitted.kept)):
            admitted.kept = [at for at in admitted.kept if at not in repeated]
            admitted.repeated = repeated
            earlier = [at for at, first in repeated.items() if first is None]
            admitted.repeats_transient = self._ids.transient_among(incoming, earlier)
        return admitted

    def record_numbers(self, admitted: Admission, incoming: IncomingBatch, origin_first: int) -> int:
        """Remember the publishers' sequence numbers of accepted messages, to detect later duplicates.

        Return the bytes of memory that this adds. Call it before the messages enter the queue's index, because gaps in
        the numbers must be stored first.
        """
        self.has_marks = True
        before = self._sequences.memory_bytes
        if admitted.repeated:
            admitted = replace(admitted, kept=sorted([*admitted.kept, *admitted.repeated]))
        self._sequences.record(admitted, incoming, origin_first)
        return max(0, self._sequences.memory_bytes - before)

    def record_ids(self, incoming: IncomingBatch, positions: Sequence[int], persistent: bool | bytes) -> int:
        """Remember the IDs of accepted messages to detect later duplicates, and return the bytes of memory added.

        Call it after the messages have entered the queue. Otherwise an ID could be remembered for a message that the
        queue does not have.
        """
        self.has_marks = True
        before = self._ids.memory_bytes
        self._ids.add(incoming, positions, persistent)
        return max(0, self._ids.memory_bytes - before)

    def write_marks(self) -> None:
        """Write the pending changes of the deduplication state to the queue's index.

        They must follow the messages that they cover. So call it only while a commit is collecting those messages.
        """
        self.has_marks = False
        for name, number in self._sequences.take_marks().items():
            self._mark(name, number)
        if self._ids.unwritten:
            self._write_ids()

    def close(self) -> None:
        """Write the remembered message IDs to the queue's index before the queue closes.

        Pending sequence numbers are not written, because after a crash a number could be stored without its message.
        `restore` recovers them from the stored messages instead.
        """
        self._write_ids()

    def _write_ids(self) -> None:
        for name, time_ms in self._ids.take_marks().items():
            self._mark(name, time_ms)

    # Forgetting
    @property
    def memory_bytes(self) -> int:
        """Estimated memory of this state, including the copy that the queue's index keeps."""
        return self._sequences.memory_bytes + self._ids.memory_bytes

    def shrink(self, max_bytes: int) -> None:
        """Forget old deduplication state until it uses at most `max_bytes` of memory.

        Message IDs and publisher sequence numbers are each entitled to half of that limit. The most recent publisher is
        always remembered, even if the limit is then exceeded.
        """
        self.has_marks = True
        self._ids.shrink(max(max_bytes - self._sequences.memory_bytes, max_bytes // 2))
        left = max_bytes - self._ids.memory_bytes
        if self._sequences.memory_bytes > left:
            self._sequences.forget_oldest(left)

    @property
    def next_expiry_ms(self) -> float:
        """The Unix time in milliseconds at which the next remembered message IDs expire; infinite if there are none."""
        return self._ids.next_expiry_ms

    def expire(self, now_ms: int) -> None:
        """Forget message IDs whose deduplication window has passed."""
        self.has_marks = True
        self._ids.expire(now_ms)

    # Inspection
    def highest(self, publisher: bytes) -> int | None:
        """Return the highest sequence number that the queue has accepted from a publisher, or None."""
        return self._sequences.highest(publisher)

    def take_forgotten(self) -> int:
        """Return how many publishers have had their deduplication state dropped since the last call."""
        return self._sequences.take_forgotten()

    @property
    def remembered_ids(self) -> int:
        """The number of message IDs that the queue currently remembers for deduplication."""
        return len(self._ids)

    def problem(self, now_ms: int) -> str:
        """Return a warning if message IDs were forgotten before their window ended; otherwise ""."""
        return self._ids.problem(now_ms)
