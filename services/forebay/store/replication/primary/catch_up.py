"""Brings a mirror up to date by sending only the differences between its queues and the primary's.

A message never changes, and its ID is unique. Two replicas that hold the same ID under a sequence number therefore
agree on all lower numbers, and the point where their histories diverge can be found by binary search.
"""

from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from forebay.lifecycle.set_aside import SetAside
from forebay.msgstore import QueueIndex
from forebay.msgstore.wal.logged_index import LoggedIndex
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.runtime.tasks import in_thread
from forebay.store.backing.loader import MessageLoader, batch_to_run
from forebay.store.backing.positions import merged
from forebay.store.backing.ranges import Ranges, chunks, held_by, intersect, subtract
from forebay.store.backing.run import Run, Span
from forebay.store.backing.run_queue import RunQueue
from forebay.store.replication.inventory import held_in, marks_digest
from forebay.store.replication.primary import changes
from forebay.store.replication.primary.followers import Followers
from forebay.store.replication.primary.link import Link, LinkError
from forebay.store.replication.steps import Step

BATCH_MESSAGES = 512
BATCH_BYTES = 1 << 20
WINDOW_FRACTION = 0.25
"""The part of the in-sync set's window that copying may use. Commits have priority."""
END = 1 << 64

Ask = Callable[[pb.FollowRequest], Awaitable[pb.FollowResponse]]
"""Sends a request of the handshake and returns the answer."""


@dataclass
class _Level:
    """A mirror's messages in one priority level of a queue, and the state of the search for divergence."""

    held: Ranges = field(default_factory=list)
    marks_digest: bytes = marks_digest({})
    common: Ranges = field(default_factory=list)
    """Numbers that both held when the comparison began."""
    unchecked: Ranges = field(default_factory=list)
    """Common numbers that are not yet known to refer to the same messages."""
    same_below: int = 0
    diverged_at: int = END
    copies: Ranges = field(default_factory=list)
    """The messages that the primary has set aside, which the mirror must keep."""
    probed: bool = False

    def next_probe(self) -> int:
        """Return the last number first, which usually ends the search, and the middle one after that."""
        if not self.probed:
            return self.unchecked[-1][-1]
        middle = (self.unchecked[0][0] + self.unchecked[-1][-1]) // 2
        return next(max(each.start, middle) for each in self.unchecked if each.stop > middle)

    def learn(self, seq: int, ours: bytes, theirs: bytes) -> None:
        """Narrow the search by the IDs under a number. An ID is empty if the message is gone or unreadable."""
        settled = range(seq, seq + 1)
        if ours and theirs:
            self.probed = True
            settled = range(seq + 1) if ours == theirs else range(seq, END)
            self.same_below = seq + 1 if ours == theirs else self.same_below
            self.diverged_at = self.diverged_at if ours == theirs else seq
        self.unchecked = subtract(self.unchecked, [settled])


