"""A deque of message batches (runs), ordered by sequence number."""

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Iterator, Sequence
from itertools import islice

from forebay.store.backing.run import Run

PIECE_MESSAGES = 32
"""Number of messages per piece when a long batch is split because only a few of its messages are taken.

Taking messages from a batch copies the rest of it, so short pieces make later takes cheaper.
"""


class RunQueue:
    """A deque of non-overlapping message batches in sequence order, with their total message count and size."""

    __slots__ = ("_runs", "count", "size_bytes")

    def __init__(self) -> None:
        self._runs: deque[Run] = deque()
        self.count = 0
        self.size_bytes = 0

    def __len__(self) -> int:
        return self.count

    def __iter__(self) -> Iterator[Run]:
        return iter(self._runs)

    @property
    def runs(self) -> int:
        """The number of message batches."""
        return len(self._runs)

    @property
    def first(self) -> int:
        """The lowest sequence number. The queue must not be empty."""
        return self._runs[0].first

    @property
    def last(self) -> int:
        """The highest sequence number. The queue must not be empty."""
        return self._runs[-1].last

    def starting_at(self, seq: int, runs: int) -> Iterator[Run]:
        """Yield the first `runs` batches that have a message with a sequence number of at least `seq`."""
        at = bisect_left(self._runs, seq, key=lambda run: run.last)
        return islice(self._runs, at, at + runs)

    def append(self, run: Run) -> None:
        """Add a message batch at the tail."""
        self._runs.append(run)
        self.count += len(run.ids)
        self.size_bytes += run.size_bytes

    def prepend(self, run: Run) -> None:
        """Add a message batch at the head."""
        self._runs.appendleft(run)
        self.count += len(run.ids)
        self.size_bytes += run.size_bytes

    def insert(self, run: Run) -> None:
        """Insert a message batch in sequence order."""
        if not self._runs or run.first > self._runs[-1].last:
            self.append(run)
        elif run.last < self._runs[0].first:
            self.prepend(run)
        else:
            self._runs.insert(bisect_left(self._runs, run.first, key=lambda other: other.first), run)
            self.count += len(run.ids)
            self.size_bytes += run.size_bytes

    def pop_first(self) -> Run:
        """Remove and return the first message batch."""
        run = self._runs.popleft()
        self.count -= len(run.ids)
        self.size_bytes -= run.size_bytes
        return run

    def pop_last(self) -> Run:
        """Remove and return the last message batch."""
        run = self._runs.pop()
        self.count -= len(run.ids)
        self.size_bytes -= run.size_bytes
        return run

    def take(self, count: int, max_bytes: int) -> list[Run]:
        """Remove and return messages from the head of the queue, up to `count` messages and `max_bytes` bytes.

        The first message is returned even if it is larger than `max_bytes`.
        """
        taken: list[Run] = []
        runs = self._runs
        while runs and count > 0:
            run = runs[0]
            length = len(run.ids)
            if length <= count and run.size_bytes <= max_bytes:
                runs.popleft()
                count -= length
            elif fitting := count_fitting(run, count, max_bytes) or (0 if taken else 1):
                runs.popleft()
                piece = PIECE_MESSAGES if 2 * count <= PIECE_MESSAGES and not taken else length
                for start in reversed(range(fitting, length, piece)):
                    runs.appendleft(run.part(start, start + piece))
                run = run.part(0, fitting)
                count = 0
            else:
                break
            taken.append(run)
            max_bytes -= run.size_bytes
            self.count -= len(run.ids)
            self.size_bytes -= run.size_bytes
        return taken

    def take_last(self, count: int) -> Run:
        """Remove and return up to `count` messages from the end of the last batch."""
        run = self.pop_last()
        if len(run) > count:
            rest, run = run.split(len(run) - count)
            self.append(rest)
        return run

    def take_from(self, seq: int) -> list[Run]:
        """Remove and return all messages from `seq` on."""
        taken: list[Run] = []
        while self._runs and self._runs[-1].last >= seq:
            run = self.pop_last()
            if run.first < seq:
                rest, run = run.split(seq - run.first)
                self.append(rest)
            taken.append(run)
        taken.reverse()
        return taken

    def take_until(self, seq: int) -> list[Run]:
        """Remove and return all messages before `seq`."""
        taken: list[Run] = []
        while self._runs and self._runs[0].first < seq:
            run = self.pop_first()
            if run.last >= seq:
                run, rest = run.split(seq - run.first)
                self.prepend(rest)
            taken.append(run)
        return taken

    def take_within(self, wanted: Sequence[range]) -> list[Run]:
        """Remove and return the messages of some ascending ranges."""
        taken: list[Run] = []
        remaining: list[Run] = []
        skipped = bisect_left(self._runs, wanted[0].start, key=lambda run: run.last)
        end = bisect_left(self._runs, wanted[-1].stop, skipped, key=lambda run: run.first)
        self._runs.rotate(-skipped)
        for _ in range(skipped, end):
            for part, is_inside in divided(self.pop_first(), wanted):
                (taken if is_inside else remaining).append(part)
        for run in reversed(remaining):
            self.prepend(run)
        self._runs.rotate(skipped)
        return taken

    def take_expired(self, now: int) -> list[Run]:
        """Remove and return all expired messages."""
        if not any(0 < run.soonest <= now for run in self._runs):
            return []
        taken: list[Run] = []
        remaining: list[Run] = []
        for run in self._runs:
            if 0 < run.soonest <= now:
                _split_expired(run, now, taken, remaining)
            else:
                remaining.append(run)
        self._runs = deque(remaining)
        self.count -= sum(map(len, taken))
        self.size_bytes -= sum(run.size_bytes for run in taken)
        return taken

    def soonest(self) -> int:
        """Return the earliest expiry time among the messages, in Unix milliseconds; 0 if none expires."""
        return min((run.soonest for run in self._runs if run.soonest), default=0)


def count_fitting(run: Run, count: int, max_bytes: int) -> int:
    """Return how many messages from the start of a batch fit within `count` messages and `max_bytes` bytes."""
    if run.size_bytes <= max_bytes:
        return min(len(run.ids), count)
    found = 0
    for size in run.sizes[:count]:
        max_bytes -= size
        if max_bytes < 0:
            break
        found += 1
    return found


def divided(run: Run, ranges: Sequence[range]) -> Iterator[tuple[Run, bool]]:
    """Split a message batch at the bounds of ascending `ranges`. Yield each part with whether it lies in a range."""
    done, count = 0, len(run)
    for at in range(bisect_right(ranges, run.first, key=lambda seqs: seqs.stop), len(ranges)):
        start = max(done, ranges[at].start - run.first)
        if start >= count:
            break
        if done < start:
            yield run.part(done, start), False
        done = min(count, ranges[at].stop - run.first)
        if start < done:
            yield run.part(start, done), True
    if done < count:
        yield run.part(done, count), False


def _split_expired(run: Run, now: int, taken: list[Run], remaining: list[Run]) -> None:
    """Append a message batch's expired parts to `taken`, and its other parts to `remaining`."""
    start = 0
    expired = [0 < expiry <= now for expiry in run.expiries or ()]
    for stop in range(1, len(expired) + 1):
        if stop == len(expired) or expired[stop] != expired[start]:
            (taken if expired[start] else remaining).append(run.part(start, stop))
            start = stop
