"""Model-based test of article ownership across a peerfeed, its backlog, its spool supervisor and the feed log."""

import asyncio
from collections import Counter
from collections.abc import Callable

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from forebay.common.errors import UnavailableError
from forebay.outfeed.article_ref import message_key
from forebay.outfeed.peering import dead_letters
from forebay.outfeed.peering.poison import DeadLetterPolicy
from forebay.outfeed.sending.feed import Outcome
from forebay.spill import Kind
from support.common.environment import examples
from support.common.fake_clock import settle
from support.outfeed.peerfeed_harness import MIN_DEFERRED_AGE, PeerfeedHarness
from support.spill.compacting import article_selector

pytestmark = pytest.mark.slow

TURNS = st.integers(0, 60)
"""Event loop iterations. Most rules run before the tasks have finished with the previous one."""
SHARE = st.floats(0, 1)
FAULTS: dict[str, Callable[[PeerfeedHarness], object]] = {
    "leaves": lambda peer: setattr(peer.redis, "unavailable", True),
    "is full": lambda peer: setattr(peer.redis, "room", 0),
    "is full and packed": lambda peer: vars(peer.redis).update(room=0, packed=True),
    "is nearly full": lambda peer: setattr(peer.redis, "room", 3),
    "syncs later": lambda peer: setattr(peer.redis, "lazy", True),
    "syncs at once": lambda peer: setattr(peer.redis, "lazy", False),
    "loses an answer": lambda peer: setattr(peer.redis, "mute", 1),
    "is drained by another": lambda peer: peer.spool.lose_lease(),
}
FINAL = [Outcome.ACCEPTED, Outcome.REFUSED, Outcome.REJECTED, Outcome.MISSING]
OUTCOMES = st.sampled_from([*FINAL, Outcome.DEFERRED, Outcome.FAILED])


