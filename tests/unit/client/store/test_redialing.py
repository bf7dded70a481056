"""A worker with reserved jobs makes further attempts to connect beside that of gRPC. The channels are fakes."""

import asyncio

import pytest
from grpc import ChannelConnectivity

from forebay.client.store import redialing
from forebay.client.store.redialing import redial

READY, CONNECTING = ChannelConnectivity.READY, ChannelConnectivity.CONNECTING
FAILED = ChannelConnectivity.TRANSIENT_FAILURE


class FakeChannel:
    """Its duplicates get the states in `outcomes`, and then stay connecting."""

    def __init__(self, state, outcomes=()):
        self.state = state
        self.outcomes = iter(outcomes)
        self.duplicates = []
        self.adopted = None
        self.is_closed = False
        self.open_at_each_attempt = []

    def get(self):
        assert not self.is_closed
        return self

    def get_state(self, *, try_to_connect):
        assert try_to_connect
        return self.state

    def duplicate(self):
        self.open_at_each_attempt.append(sum(not each.is_closed for each in self.duplicates))
        self.duplicates.append(FakeChannel(next(self.outcomes, CONNECTING)))
        return self.duplicates[-1]

    def adopt(self, other):
        assert not other.is_closed
        self.adopted = other

    async def close(self):
        self.is_closed = True


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    monkeypatch.setattr(redialing, "INTERVAL_SECONDS", 0.005)
    monkeypatch.setattr(redialing, "POLL_SECONDS", 0.001)


async def test_channel_takes_the_first_connection_while_slow_attempts_continue_and_failed_ones_end():
    channel = FakeChannel(CONNECTING, [CONNECTING, FAILED, READY])
    assert await redial(channel, 600)
    assert channel.adopted is channel.duplicates[2]
    assert channel.open_at_each_attempt == [0, 1, 1]
    assert all(each.is_closed for each in channel.duplicates)


async def test_channel_that_connects_by_itself_within_the_interval_needs_no_other_attempt(monkeypatch):
    monkeypatch.setattr(redialing, "INTERVAL_SECONDS", 600)
    channel = FakeChannel(CONNECTING)
    asyncio.get_running_loop().call_later(0.01, setattr, channel, "state", READY)
    assert await redial(channel, 600)
    assert channel.duplicates == []


async def test_attempts_end_after_the_given_time():
    channel = FakeChannel(FAILED)
    assert not await redial(channel, 0.02)
    assert all(each.is_closed for each in channel.duplicates)