class CatchUp:
    """One attempt: `compare`, then `begin` once the link receives the live changes, then `copy`."""

    def __init__(self, followers: Followers, inventory: pb.FollowResponse) -> None:
        self.full_copy = inventory.full_copy
        self.accepts_pieces = inventory.accepts_pieces
        self.accepts_moves = inventory.accepts_moves
        self.copied_bytes = 0
        self._followers = followers
        self._restarts = followers.restarts
        self._waiting = followers.repairs.waiting
        self._theirs = {queue.uid for queue in inventory.queues}
        self._levels = {
            (queue.uid, number): _Level(held_in(level), level.marks_digest)
            for queue in inventory.queues
            for number, level in enumerate(queue.levels)
        }
        self._missing: dict[tuple[str, int], Ranges] = {}

    async def compare(self, ask: Ask) -> None:
        """Determine which of the mirror's messages match the primary's."""
        for key, level in self._levels.items():
            level.common = level.unchecked = intersect(level.held, self._held(*key))
        while probes := {key: level.next_probe() for key, level in self._levels.items() if level.unchecked}:
            wanted = [(self._index(*key), seq) for key, seq in probes.items()]
            ours = await in_thread(lambda: [message_id(*each) for each in wanted])  # noqa: B023 - awaited at once
            asked = [pb.MirrorProbe(uid=uid, level=number, seq=seq) for (uid, number), seq in probes.items()]
            theirs = (await ask(pb.FollowRequest(probes=asked))).ids
            for (key, seq), our_id, their_id in zip(probes.items(), ours, theirs, strict=True):
                level = self._levels[key]
                level.learn(seq, our_id, their_id)
                level.unchecked = intersect(level.unchecked, self._held(*key))
        for each in self._waiting:
            if found := self._levels.get((each.uid, each.level)):
                await _find_copies(found, each, ask)

    @property
    def has_copies(self) -> bool:
        """Whether the mirror holds messages that the primary has set aside, of queues that still exist."""
        return any(level.copies and self._index(*key) is not None for key, level in self._levels.items())

    def begin(self, link: Link) -> None:
        """Send what must precede the live changes: the removals, the list of queues, and their marks.

        It does not await, so it sees the queues at the instant from which the link gets their changes.
        """
        followers = self._followers
        if followers.restarts != self._restarts:
            raise LinkError("a queue was restarted while it was being compared with the mirror's copy")
        if followers.repairs.waiting and followers.repairs.waiting is not self._waiting:
            raise LinkError("the primary's data is damaged")
        removed = [changes.removed(uid) for uid in sorted(self._theirs.difference(followers.queues))]
        setup: list[pb.QueueChange] = []
        removals: list[list[pb.QueueChange]] = []
        unsent = _unsent(followers.pending)
        for uid, indexes in followers.queues.items():
            setup.append(changes.opened(uid, indexes))
            for number, index in enumerate(indexes):
                level = self._levels.get((uid, number), _Level())
                sent = intersect(held_by(index), [range(unsent.get((uid, number), END))])
                keep = intersect(intersect(level.common, [range(level.same_below)]), sent)
                keep = merged([*keep, *level.copies])
                self._missing[uid, number] = subtract(sent, keep)
                if marks_digest(marks := index.marks()) != level.marks_digest:
                    setup.append(changes.all_marks(uid, number, marks))
                setup += delivery_counts(uid, number, index, keep)
                removals += (
                    [changes.acknowledged(uid, Span(number, each.start, len(each))) for each in chunk]
                    for chunk in chunks(subtract(level.held, keep), BATCH_MESSAGES * 8)
                )
        repair = bool(removals) or any(self._missing.values())
        # What frees space comes first, because a full mirror cannot store the rest before that.
        for removal in removals:
            followers.in_sync.send(link, Step(pb.FollowRequest(repair=True), changes=removed + removal))
            removed = []
        last = pb.FollowRequest(catalog=followers.catalog, repair=repair)
        followers.in_sync.send(link, Step(last, changes=removed + setup))

    async def copy(self, link: Link) -> None:
        """Send the messages that the mirror lacks, and wait until it has stored them. Raises `LinkError`."""
        window = self._followers.in_sync.window_bytes * WINDOW_FRACTION
        for (uid, number), missing in self._missing.items():
            for chunk in chunks(missing, BATCH_MESSAGES):
                for runs in batches(await self._read(uid, number, chunk)):
                    await self._send(link, uid, number, runs)
                    await self._until(link, lambda: link.unanswered_bytes <= window)
        sent = link.sent
        await self._until(link, lambda: link.answered >= sent)

    async def _until(self, link: Link, condition: Callable[[], bool]) -> None:
        await self._followers.in_sync.until(lambda: bool(link.failure) or condition())
        if link.failure:
            raise LinkError(link.failure)

    async def _read(self, uid: str, number: int, chunk: Ranges) -> list[Run]:
        if (index := self._index(uid, number)) is None:
            return []
        read = await in_thread(lambda: [batch for seqs in chunk for batch in index.read_batches(seqs)])
        return [batch_to_run(batch).at_level(number) for batch in read if batch.persistent]

    async def _send(self, link: Link, uid: str, number: int, runs: list[Run]) -> None:
        if (index := self._index(uid, number)) is None:
            return
        loaded = await MessageLoader(index, self._followers, self._followers).contents(runs)
        if (index := self._index(uid, number)) is None:
            return
        if unreadable := subtract([run.seqs for run in runs], [run.seqs for run in loaded]):
            link.unreadable.setdefault((uid, number), []).extend(unreadable)
        # The mirror has ignored the acknowledgements and deliveries that overtook these messages.
        held = [
            run.part(each.start - run.first, each.stop - run.first)
            for run in loaded
            for each in index.holding(run.seqs)
        ]
        copied = [change for run in held for change in changes.copied(uid, run)]
        copied += delivery_counts(uid, number, index, [run.seqs for run in held])
        size = sum(run.size_bytes for run in held)
        self.copied_bytes += size
        self._followers.catch_up_bytes += size
        self._followers.in_sync.send(link, Step(contents=list(changes.contents(held)), changes=copied))

    def _index(self, uid: str, number: int) -> QueueIndex | None:
        return find_index(self._followers.queues, uid, number)

    def _held(self, uid: str, number: int) -> Ranges:
        index = self._index(uid, number)
        return [] if index is None else held_by(index)


async def _find_copies(level: _Level, waiting: SetAside, ask: Ask) -> None:
    """Determine which of the messages that are set aside the mirror holds, rather than others of the same numbers."""
    held = intersect(intersect(waiting.ranges, level.held), [range(level.diverged_at)])
    if known := [seq for seq in sorted(waiting.ids) if any(seq in each for each in held)]:
        probes = [pb.MirrorProbe(uid=waiting.uid, level=waiting.level, seq=seq) for seq in known]
        theirs = zip(known, (await ask(pb.FollowRequest(probes=probes))).ids, strict=True)
        others = [range(seq, seq + 1) for seq, id in theirs if id.hex() != waiting.ids[seq]]
        held, level.common = subtract(held, others), subtract(level.common, others)
    level.copies = merged([*level.copies, *held])


def find_index(queues: Mapping[str, Sequence[LoggedIndex]], uid: str, level: int) -> LoggedIndex | None:
    """Return the index of a priority level, or None if there is no such queue or level."""
    levels = queues.get(uid, ())
    return levels[level] if level < len(levels) else None


def message_id(index: QueueIndex | None, seq: int) -> bytes:
    """Return the ID of the message with a sequence number, or nothing if there is none. Blocks."""
    read = [] if index is None else index.read_batches(range(seq, seq + 1))
    return read[0].ids[0] if read else b""


def _unsent(pending: Sequence[pb.QueueChange]) -> dict[tuple[str, int], int]:
    """Return the first number in each level that the next commit will send."""
    return {(each.uid, each.level): each.published.first for each in reversed(pending) if each.HasField("published")}


def delivery_counts(uid: str, number: int, index: QueueIndex, ranges: Ranges) -> Iterator[pb.QueueChange]:
    """Yield the changes that copy the delivery counts of these messages."""
    for seqs in ranges:
        for each, times in index.delivery_counts(seqs):
            yield changes.delivery_count(uid, Span(number, each.start, len(each)), times)


def batches(runs: Sequence[Run]) -> Iterator[list[Run]]:
    """Split messages into batches of about `BATCH_BYTES`."""
    queue = RunQueue()
    for run in runs:
        queue.append(run)
    while queue:
        yield queue.take(BATCH_MESSAGES, BATCH_BYTES)
