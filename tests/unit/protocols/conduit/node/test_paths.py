"""A peer has one session, whatever the paths and transports. The session leaves a path only if that fails."""

import pytest

from forebay.protocols.conduit.wire.locators import Locator
from forebay.protocols.conduit.wire.messages import CloseReason
from support.conduit.simulated_network import GROUP, Impairments, SimNet, numbered
from support.conduit.wan import RID, start, subscribe

# A path is the address that the device dials, and the one at which the hub sees the device.
DIRECT = "hub", "device"
NAT = "service", "masked device"
TCP = Locator("tcp", "hub", 1), Locator("tcp", "device", 2)
UP, DOWN = 0, 1
FAILOVER_SECONDS = 4.5
"""The interval of SCOUTs, a check, and the handshakes."""

second_paths = pytest.mark.parametrize("second", [NAT, TCP], ids=["udp", "tcp"])
directions = pytest.mark.parametrize("directions", [[UP], [DOWN], [UP, DOWN]], ids=["up", "down", "both"])


class Paths(SimNet):
    """A device and a hub that several paths connect. Each path has its own delay, and can fail in either direction."""

    def __init__(self, delays, seed=1, loss=0.0):
        super().__init__(seed, Impairments(loss))
        self.failed = set()
        """The addresses that datagrams do not reach."""
        self._routes = {}
        for (hub, device), delay in delays.items():
            self._routes["device", hub] = device, "hub", delay
            self._routes["hub", device] = hub, "device", delay

    def start_pair(self, *paths, **options):
        self.hub = start(self, "hub", **options)
        self.device = start(self, "device", *(path[UP] for path in paths), **options)
        self.subscribe_both()

    def subscribe_both(self):
        subscribe(self, self.device, self.hub)
        subscribe(self, self.hub, self.device, rid=RID + 1)
        self._publishers = {self.device: self.device.publish(RID), self.hub: self.hub.publish(RID + 1)}

    def exchange(self, seconds):
        """Send samples in both directions, and check that all of them arrive."""
        samples = numbered(int(seconds * 5))
        self.hub.received.clear()
        self.device.received.clear()
        for sample in samples:
            for node, publisher in self._publishers.items():
                node.write(publisher, sample)
            self.run(0.2)
        self.run_until(lambda: self.device.node.settled and self.hub.node.settled, limit=30.0)
        assert self.hub.received[RID] == self.device.received[RID + 1] == samples

    def rebind_device(self, address):
        """Replace all paths by one on which the hub sees the device at `address`."""
        self.failed = set()
        self._routes = {("device", "hub"): (address, "hub", 0.01), ("hub", address): ("hub", "device", 0.01)}

    @property
    def path(self):
        nodes = self.device, self.hub
        return tuple(peer.address for node in nodes for peer in node.node.sessions.peers if peer.connected)

    @property
    def changes(self):
        return self.device.listener.changes + self.hub.listener.changes

    @property
    def moves(self):
        return self.device.node.sessions.moved + self.hub.node.sessions.moved

    def _send(self, source, target, datagram):
        route = self._routes.get((source, target))
        if route and target not in self.failed and self.random.random() >= self.impairments.loss:
            seen_as, name, delay = route
            self.at(self.now + delay, lambda: self._arrive(seen_as, name, datagram))


@pytest.mark.quick("0.005-{'group': 'group'}-tcp")
@second_paths
@pytest.mark.parametrize("options", [{}, {"group": GROUP}, {"session": {"resume_period": 0.0}}], ids=str)
@pytest.mark.parametrize("second_delay", [0.005, 0.01, 0.02])
def test_session_keeps_a_path_that_works(second, second_delay, options):
    net = Paths({DIRECT: 0.01, second: second_delay})
    net.start_pair(DIRECT, second, **options)
    net.exchange(1.0)
    moves = net.moves
    net.exchange(7.0)
    assert (net.changes, net.moves) == (["connected"] * 2, moves)
    assert net.device.listener.problems == net.hub.listener.problems == []


@pytest.mark.quick("0.6-None", "1.5-None")
@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize("delay", [0.6, 1.5])
def test_session_keeps_a_slow_path_whose_round_trip_is_not_measured_yet(delay, group):
    net = Paths({DIRECT: delay, TCP: delay + 0.1})
    net.hub = start(net, "hub", group=group)
    net.device = start(net, "device", DIRECT[UP], TCP[UP], group=group)
    net.run(30.0)
    assert (net.changes, net.moves) == (["connected"] * 2, 0)


@pytest.mark.slow
@second_paths
@directions
@pytest.mark.parametrize("resume_period", [0.0, 60.0])
def test_session_changes_its_path_without_loss_when_either_direction_fails(second, directions, resume_period):
    net = Paths({DIRECT: 0.01, second: 0.02})
    net.start_pair(DIRECT, second, session={"resume_period": resume_period})
    for failing, working in ((DIRECT, second), (second, DIRECT)):
        net.failed = {failing[each] for each in directions}
        net.exchange(FAILOVER_SECONDS)
        assert net.path == working
        net.failed = set()
        net.exchange(6.0)
        assert net.path == working
    assert net.changes == ["connected"] * 2


