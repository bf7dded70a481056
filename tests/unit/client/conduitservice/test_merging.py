"""A publisher merges the batches of a burst within the service's window. The service and the clock are fakes."""

import asyncio
import random
from types import SimpleNamespace

import pytest

from forebay.client.conduitservice import PublishResult, attachment_stream
from forebay.client.conduitservice.attachment import Attachment
from forebay.client.conduitservice.merger import SAMPLE_OVERHEAD
from forebay.client.errors import ClosedError
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.runtime import BackoffSettings
from support.common.eventually import eventually
from support.common.fake_clock import settle
from unit.client.conduitservice.test_attachment_stream import SHUTDOWN_ERROR, ScriptedService

WINDOW = 10 * (1 + SAMPLE_OVERHEAD)
"""Ten samples of one byte."""


class Burst:
    """A publisher whose opening request has been answered with a window. Its second request has no outcome yet."""

    def __init__(self):
        self.now = 0.0
        self.service = ScriptedService()
        self.publisher = None

    async def respond(self, *results, window=WINDOW):
        self.service.streams[-1].responses.put_nowait(pb.PublishResponse(results=results, merge_window=window))
        await settle()

    async def send(self, text):
        return [await self.publisher.send([each.encode()]) for each in text]

    @property
    def requests(self):
        return self.service.streams[-1].written[2:]

    async def written(self):
        await settle()
        return [b"".join(each.samples).decode() for each in self.requests]


@pytest.fixture
async def burst(monkeypatch):
    burst = Burst()
    monkeypatch.setattr(attachment_stream, "BACKOFF", BackoffSettings(0.001, 0.001))
    monkeypatch.setattr("forebay.client.conduitservice.publisher.time", SimpleNamespace(monotonic=lambda: burst.now))
    async with Attachment(burst.service, "test") as attached:
        burst.publisher = await attached.publisher("/a")
        await settle()
        await burst.respond(pb.BatchResult(count=1))
        yield burst


async def test_batches_behind_the_first_share_a_request_and_keep_their_outcomes(burst):
    outcomes = await burst.send("abcd")
    assert await burst.written() == ["a", "bcd"]
    outcomes[1].cancel()
    await burst.respond(pb.BatchResult(count=3, accepted=2), pb.BatchResult(count=1, refused=1, reason="R"))
    assert (outcomes[0].result(), outcomes[2].result()) == (PublishResult(1), PublishResult(0, refused=1, reason="R"))
    assert not outcomes[3].done()


async def test_nothing_is_merged_for_a_service_that_gives_no_window(burst):
    await burst.respond(window=0)
    await burst.send("abc")
    assert await burst.written() == ["a", "b", "c"]


async def test_old_window_is_not_used(burst):
    burst.now += 1
    await burst.send("abc")
    assert await burst.written() == ["a", "b", "c"]


async def test_call_after_a_pause_is_written_before_it_returns(burst):
    await burst.send("ab")
    burst.now += 0.01
    await burst.send("c")
    assert [each.samples for each in burst.requests] == [[b"a"], [b"b"], [b"c"]]


async def test_concurrent_calls_share_a_request(burst):
    await asyncio.gather(*(burst.send(each) for each in "abcd"))
    assert await burst.written() == ["a", "bcd"]


@pytest.mark.parametrize("ending", ["outcome", "no window", "cancellation", "close"])
async def test_call_waits_for_the_window(burst, ending):
    await burst.send("a0123456789")
    waiting = asyncio.ensure_future(burst.send("z"))
    assert await burst.written() == ["a", "01234", "56789"]
    match ending:
        case "outcome":
            await burst.respond(pb.BatchResult(count=3, accepted=2))
        case "no window":
            await burst.respond(window=0)
        case "cancellation":
            waiting.cancel()
            await burst.respond(window=0)
        case "close":
            await burst.publisher.close()
            with pytest.raises(ClosedError):
                await waiting
    assert (await burst.written())[3:] == (["z"] if ending in {"outcome", "no window"} else [])


async def test_close_writes_the_merged_batches(burst):
    await burst.send("abc")
    await burst.publisher.close()
    assert await burst.written() == ["a", "bc"]


async def test_merged_batches_are_resent_separately_and_unchanged(burst):
    await burst.send("ab")
    samples = [b"c"]
    outcome = await burst.publisher.send(samples)
    samples.clear()
    burst.service.attaches[0].responses.put_nowait(SHUTDOWN_ERROR)
    await eventually(lambda: len(burst.service.streams) == 2)
    await burst.send("de")
    assert await burst.written() == ["", "a", "b", "c", "d", "e"]
    await burst.respond(pb.BatchResult(count=8, accepted=5))
    assert outcome.result() == PublishResult(1, again=True)


async def test_invalid_batch_fails_only_its_own_call(burst):
    await burst.send("ab")
    with pytest.raises(TypeError):
        await burst.publisher.send([b"c", 1])
    await burst.send("d")
    assert "".join(await burst.written()) == "abd"


@pytest.mark.parametrize("seed", range(3))
async def test_requests_hold_the_batches_in_the_order_of_the_calls(burst, seed):
    choices, batches, calls = random.Random(seed), [], []
    for number in range(200):
        size = choices.choice([1, 1, 1, 1, 2000])
        batches.append([b"%0*d" % (size, number)] * choices.choice([0, 1, 1, 1, 3]))
        calls.append(asyncio.ensure_future(burst.publisher.send(batches[-1])))
        burst.now += choices.choice([0, 0, 0, 0.0009, 0.002])
        if choices.random() < 0.2:
            await burst.respond(window=choices.choice([0, WINDOW, 1 << 20, 1 << 20]))
    await burst.respond(window=0)
    await asyncio.gather(*calls)
    await settle()
    found = []
    for request in burst.requests:
        samples = iter(request.samples)
        found += [[next(samples) for _ in range(size)] for size in request.merged_batches or [len(request.samples)]]
    assert found == batches
    assert len(burst.requests) < len(batches)
