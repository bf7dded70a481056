"""A pump tells an outage behind a handler from a bad message. The endpoints and the clock are fakes."""

import asyncio
from contextlib import asynccontextmanager, nullcontext

import pytest

from forebay.pb.store.v1.store_pb2 import Message
from forebay.runtime.host import cancel_and_wait
from forebay.shovel import failing, pump
from forebay.shovel.endpoints import Envelope, Outcome, Source, Stream
from forebay.shovel.failing import MAX_FAILURES
from forebay.shovel.progress import Progress
from forebay.shovel.pump import Pump
from support.common.virtual_time import on_virtual_time

both_sources = pytest.mark.parametrize("cumulative", [False, True], ids=["queue", "subscription"])


class LoopClock:
    sleep = staticmethod(asyncio.sleep)

    def monotonic(self):
        return asyncio.get_running_loop().time()

    time = monotonic


class FakeSource(Source):
    def __init__(self, cumulative):
        self.cumulative = cumulative
        self.waiting = set()
        self._count = 0
        self._batches = asyncio.Queue()

    def add(self, count):
        numbers = range(self._count, self._count + count)
        self._count += count
        self.waiting.update(numbers)
        contents = ((Message(body=b"%d" % each).SerializeToString(), each) for each in numbers)
        self._batches.put_nowait([Envelope(text, "a", Stream("s", True), each, None) for text, each in contents])

    async def read(self):
        return await self._batches.get()

    async def ack(self, batch):
        self.waiting -= set(range(batch[-1].number + 1)) if self.cumulative else {each.number for each in batch}

    async def backlog(self):
        return len(self.waiting)


class FakeHandler:
    def __init__(self):
        self.raises = lambda _: False
        self.calls, self.handled = [], []

    async def send(self, batch, on_blocked):
        outcome = Outcome()
        for envelope in batch:
            number = int(envelope.message.body)
            self.calls.append(number)
            if self.raises(number):
                outcome.raised.append((envelope, "the handler raised ValueError"))
            else:
                self.handled.append(number)
        return outcome


class Scene:
    def __init__(self, cumulative, has_dead_letters):
        self.source, self.handler, self.dead = FakeSource(cumulative), FakeHandler(), FakeHandler()
        self.progress = Progress(LoopClock())
        source, handler, dead = (lambda each=each: nullcontext(each) for each in (self.source, self.handler, self.dead))
        self.pump = Pump("mover", source, handler, dead if has_dead_letters else None, 16, self.progress, LoopClock())


@asynccontextmanager
async def shovel(cumulative=False, *, has_dead_letters=True):
    scene = Scene(cumulative, has_dead_letters)
    scene.running = asyncio.create_task(scene.pump.run())
    try:
        yield scene
    finally:
        await cancel_and_wait(scene.running)


@both_sources
@pytest.mark.parametrize("count", [1, 3, 100])
@on_virtual_time
async def test_outage_leaves_all_messages_in_the_source_and_is_probed_slowly(cumulative, count):
    async with shovel(cumulative) as scene:
        scene.source.add(5)
        await asyncio.sleep(1)
        scene.handler.raises = lambda _: True
        scene.source.add(count)
        await asyncio.sleep(40)
        assert len(scene.source.waiting) == count
        assert len(scene.handler.calls) < 60
        assert "raised ValueError" in scene.progress.destination.problem
        scene.handler.raises = lambda _: False
        await asyncio.sleep(5)
        assert sorted(scene.handler.handled) == list(range(5 + count))
        assert (scene.source.waiting, scene.dead.handled, scene.progress.destination.problem) == (set(), [], "")


@on_virtual_time
async def test_one_successful_retry_during_an_outage_does_not_condemn_the_other_messages():
    async with shovel() as scene:
        scene.handler.raises = lambda number: number != 1 or scene.handler.calls.count(1) < 2
        scene.source.add(3)
        await asyncio.sleep(60)
        assert (scene.source.waiting, scene.dead.handled) == ({0, 2}, [])


