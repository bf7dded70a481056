"""A queue with a deduplication window agrees with a plain model, through refusals, expiry and restarts."""

import asyncio

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from support.common.environment import examples
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.store.deduplication import WINDOW_MS, send, windowed
from support.store.hub import CONFIRMED, REFUSED, HubHarness, message

MAX_LENGTH = 5
MESSAGES = st.tuples(st.sampled_from(["", *"abcdef"]), st.sampled_from([False, False, False, True]))
"""The ID, and whether the message is transient."""
STEPS = st.one_of(
    st.tuples(st.just("publish"), st.lists(MESSAGES, min_size=1, max_size=6)),
    st.tuples(st.just("consume"), st.integers(1, MAX_LENGTH)),
    st.tuples(st.just("wait"), st.sampled_from([1, 25, 65])),
    st.tuples(st.just("restart"), st.booleans()),
)


class Machine:
    """Applies each step to a Store and to the model."""

    def __init__(self):
        self.store = HubHarness(PowerLossDisk(), FakeClock())
        self.messages = []
        self.arrivals = {}
        """By ID: the time in milliseconds, and the message."""
        self.count = 0

    async def publish(self, drawn):
        now_ms = int(self.store.clock.wall() * 1000)
        batch, expected = [], []
        for id, transient in drawn:
            self.count += 1
            batch.append(new := message("orders", b"%d" % self.count, message_id=id, transient=transient))
            is_duplicate = id and id in self.arrivals and now_ms - self.arrivals[id][0] < WINDOW_MS
            fits = len(self.messages) < MAX_LENGTH
            expected.append(CONFIRMED if is_duplicate or fits else REFUSED)
            if fits and not is_duplicate:
                self.messages.append(new)
                self.arrivals[id] = now_ms, new
        assert await send(self.store, batch) == expected

    async def consume(self, count):
        await self.store.hub.queue("orders").get(count)
        del self.messages[:count]

    async def wait(self, seconds):
        await self.store.pass_time(seconds)

    async def restart(self, clean):
        await self.store.restart(clean=clean)
        self.messages = [each for each in self.messages if not each.transient]
        self.arrivals = {id: each for id, each in self.arrivals.items() if not each[1].transient}


@pytest.mark.slow
@settings(max_examples=examples(40))
@given(st.lists(STEPS, min_size=5, max_size=20))
def test_queue_stores_what_the_model_does(steps):
    async def run():
        machine = Machine()
        await machine.store.open(windowed(max_length=MAX_LENGTH, overflow="reject-publish"))
        try:
            for name, argument in steps:
                await getattr(machine, name)(argument)
                assert await machine.store.contents("orders") == [each.body for each in machine.messages]
        finally:
            await machine.store.close()

    asyncio.run(run())
