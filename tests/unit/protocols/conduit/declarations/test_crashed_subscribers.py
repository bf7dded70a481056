"""The outcome of an attempt of `deliver` when one of several subscribers or gateways crashes or discards."""

import pytest

from forebay.protocols.conduit.attempt_outcome import AttemptOutcome
from forebay.protocols.conduit.audience import SKIPPED_PEER, describe_absence
from forebay.protocols.conduit.reliability.discards import Attempt
from forebay.protocols.conduit.subscribers import DurableHandler
from forebay.protocols.conduit.wire.extras import LONG_NUMBER_BITS, Extras
from forebay.protocols.conduit.wire.messages import SubscriptionMode
from support.conduit.simulated_network import GROUP, SimNet, numbered
from support.conduit.wan import OFFERED, RESUME_PERIOD
from unit.protocols.conduit.declarations.programs import Program

URI, ALL, OVENS = "/plant/oven/temp", "/plant/**", "/plant/oven/*"
SUSPENDED, ENDED = 3.0, RESUME_PERIOD + 3.0
"""Seconds of silence after which a session is in that state."""


class Storing(DurableHandler):
    def __call__(self, delivery):
        pass


class Discarding(DurableHandler):
    """Makes its node discard each sample, as a node does that refuses a device or has lost the subscription."""

    has_ended = True

    def __call__(self, delivery):
        return 0


class Plant:
    """A publishing hub and its subscribers."""

    def __init__(self, group=None):
        self.net, self._group = SimNet(), group
        self.hub = self._start("hub")
        self.publisher = self.hub.publish(URI)

    def _start(self, name, *peers, **session):
        offers, session = Extras(OFFERED, LONG_NUMBER_BITS, 1 << 20), {"resume_period": RESUME_PERIOD, **session}
        return Program(self.net, name, offers=offers, lease=1.0, group=self._group, peers=peers, session=session)

    def device(self, name):
        device = self._start(name, "hub")
        device.subscription = device.subscribe(OVENS)
        self.net.run(1)
        return device

    def gateway(self, name, pattern, **session):
        gateway = self._start(name, "hub", **session)
        gateway.subscription = gateway.call("declare_subscriber", pattern, Storing())
        self.net.run(1)
        return gateway

    def discarding_gateway(self, name):
        gateway = self._start(name, "hub")
        gateway.call("declare_subscriber", ALL, Discarding())
        self.net.run(1)
        return gateway

    def unsubscribe(self, program):
        program.call("forget_subscriber", program.subscription)
        self.net.run(1)

    def crash(self, name, seconds):
        self.net.kill(name)
        self.net.run(seconds)

    def attempt(self, count=3, size=8, *, durable=False):
        self.write = self.hub.participant.write(self.publisher, Attempt(numbered(count, size)), self.net.now)
        if durable:
            self.hub.node.publisher(self.publisher).require_storage(self.write.position, count)
        self.net.pump(self.hub.sim)

    def outcome(self, *, skip):
        """Wait as `deliver` does: the receipt is examined again only when its obstacle wakes the waiter."""
        self.net.run_until(lambda: not self.write.pending, limit=10)
        receipt = self.hub.node.receipt(self.publisher, self.write.position)
        while obstacle := receipt.connected_obstacle():
            self._wait_for(obstacle)
        return self.hub.node.outcome(self.publisher, self.write.position, skip_suspended=skip)

    def _wait_for(self, obstacle):
        woken = []
        obstacle.waiters.add(lambda: woken.append(True), obstacle.position)
        self.net.run_until(lambda: woken, limit=10)

    def obstacle(self, *, skip=False):
        return self.hub.participant.audience(self.publisher).obstacle(durable=False, skip_suspended=skip)

    @property
    def lost(self):
        return self.hub.node.publisher(self.publisher).lost


def waiting_for(program):
    return AttemptOutcome(0, program.sim.peer_id, waiting=True)