@directions
def test_idle_session_changes_its_path_within_seconds(directions):
    net = Paths({DIRECT: 0.01, TCP: 0.02})
    net.start_pair(DIRECT, TCP, lease=60.0)
    net.failed = {DIRECT[each] for each in directions}
    net.run_until(lambda: net.path == TCP, limit=FAILOVER_SECONDS)


@pytest.mark.quick("up")
@directions
def test_members_of_a_group_open_one_new_session_to_change_their_transport(directions):
    net = Paths({DIRECT: 0.01, TCP: 0.02})
    net.start_pair(DIRECT, TCP, group=GROUP)
    net.failed = {DIRECT[each] for each in directions}
    net.run(FAILOVER_SECONDS)
    net.failed = set()
    net.exchange(7.0)
    assert net.path == TCP
    assert net.changes == ["connected", "reconnected"] * 2


@pytest.mark.quick("udp")
@second_paths
def test_session_opens_once_if_the_first_accept_is_lost(second):
    net = Paths({DIRECT: 0.01, second: 0.012})
    net.at(net.now + 0.02, lambda: net.failed.add(DIRECT[DOWN]))
    net.at(net.now + 0.035, net.failed.clear)
    net.start_pair(DIRECT, second)
    net.exchange(4.0)
    assert net.changes == ["connected"] * 2


def test_nodes_that_dial_each_other_at_the_same_time_agree_on_one_session():
    net = Paths({DIRECT: 0.01, NAT: 0.01})
    net.hub = start(net, "hub", NAT[DOWN])
    net.device = start(net, "device", DIRECT[UP])
    net.run(0.1)
    changes = net.changes
    net.subscribe_both()
    net.exchange(7.0)
    assert net.changes == changes


@pytest.mark.parametrize("moving", [["device"], ["hub"], ["device", "hub"]], ids=str)
def test_nodes_that_leave_a_working_path_do_not_chase_each_other(moving):
    net = Paths({DIRECT: 0.15, NAT: 0.15, TCP: 0.15})
    net.start_pair(DIRECT)
    for name in moving:
        sessions = net.nodes[name].node.sessions
        sessions.peers.move(next(iter(sessions.peers)), NAT[UP] if name == "device" else TCP[DOWN], net.now)
    net.exchange(7.0)
    assert net.path in {DIRECT, NAT, TCP}
    assert net.moves <= 3


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_heavy_loss_on_both_paths_loses_no_sample(seed):
    net = Paths({DIRECT: 0.05, TCP: 0.05}, seed, loss=0.3)
    net.start_pair(DIRECT, TCP)
    net.exchange(20.0)
    assert "reconnected" not in net.changes


@pytest.mark.quick("0.0-down-tcp", "60.0-both-udp")
@second_paths
@directions
@pytest.mark.parametrize("resume_period", [0.0, 60.0])
def test_full_nodes_keep_a_session_whose_path_fails(second, directions, resume_period):
    net = Paths({DIRECT: 0.01, second: 0.02})
    net.start_pair(DIRECT, second, session={"max_peers": 1, "resume_period": resume_period})
    net.failed = {DIRECT[each] for each in directions}
    net.exchange(FAILOVER_SECONDS)
    assert (net.path, net.changes) == (second, ["connected"] * 2)
    assert net.hub.node.sessions.refused == net.device.node.sessions.refused == 0


@pytest.mark.parametrize("outage", [0.0, 10.0], ids=["connected", "suspended"])
def test_full_node_keeps_a_session_whose_peer_gets_a_new_address(outage):
    net = Paths({DIRECT: 0.01})
    net.start_pair(DIRECT, session={"max_peers": 1})
    net.failed = set(DIRECT)
    net.run(outage)
    net.rebind_device("new address")
    net.exchange(2.0)
    assert net.path == ("hub", "new address")


def test_full_node_challenges_another_node_only_once():
    net = SimNet()
    first, other = start(net, "first"), start(net, "other")
    hub = start(net, "hub", "first", session={"max_peers": 1})
    net.run(1.0)
    hub.node.seek(["first", "other"])
    net.pump(hub)
    net.run(20.0)
    assert (hub.peers, hub.listener.changes) == ({first.peer_id}, ["connected"])
    assert other.listener.changes == ["connected", "disconnected"]
    assert "limit of peers" in other.listener.problems[0].cause
    net.kill("first")
    net.run_until(lambda: hub.peers == {other.peer_id}, limit=20.0)


def test_node_that_contacts_several_at_once_stays_within_its_limit():
    net = SimNet()
    others = [start(net, name) for name in "abcd"]
    hub = start(net, "hub", *"abcd", session={"max_peers": 2})
    net.run(10.0)
    assert hub.listener.changes == ["connected"] * 2
    assert {each.peer_id for each in others if each.peers} == hub.peers


def test_full_node_follows_its_peer_to_an_address_at_which_it_has_refused_another():
    net = Paths({DIRECT: 0.01})
    net.start_pair(DIRECT, session={"max_peers": 1})
    other = start(net, "other").node.sessions
    [opening] = other.open_session("hub", net.now)
    [refusal] = net.hub.node.sessions.on_open(opening.message, "reused address", net.now)
    assert refusal.message.reason == CloseReason.NO_RESOURCES
    net.rebind_device("reused address")
    net.exchange(2.0)
    assert net.path == ("hub", "reused address")