@both_sources
@on_virtual_time
async def test_message_that_alone_keeps_raising_is_dead_lettered_and_delays_no_other(cumulative):
    async with shovel(cumulative) as scene:
        scene.handler.raises = lambda number: number == 7
        scene.source.add(20)
        await asyncio.sleep(0.2)
        assert (len(scene.handler.handled), scene.progress.destination.problem) == (19, "")
        assert scene.source.waiting == (set(range(7, 20)) if cumulative else {7})
        await asyncio.sleep(12)
        assert (scene.source.waiting, scene.dead.handled, len(scene.handler.handled)) == (set(), [7], 19)
        assert scene.handler.calls.count(7) == 1 + MAX_FAILURES


@both_sources
@on_virtual_time
async def test_failing_message_that_came_alone_is_judged_by_a_later_one(cumulative):
    async with shovel(cumulative) as scene:
        scene.handler.raises = lambda number: number == 0
        scene.source.add(1)
        await asyncio.sleep(20)
        assert scene.source.waiting == {0}
        scene.source.add(1)
        await asyncio.sleep(15)
        assert (scene.source.waiting, scene.dead.handled, scene.handler.handled) == (set(), [0], [1])


@on_virtual_time
async def test_without_dead_letters_the_shovel_stops_at_such_a_message_until_the_handler_is_fixed():
    async with shovel(has_dead_letters=False) as scene:
        scene.handler.raises = lambda number: number == 0
        scene.source.add(2)
        await asyncio.sleep(20)
        assert (scene.source.waiting, scene.progress.destination.undeliverable) == ({0}, True)
        scene.handler.raises = lambda _: False
        await asyncio.sleep(3)
        assert (scene.source.waiting, scene.handler.handled) == (set(), [1, 0])


@both_sources
@on_virtual_time
async def test_stop_does_not_acknowledge_a_message_that_waits_for_its_retry(cumulative):
    async with shovel(cumulative) as scene:
        scene.handler.raises = lambda number: number == 2
        scene.source.add(5)
        await asyncio.sleep(0.2)
        scene.pump.stop()
        await scene.running
        assert scene.source.waiting == ({2, 3, 4} if cumulative else {2})


@on_virtual_time
async def test_long_outage_does_not_draw_the_whole_backlog_into_memory(monkeypatch):
    monkeypatch.setattr(failing, "BATCH_MESSAGES", 4)
    monkeypatch.setattr(pump, "BATCH_MESSAGES", 4)
    async with shovel() as scene:
        scene.handler.raises = lambda _: True
        for _ in range(5):
            scene.source.add(4)
        await asyncio.sleep(40)
        assert max(scene.handler.calls) == 7


@pytest.mark.parametrize("failures", [1, 100], ids=["once", "always"])
@on_virtual_time
async def test_failing_message_does_not_block_a_subscription_whose_last_news_is_another_failure(monkeypatch, failures):
    monkeypatch.setattr(pump, "BATCH_MESSAGES", 4)
    async with shovel(cumulative=True) as scene:
        scene.handler.raises = lambda number: number == 0 or (number == 7 and scene.handler.calls.count(7) <= failures)
        scene.source.add(8)  # A real subscription also delivers no more, until the first is acknowledged.
        await asyncio.sleep(60)
        assert (scene.source.waiting, scene.dead.handled) == (set() if failures == 1 else {7}, [0])


@on_virtual_time
async def test_failing_message_does_not_keep_the_rest_of_a_subscription_in_memory(monkeypatch):
    monkeypatch.setattr(pump, "BATCH_BYTES", 6)
    async with shovel(cumulative=True) as scene:
        scene.handler.raises = lambda number: number == 0
        scene.source.add(50)
        await asyncio.sleep(0.2)
        assert 0 < len(scene.handler.handled) < 10
        await asyncio.sleep(20)
        assert (scene.source.waiting, scene.dead.handled, scene.handler.handled) == (set(), [0], list(range(1, 50)))