@pytest.fixture
def plant():
    return Plant()


@pytest.mark.quick("3.0-8-None")
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize("size", [8, 3000])
@pytest.mark.parametrize("silence", [0, SUSPENDED])
def test_only_the_option_skips_a_suspended_peer_whose_samples_are_then_lost(group, size, silence):
    plant = Plant(group)
    healthy, dead = plant.device("healthy"), plant.device("dead")
    plant.crash("dead", silence)
    plant.attempt(size=size)
    assert plant.outcome(skip=True) == AttemptOutcome(3, dead.sim.peer_id)
    assert healthy.received[URI] == numbered(3, size)
    assert plant.outcome(skip=False) == waiting_for(dead)
    plant.net.run(ENDED)
    assert plant.lost == 3
    plant.attempt()
    assert plant.outcome(skip=True) == AttemptOutcome(3)


def test_skipped_peer_that_resumes_gets_the_samples(plant):
    plant.device("healthy")
    vehicle = plant.device("vehicle")
    plant.net.part(["vehicle"], ["hub"])
    plant.attempt()
    assert plant.outcome(skip=True).taken == 3
    plant.net.heal()
    plant.net.run(5)
    assert (vehicle.received[URI], plant.lost) == (numbered(3), 0)
    plant.attempt()
    assert plant.outcome(skip=False) == AttemptOutcome(3)


@pytest.mark.parametrize("names", ["a", "ab"])
def test_suspended_peers_are_awaited_if_nobody_else_subscribes(plant, names):
    for name in names:
        plant.device(name)
    for name in names:
        plant.crash(name, 0)
    plant.attempt()
    assert plant.outcome(skip=True).waiting
    plant.net.run(ENDED)
    assert plant.outcome(skip=True) == AttemptOutcome(0)


def test_suspended_peer_is_awaited_if_the_other_subscriber_has_discarded_the_samples(plant):
    leaving, dead = plant.device("leaving"), plant.device("dead")
    plant.crash("dead", SUSPENDED)
    leaving.call("forget_subscriber", leaving.subscription)
    plant.attempt()
    assert plant.outcome(skip=True) == waiting_for(dead)


def test_only_the_samples_that_another_subscriber_has_are_taken(plant):
    leaving, dead = plant.device("leaving"), plant.device("dead")
    plant.crash("dead", SUSPENDED)
    plant.attempt()
    plant.net.run(1)
    plant.unsubscribe(leaving)
    first = plant.write
    plant.attempt()
    assert plant.outcome(skip=True) == waiting_for(dead)
    plant.write = first
    assert plant.outcome(skip=True) == AttemptOutcome(3, dead.sim.peer_id)


@pytest.mark.quick("within the window-True-True")
@pytest.mark.parametrize("skip", [False, True])
@pytest.mark.parametrize("is_local", [False, True])
@pytest.mark.parametrize("count", [3, 200], ids=["within the window", "beyond the window"])
def test_batch_is_repeated_once_for_a_subscriber_that_appears(plant, skip, is_local, count):
    dead = plant.device("dead")
    plant.crash("dead", SUSPENDED)
    plant.attempt(count, 1000)
    assert bool(plant.write.pending) == (count == 200)
    if is_local:
        plant.hub.subscribe(URI)
    successor = plant.hub if is_local else plant.device("successor")
    assert plant.outcome(skip=skip) == AttemptOutcome(0, dead.sim.peer_id)
    plant.attempt(count, 1000)
    assert plant.outcome(skip=skip) == (AttemptOutcome(count, dead.sim.peer_id) if skip else waiting_for(dead))
    assert successor.received[URI] == numbered(count, 1000)


