"""A change of a node wakes the waits that it concerns, and looks at no others."""

import asyncio
from math import inf
from unittest.mock import Mock

import pytest

from forebay.client.conduit import ConduitNodeSettings
from forebay.protocols.conduit.publisher_manager import PublisherManager
from forebay.protocols.conduit.reliability.barrier import Barrier
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.reliability.waiters import Obstacle, Waiters
from forebay.protocols.conduit.transport.socket_engine import SocketEngine
from forebay.protocols.conduit.transport.watches import until_clear
from support.common.fake_clock import settle
from support.conduit.simulated_network import SimNet, numbered
from support.conduit.wan import RID, start, subscribe

SMALL = ConduitSettings(window_samples=10, latency_budget=0.0)
OTHER = RID + 1


class Hub:
    """A node whose subscriber of `RID` is cut off, while that of `OTHER` works."""

    def __init__(self):
        self.net = SimNet()
        self.sim = start(self.net, "hub", conduit=SMALL)
        self.node = self.sim.node
        self.slow, self.fast = (start(self.net, name, "hub", conduit=SMALL) for name in ("slow", "fast"))
        subscribe(self.net, self.sim, self.slow)
        subscribe(self.net, self.sim, self.fast, rid=OTHER)
        self.net.part(["hub"], ["slow"])

    def send_other_samples(self):
        self.sim.write(self.sim.publish(OTHER), *numbered(50))
        self.net.run_until(lambda: len(self.fast.received[OTHER]) == 50)

    async def run(self, seconds):
        for _ in range(10):
            self.net.run(seconds / 10)
            await settle()


@pytest.fixture
def hub():
    return Hub()


async def start_waiting(find_obstacle, interruption=None):
    waiting = asyncio.ensure_future(until_clear(find_obstacle, interruption or Waiters()))
    await settle()
    return waiting


def test_waiters_are_woken_once_when_their_position_is_reached():
    waiters, woken = Waiters(), []
    for position in (3, 1, 2, 2):
        waiters.add(lambda position=position: woken.append(position), position)
    for reached, expected in ((0, []), (2, [1, 2, 2]), (2, [1, 2, 2]), (inf, [1, 2, 2, 3])):
        waiters.wake(reached)
        assert woken == expected


def test_callback_has_only_its_latest_position():
    waiters, callback = Waiters(), Mock()
    waiters.add(callback, 1)
    waiters.add(callback, 2)
    waiters.wake(1)
    callback.assert_not_called()
    waiters.discard(callback)
    waiters.wake()
    callback.assert_not_called()


async def test_cancelled_wait_leaves_no_callback():
    waiters, interruption = Mock(), Mock()
    waiting = await start_waiting(lambda: Obstacle(waiters), interruption)
    waiting.cancel()
    await settle()
    for each in (waiters, interruption):
        each.discard.assert_called_once_with(each.add.call_args.args[0])


@pytest.mark.quick("loss-barrier-in the window", "loss-barrier-blocked")
@pytest.mark.parametrize("samples", [1, 25], ids=["in the window", "blocked"])
@pytest.mark.parametrize("barrier", [False, True], ids=["receipt", "barrier"])
@pytest.mark.parametrize("ending", ["acknowledgement", "loss"])
async def test_wait_ignores_other_traffic_and_ends_with_its_samples(hub, samples, barrier, ending):
    publisher = hub.sim.publish(RID)
    hub.sim.write(publisher, *numbered(samples))
    subject = Barrier(hub.node.transmission.busy()) if barrier else hub.node.receipt(publisher)
    find_obstacle = Mock(wraps=subject.obstacle)
    waiting = await start_waiting(find_obstacle)
    hub.send_other_samples()
    await settle()
    assert (find_obstacle.call_count, waiting.done()) == (1, False)
    if ending == "loss":
        hub.node.close_session("test", peer_id=hub.slow.peer_id)
        hub.net.pump(hub.sim)
    else:
        hub.net.heal()
    await hub.run(5.0)
    assert waiting.result() is None


async def test_wait_for_a_local_subscriber_ends_when_it_has_accepted_the_samples(hub):
    take = Mock(return_value=0)
    hub.sim.subscribe(OTHER, take)
    hub.sim.write(hub.sim.publish(OTHER), b"sample")
    waiting = await start_waiting(lambda: hub.node.local_obstacle(OTHER))
    await hub.run(0.1)
    assert not waiting.done()
    take.return_value = None
    await hub.run(0.1)
    assert waiting.result() is None


def test_removal_of_a_publisher_wakes_its_waiters(hub):
    publisher, callback = hub.sim.publish(RID), Mock()
    hub.node.publisher(publisher).removal.add(callback)
    hub.node.unpublish(publisher, hub.net.now)
    callback.assert_called_once()


def spill(hub):
    publishers = [hub.sim.publish(RID, Congestion.SPILL) for _ in range(5)]
    for publisher in publishers:
        hub.sim.write(publisher, *numbered(20))
    hub.net.run(0.1)
    return publishers


def test_other_traffic_does_not_look_at_spilling_publishers(hub, monkeypatch):
    publishers, looked_at = spill(hub), []
    look_up = PublisherManager.publisher
    monkeypatch.setattr(PublisherManager, "publisher", lambda self, each: looked_at.append(each) or look_up(self, each))
    other = hub.sim.publish(OTHER)
    hub.net.run(0.1)
    looked_at.clear()
    hub.sim.write(other, *numbered(50))
    hub.net.run(0.1)
    assert set(looked_at) == {other}
    hub.net.heal()
    hub.net.run(5.0)
    assert sorted(hub.sim.listener.capacity_events) == publishers


def test_spilling_publishers_resume_when_their_subscriber_is_gone(hub):
    publishers = spill(hub)
    hub.node.close_session("test", peer_id=hub.slow.peer_id)
    hub.net.pump(hub.sim)
    hub.net.run(0.1)
    assert sorted(hub.sim.listener.capacity_events) == publishers


async def test_datagram_resumes_spilling_publishers_although_no_housekeeping_is_due():
    core = Mock(wake_at=inf, **{"receive_all.return_value": [], "outgoing.return_value": []})
    SocketEngine(ConduitNodeSettings().transport, core).received([(b"acknowledgement", "peer")])
    assert (core.notify_capacity.called, core.housekeep.called) == (True, False)