class OwnershipMachine(RuleBasedStateMachine):
    """`settled` holds the articles with a final outcome; `unflushed` those of them that a crash would restore."""

    def __init__(self) -> None:
        super().__init__()
        self.loop = asyncio.new_event_loop()
        self.peer = PeerfeedHarness(size=6, limits=DeadLetterPolicy(failures=1))
        self.settled: set[int] = set()
        self.unflushed: set[int] = set()
        self.removed: Counter[bytes] = Counter()
        self.noted = 0
        """The number of outcome log lines already processed."""
        self.run(self.peer.start())

    def run(self, work):
        return self.loop.run_until_complete(work)

    def some(self, share: float) -> list[int]:
        in_flight = list(self.peer.in_flight)
        return in_flight[: 1 + round(share * (len(in_flight) - 1))]

    # Intake

    @rule(count=st.integers(1, 12), ours=st.booleans(), turns=TURNS)
    def offer(self, count: int, ours: bool, turns: int) -> None:
        self.run(self.peer.offer(count, ours=ours))
        self.run(settle(turns))

    @rule(count=st.integers(1, 5), turns=TURNS)
    def write_without_fan_out(self, count: int, turns: int) -> None:
        self.run(self.peer.write(count))
        self.run(settle(turns))

    @rule(turns=TURNS)
    def fan_out(self, turns: int) -> None:
        self.peer.fan_out()
        self.run(settle(turns))

    # Connections

    @rule(turns=TURNS)
    def connect(self, turns: int) -> None:
        self.peer.up()
        self.run(settle(turns))

    @rule(turns=TURNS)
    def disconnect(self, turns: int) -> None:
        self.peer.down()
        self.run(settle(turns))

    @rule(limit=st.integers(1, 10), turns=TURNS)
    def take(self, limit: int, turns: int) -> None:
        self.peer.up()
        self.run(settle(turns))
        self.assert_not_settled(self.peer.take(limit))

    @rule(count=st.integers(0, 9), outcome=OUTCOMES, limit=st.integers(1, 10), share=SHARE, turns=TURNS)
    def feed(self, count: int, outcome: Outcome, limit: int, share: float, turns: int) -> None:
        self.run(self.peer.offer(count))
        self.take(limit, turns)
        if self.peer.in_flight:
            self.end(outcome, self.some(share))

    @rule(outcome=OUTCOMES, share=SHARE, turns=TURNS)
    def feed_later(self, outcome: Outcome, share: float, turns: int) -> None:
        self.poll(400, turns)
        self.feed(0, outcome, 10, share, turns)

    @precondition(lambda self: self.peer.in_flight)
    @rule(outcome=OUTCOMES, share=SHARE, turns=TURNS)
    def answer(self, outcome: Outcome, share: float, turns: int) -> None:
        self.end(outcome, self.some(share))
        self.run(settle(turns))

    @precondition(lambda self: self.peer.in_flight)
    @rule(share=SHARE, turns=TURNS)
    def requeue(self, share: float, turns: int) -> None:
        self.peer.requeue(self.some(share))
        self.run(settle(turns))

    @rule(seconds=st.sampled_from([1, MIN_DEFERRED_AGE, 400]), turns=TURNS)
    def poll(self, seconds: float, turns: int) -> None:
        self.peer.clock.advance(seconds)
        self.peer.feed.poll()
        self.run(settle(turns))

    @rule()
    def replay_dead_letters(self) -> None:
        try:
            self.run(dead_letters.replay(self.peer, dead_letters.DeadLetterFilter()))
        except UnavailableError:
            self.run(settle())

    # Redis

    @rule(fault=st.sampled_from(sorted(FAULTS)), turns=TURNS)
    def redis_fails(self, fault: str, turns: int) -> None:
        FAULTS[fault](self.peer)
        self.peer.backlog.wake()
        self.run(settle(turns))

    @rule(lost=st.sampled_from(["nothing", "unsynced", "everything"]), turns=TURNS)
    def redis_restarts(self, lost: str, turns: int) -> None:
        self.peer.redis.restart(lost=lost)
        self.peer.on_redis_available()
        self.run(settle(turns))

    @rule(down=st.booleans(), count=st.integers(0, 20), share=st.sampled_from([0.0, 0.5, 1.0]), turns=TURNS)
    def compact(self, down: bool, count: int, share: float, turns: int) -> None:
        """Run a compaction that drops duplicates and expires the older articles."""
        if down:
            self.disconnect(turns)
        for _ in range(count // 5):
            self.offer(5, True, turns)
        if self.peer.uid in self.peer.redis.owners:
            end = round(share * self.peer.log.head)
            self.peer.redis.compact(self.peer.uid, article_selector(lambda token: token.seq < end))
            self.peer.backlog.wake()
        self.run(settle(turns))

    @rule(turns=TURNS)
    def redis_comes_back(self, turns: int) -> None:
        self.peer.redis.sync()
        self.peer.on_redis_available()
        self.run(settle(turns))

    # The process

    @rule(crash=st.booleans(), turns=TURNS)
    def restart(self, crash: bool, turns: int) -> None:
        if crash:
            self.run(self.peer.crash())
            self.note_dropped()
        else:
            keys = self.run(self.peer.stop())
            self.note_dropped()
            self.flushed(keys)
        self.run(self.peer.start())
        self.noted = 0
        assert self.peer.log.was_clean is not crash
        again = {seq for seq in self.settled if self.peer.feed.needs(seq)}
        assert again <= self.unflushed
        self.settled -= again
        self.unflushed = set()
        self.run(settle(turns))

    @rule()
    def flush(self) -> None:
        self.note_dropped()
        self.flushed(self.run(self.peer.flush()))

    @invariant()
    def note_dropped(self) -> None:
        """Mark the articles that a compaction dropped as settled once they are released."""
        for outcome, _, seqs in self.peer.outcomes.lines[self.noted :]:
            if outcome in ("dropped", "expired"):
                self.assert_not_settled(seqs)
                self.settled.update(seqs)
                self.unflushed.update(seqs)
        self.noted = len(self.peer.outcomes.lines)

    # Invariants

    @invariant()
    def counters_are_balanced(self) -> None:
        counters = self.peer.feed.counters
        assert counters.imbalance == 0
        columns = [counters.queued, counters.deferred, counters.in_flight, counters.dead_kept, counters.dead_lettered]
        assert min(columns) >= 0, counters
        assert counters.in_flight == len(self.peer.in_flight)

    @invariant()
    def settled_articles_are_released(self) -> None:
        assert set(self.peer.log.owed(self.peer.number)).isdisjoint(self.settled)

    @rule()
    def run_until_idle(self) -> None:
        """Run until idle, and assert that each pending article has an owner and is in memory at most once."""
        peer, feed, backlog = self.peer, self.peer.feed, self.peer.backlog
        self.run(peer.run_until_idle())
        queue = feed.queue
        waiting = [token.seq for tokens in (queue.fresh, queue.spilling, queue.resent) for token in tokens]
        waiting += [token.seq for token in backlog._deferred] + [letter.token.seq for letter in backlog._dead_letters]
        parked = [seq for seq in peer.log.owed(peer.number) if seq in feed.parked]
        memory = Counter([*waiting, *parked, *peer.in_flight])
        assert not [seq for seq, times in memory.items() if times > 1], memory
        if peer.supervisor.audited and peer.supervisor._history == (peer.redis.run_id, peer.spool.epoch):
            spilled = {*peer.spilled(), *peer.dropped_streams()}
            lost = [
                seq
                for seq in peer.log.owed(peer.number)
                if seq < feed.cursor and seq not in memory and seq not in spilled
            ]
            assert not lost, "neither on Redis nor in memory"
        checkpoint = feed.checkpoint
        unsafe = [seq for seq in memory if seq <= checkpoint and not backlog.holds(seq)]
        assert not unsafe, "in memory alone, and the checkpoint has passed it"

    def teardown(self) -> None:
        try:
            self.run(self.deliver_all())
        finally:
            self.run(self.peer.close())
            self.loop.close()

    async def deliver_all(self) -> None:
        """Clear all faults, and assert that every article is eventually delivered."""
        peer = self.peer
        peer.redis.lazy, peer.redis.mute = False, 0
        peer.redis.sync()
        peer.on_redis_available()
        peer.fan_out()
        peer.up()
        await peer.run_until_idle()
        for _ in range(4):
            await dead_letters.replay(peer, dead_letters.DeadLetterFilter())
            peer.clock.advance(400)
            peer.feed.poll()
            await peer.run_until_idle()
            self.end(Outcome.ACCEPTED, list(peer.in_flight))
            while taken := peer.take():
                self.assert_not_settled(taken)
                self.end(Outcome.ACCEPTED, taken)
                await peer.run_until_idle()
        assert not list(peer.log.owed(peer.number))
        assert not peer.feed.counters.owed, peer.feed.counters
        await peer.run_until_idle()
        assert peer.feed.checkpoint == peer.log.head - 1
        assert not peer.spilled(Kind.BACKLOG, Kind.DEFERRED, Kind.RESEND)

    def assert_not_settled(self, seqs: list[int]) -> None:
        assert self.settled.isdisjoint(seqs), "what is settled is sent again"

    def end(self, outcome: Outcome, seqs: list[int]) -> None:
        self.assert_not_settled(seqs)
        if outcome in FINAL:
            self.settled.update(seqs)
            self.unflushed.update(seqs)
        self.peer.settle(outcome, seqs, "431")

    def flushed(self, keys: list[bytes]) -> None:
        assert Counter(keys) == Counter(message_key(self.peer.message_ids[seq]) for seq in self.unflushed)
        self.unflushed = set()


OwnershipMachine.TestCase.settings = settings(max_examples=examples(40), stateful_step_count=30)
test_each_article_has_one_owner_until_it_is_settled = OwnershipMachine.TestCase


class WithdrawingMachine(OwnershipMachine):
    """Also withdraws articles, wherever they are. One in flight can still get its final reply."""

    @rule(step=st.integers(1, 3), turns=TURNS)
    def withdraw(self, step: int, turns: int) -> None:
        peer = self.peer
        seqs = [seq for seq in peer.log.owed(peer.number) if seq < peer.front.head][::step]
        peer.withdraw(seqs)
        self.flush()
        self.run(settle(turns))

    def end(self, outcome: Outcome, seqs: list[int]) -> None:
        """A withdrawn article without a body is dropped, which `note_dropped` records."""
        withheld = [seq for seq in seqs if outcome is Outcome.MISSING and not self.peer.feed.needs(seq)]
        self.peer.settle(outcome, withheld)
        super().end(outcome, [seq for seq in seqs if seq not in withheld])

    def flushed(self, keys: list[bytes]) -> None:
        """A withdrawn article is released before it is counted, so the keys of one flush cannot be compared."""
        self.unflushed = set()


WithdrawingMachine.TestCase.settings = settings(max_examples=examples(20), stateful_step_count=30)
test_withdrawn_articles_are_not_sent_and_are_counted_once = WithdrawingMachine.TestCase