def test_peer_that_was_suspended_before_the_first_use_of_a_uri_causes_no_repetition(plant):
    plant.device("healthy")
    plant.device("dead")
    plant.crash("dead", SUSPENDED)
    plant.publisher = plant.hub.publish("/plant/oven/new")
    plant.net.run(1)
    plant.attempt()
    assert (plant.obstacle(skip=True), plant.outcome(skip=True), plant.lost) == ("", AttemptOutcome(3), 3)


def test_only_skipped_sessions_are_ended_and_only_for_a_connected_subscriber(plant):
    def sessions_after_ending():
        plant.hub.node.end_skipped_sessions(plant.publisher)
        plant.net.pump(plant.hub.sim)
        return {each.address for each in plant.hub.node.sessions.peers}

    plant.device("dead")
    plant.gateway("alarms", OVENS)
    plant.crash("dead", 0)
    plant.crash("alarms", SUSPENDED)
    assert sessions_after_ending() == {"dead", "alarms"}
    plant.device("healthy")
    assert sessions_after_ending() == {"alarms", "healthy"}


def test_suspended_gateway_is_never_skipped(plant):
    plant.gateway("archive", ALL)
    alarms = plant.gateway("alarms", OVENS)
    plant.crash("alarms", SUSPENDED)
    plant.attempt()
    assert plant.outcome(skip=True) == waiting_for(alarms)
    plant.publisher = plant.hub.publish("/plant/oven/new")
    plant.net.run(1)
    assert plant.obstacle(skip=True) == SKIPPED_PEER
    plant.attempt()
    assert plant.outcome(skip=True) == AttemptOutcome(0)


def test_overlapping_subscription_does_not_replace_an_absent_gateway(plant):
    plant.gateway("archive", ALL)
    alarms = plant.gateway("alarms", OVENS)
    plant.crash("alarms", ENDED)
    assert plant.obstacle() == plant.obstacle(skip=True) == describe_absence(alarms.sim.peer_id)
    plant.attempt()
    assert (plant.outcome(skip=True).taken, plant.lost) == (0, 3)
    plant.hub.node.close_session("retired", peer_id=alarms.sim.peer_id)
    assert plant.obstacle() == ""


@pytest.mark.slow
@pytest.mark.parametrize("crashing", ["first", "second"])
def test_either_gateway_of_a_pair_stands_in_for_the_other(plant, crashing):
    pair = {name: plant.gateway(name, ALL) for name in ("first", "second")}
    plant.crash(crashing, SUSPENDED)
    plant.attempt()
    assert plant.outcome(skip=True).taken == 3
    plant.net.run(ENDED)
    assert plant.obstacle() == ""
    absent = pair.pop(crashing)
    plant.unsubscribe(*pair.values())
    assert plant.obstacle() == describe_absence(absent.sim.peer_id)


def test_subscription_of_the_publishing_node_stands_in_only_with_the_same_pattern(plant):
    plant.gateway("alarms", OVENS)
    plant.crash("alarms", ENDED)
    for pattern in (ALL, OVENS):
        assert plant.obstacle()
        plant.hub.call("declare_subscriber", pattern, Storing())
        plant.net.run(1)
    assert plant.obstacle() == ""


@pytest.mark.quick("0")
@pytest.mark.parametrize("silence", [0, SUSPENDED, ENDED])
def test_gateway_is_retired_by_replacing_it_and_deleting_the_replacement(plant, silence):
    plant.gateway("archive", ALL)
    plant.gateway("alarms", OVENS)
    plant.crash("alarms", silence)
    plant.unsubscribe(plant.gateway("replacement", OVENS))
    plant.net.run(ENDED)
    assert plant.obstacle() == ""


def test_gateway_that_returns_with_another_pattern_is_not_absent(plant):
    plant.gateway("alarms", OVENS, peer_id=b"alarms")
    plant.crash("alarms", ENDED)
    plant.gateway("alarms", ALL, peer_id=b"alarms")
    assert plant.obstacle() == ""


