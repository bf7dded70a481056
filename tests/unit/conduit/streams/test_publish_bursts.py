"""A shared request reaches the peers in small bursts. The runtime and the window are fakes."""

import asyncio
from math import inf
from unittest.mock import AsyncMock, Mock

import pytest

from forebay.conduit.streams import publisher as publisher_module
from forebay.conduit.streams.outcomes import BatchOutcome
from forebay.conduit.streams.publish_stream import BATCHES_PER_BURST, PublishStream
from forebay.conduit.streams.publisher import Publisher
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.conduits.waiters import Obstacle, Waiters
from forebay.runtime.errors import UnavailableError
from support.common.fake_clock import settle

BATCHES = 3 * BATCHES_PER_BURST


class Scene:
    """A stream with one shared request, whose peer has not acknowledged anything."""

    def __init__(self):
        self.waiters, self.responses = Waiters(), []
        handle = Mock(lost=0, removal=Waiters())
        self.obstacle = handle.receipt.return_value.connected_obstacle
        self.obstacle.return_value = Obstacle(self.waiters, 1)
        publisher = Publisher(Mock(), handle, Mock(), None, Mock(), AsyncMock())
        self.publish = publisher.publish = AsyncMock(return_value=BatchOutcome(1))
        publisher.until_room = AsyncMock(return_value=inf)
        self.stream = PublishStream(publisher)
        self.running = asyncio.create_task(self._run())

    async def _run(self):
        request = pb.PublishRequest(samples=[b"17"], more=[pb.PublishRequest(samples=[b"17"])] * (BATCHES - 1))
        requests = AsyncMock()
        async for response in self.stream.run(request, requests):
            self.responses.append(sum(each.count for each in response.results))


@pytest.fixture
async def waiting(monkeypatch):
    monkeypatch.setattr(publisher_module, "ACKNOWLEDGEMENT_SECONDS", 600)
    scene = Scene()
    await settle()
    assert scene.publish.await_count == BATCHES_PER_BURST - 1
    return scene


async def test_next_burst_follows_the_acknowledgement_and_the_outcomes_stay_together(waiting):
    waiting.obstacle.return_value = None
    waiting.waiters.wake()
    await waiting.running
    assert waiting.responses == [BATCHES]


async def test_stream_that_ends_during_a_pause_sends_its_outcomes(waiting):
    waiting.stream.end()
    with pytest.raises(UnavailableError):
        await waiting.running
    assert waiting.responses == [BATCHES_PER_BURST - 1]


async def test_silent_peer_does_not_stop_the_request():
    scene = Scene()
    await scene.running
    assert scene.responses == [BATCHES]
