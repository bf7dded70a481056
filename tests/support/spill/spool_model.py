"""A state machine that compares a spool with plain lists."""

import asyncio

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from forebay.spill import DeadLetter, Depth, Entry, Kind, Spill, SpillSettings, SpoolSettings
from integration.spill.conftest import contents

ROTATE_BYTES = 20
KINDS = st.sampled_from([Kind.BACKLOG, Kind.DEFERRED])
PICKS = st.sets(st.integers(0, 9), max_size=4)


class Stream:
    """A segment of the model."""

    def __init__(self) -> None:
        self.entries: list[bytes] = []

    @property
    def full(self) -> bool:
        return sum(map(len, self.entries)) >= ROTATE_BYTES


class Resend:
    """The model's resend stream: entries after the checkpoint, which are unread, in flight or settled."""

    def __init__(self, entries: list[bytes]) -> None:
        self.unread = list(entries)
        self.read: list[Entry] = []
        self.settled: set[bytes] = set()

    @property
    def held(self) -> list[bytes]:
        return [entry.data for entry in self.read] + self.unread

    @property
    def outstanding(self) -> list[Entry]:
        return [entry for entry in self.read if entry.id not in self.settled]

    def checkpoint(self) -> None:
        while self.read and self.read[0].id in self.settled:
            del self.read[0]


class SpoolMachine(RuleBasedStateMachine):
    runner: asyncio.Runner
    url: str
    examples = 0

    def __init__(self) -> None:
        super().__init__()
        SpoolMachine.examples += 1
        self.run = self.runner.run
        self.number = 0
        self.streams: dict[Kind, list[Stream]] = {Kind.BACKLOG: [], Kind.DEFERRED: []}
        self.resend: Resend | None = None
        self.dead: list[bytes] = []
        self.run(self.open())

    async def open(self) -> None:
        # The loop stands still between rules: a renewal or verification would be suspended while Redis changes.
        long_timeouts = SpillSettings(self.url, answer_timeout=60, lease_ttl=3600)
        self.spill = Spill(long_timeouts, "outfeed", f"uid-{self.examples}")
        await self.spill.ready()
        self.spool = self.spill.spool("peer", SpoolSettings(ROTATE_BYTES, 0))
        assert (await self.spool.load()).fresh

    def teardown(self) -> None:
        self.run(self.spill.close())

    def fresh(self) -> bytes:
        """Return a unique entry."""
        self.number += 1
        return b"%d" % self.number

    def put(self, kind: Kind, entries: list[bytes]) -> None:
        """Append one batch to the model."""
        streams = self.streams[kind]
        if entries and (not streams or streams[-1].full):
            streams.append(Stream())
        if entries:
            streams[-1].entries += entries

    def settle_resend(self) -> None:
        if self.resend:
            self.resend.checkpoint()
            if not self.resend.held:
                self.resend = None

    @rule(kind=KINDS, count=st.integers(0, 6))
    def append(self, kind: Kind, count: int) -> None:
        entries = [self.fresh() for _ in range(count)]
        self.run(self.spool.append(kind, entries))
        self.put(kind, entries)

    @rule()
    def promote(self) -> None:
        done = self.run(self.spool.promote(0)).done
        self.settle_resend()
        kinds = [kind for kind in (Kind.BACKLOG, Kind.DEFERRED) if self.streams[kind]]
        assert done == (self.resend is None and bool(kinds))
        if done:
            self.resend = Resend(self.streams[kinds[0]].pop(0).entries)

    @rule(count=st.integers(1, 5))
    def read(self, count: int) -> None:
        entries = self.run(self.spool.read(count))
        self.settle_resend()
        expected = self.resend.unread[:count] if self.resend else []
        assert [entry.data for entry in entries] == expected
        if self.resend:
            self.resend.read += entries
            del self.resend.unread[: len(entries)]

    def picked(self, picks: set[int]) -> list[Entry]:
        assert self.resend is not None
        return [entry for index, entry in enumerate(self.resend.outstanding) if index in picks]

    @precondition(lambda self: self.resend)
    @rule(picks=PICKS)
    def ack(self, picks: set[int]) -> None:
        assert self.resend is not None
        entries = self.picked(picks)
        self.spool.ack([entry.id for entry in entries])
        self.resend.settled |= {entry.id for entry in entries}

    @rule()
    def checkpoint(self) -> None:
        self.run(self.spool.checkpoint())
        self.settle_resend()

    @precondition(lambda self: self.resend)
    @rule(picks=PICKS)
    def defer(self, picks: set[int]) -> None:
        entries = [(entry, self.fresh()) for entry in self.picked(picks)]
        self.run(self.spool.defer([(entry.id, again) for entry, again in entries]))
        self.put(Kind.DEFERRED, [again for _, again in entries])
        self.remove([entry for entry, _ in entries])

    @precondition(lambda self: self.resend)
    @rule(picks=PICKS)
    def dead_letter(self, picks: set[int]) -> None:
        entries = self.picked(picks)
        self.run(self.spool.dead_letter([DeadLetter(entry.data, "why", 1, 2, entry.id) for entry in entries]))
        self.dead += [entry.data for entry in entries]
        self.remove(entries)

    def remove(self, entries: list[Entry]) -> None:
        assert self.resend is not None
        self.resend.read = [entry for entry in self.resend.read if entry not in entries]
        if not self.resend.held:
            self.resend = None

    @rule(count=st.integers(1, 3))
    def replay(self, count: int) -> None:
        letters = self.run(self.spool.dead_letters(count))
        assert [letter.data for letter in letters] == self.dead[:count]
        assert self.run(self.spool.replay([(letter.id, letter.data) for letter in letters])) == len(letters)
        self.put(Kind.BACKLOG, self.dead[:count])
        del self.dead[:count]

    @rule()
    def load_again(self) -> None:
        """Reload as after a crash: entries after the checkpoint are read again."""
        self.run(self.spool.load())
        if self.resend:
            self.resend = Resend(self.resend.held)

    @rule()
    def lose_reply(self) -> None:
        """Simulate a lost reply: the metadata is reloaded before the next command."""
        self.spool._needs_reload = True

    @invariant()
    def the_state_agrees(self) -> None:
        state = self.spool.state
        held = self.resend.held if self.resend else []
        assert state.backlog == depth(self.entries(Kind.BACKLOG))
        assert state.deferred == depth(self.entries(Kind.DEFERRED))
        assert state.resend == depth(held)
        assert state.dead.entries == len(self.dead)

    @invariant()
    def the_streams_agree(self) -> None:
        found = self.run(contents(self.spool))
        assert found[Kind.BACKLOG] == self.entries(Kind.BACKLOG)
        assert found[Kind.DEFERRED] == self.entries(Kind.DEFERRED)
        assert len(found[Kind.DEAD]) == len(self.dead)

    def entries(self, kind: Kind) -> list[bytes]:
        return [entry for stream in self.streams[kind] for entry in stream.entries]


def depth(entries: list[bytes]) -> Depth:
    return Depth(len(entries), sum(map(len, entries)))