@pytest.mark.slow
@pytest.mark.parametrize(("count", "size"), [(8000, 8), (100, 10_000)])
def test_repetitions_for_new_subscribers_do_not_end_the_session_of_an_awaited_peer(plant, count, size):
    vehicle = plant.device("vehicle")
    plant.net.part(["vehicle"], ["hub"])
    plant.net.run(SUSPENDED)
    plant.attempt(count, size)
    for _ in range(20):
        plant.hub.subscribe(URI)
        if not plant.outcome(skip=False).waiting:
            plant.attempt(count, size)
    assert plant.outcome(skip=False) == waiting_for(vehicle)
    plant.net.heal()
    plant.net.run_until(lambda: len(vehicle.received[URI]) >= count, limit=10)
    assert (vehicle.received[URI][:count], plant.lost) == (numbered(count, size), 0)


@pytest.mark.parametrize("silence", [0, SUSPENDED])
def test_full_window_counts_as_delaying_a_new_subscriber_only_if_its_peer_is_suspended(plant, silence):
    plant.device("dead")
    plant.crash("dead", silence)
    plant.attempt(200, 1000)
    plant.hub.subscribe(URI)
    plant.net.run(0.1)
    [peer] = plant.hub.node.sessions.peers
    # The window of a suspended peer is stretched, after which it delays nobody.
    assert bool(plant.write.pending) == (not silence)
    assert not any(each.delays_local for each in plant.hub.node.transmission.to(peer))


@pytest.mark.quick("8-own subscription", "3000-own subscription")
@pytest.mark.parametrize("other", ["device", "own subscription", "pull buffer"])
@pytest.mark.parametrize("size", [8, 3000])
def test_durable_attempt_fails_if_its_only_gateway_discards_it(plant, other, size):
    plant.discarding_gateway("archive")
    if other == "own subscription":
        plant.hub.subscribe(ALL)
    else:
        mode = SubscriptionMode.PULL if other == "pull buffer" else SubscriptionMode.PUSH
        plant._start("display", "hub").subscribe(ALL, mode=mode)
    plant.net.run(1)
    plant.attempt(size=size)
    assert plant.outcome(skip=False).taken == 3
    plant.attempt(size=size, durable=True)
    assert plant.outcome(skip=False).taken == 0


def test_durable_attempt_succeeds_if_any_gateway_stores_it(plant):
    plant.discarding_gateway("first")
    plant.attempt(durable=True)
    assert plant.outcome(skip=False).taken == 0
    plant.gateway("second", ALL)
    plant.attempt(durable=True)
    assert plant.outcome(skip=False).taken == 3


def test_durable_attempt_fails_if_the_subscription_was_deleted_before_it_was_sent(plant):
    plant.device("display")
    gateway = plant.gateway("archive", ALL)
    plant.attempt(durable=True)
    first_position = plant.write.position
    assert plant.outcome(skip=False).taken == 3
    plant.unsubscribe(gateway)
    plant.attempt()
    plant.attempt(durable=True)
    assert plant.outcome(skip=False).taken == 0
    assert plant.hub.node.outcome(plant.publisher, first_position, skip_suspended=False).taken == 6


def test_subscriber_that_becomes_a_gateway_decides_the_next_durable_attempt(plant):
    plant.device("display")
    archive = plant.device("archive")
    plant.attempt()
    plant.outcome(skip=False)
    archive.call("declare_subscriber", ALL, Discarding())
    plant.unsubscribe(archive)
    plant.attempt(durable=True)
    assert plant.outcome(skip=False).taken == 0


def test_suspended_gateway_is_awaited_if_its_stand_in_discards_a_durable_attempt(plant):
    plant.device("display")
    plant.discarding_gateway("stand-in")
    archive = plant.gateway("archive", ALL)
    plant.crash("archive", SUSPENDED)
    plant.attempt()
    assert plant.outcome(skip=True).taken == 3
    plant.attempt(durable=True)
    assert plant.outcome(skip=True) == waiting_for(archive)
