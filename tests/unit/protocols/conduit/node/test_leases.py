"""Each peer expires by its own lease. Keepalives are sent only when there is no other traffic."""

import pytest

from forebay.protocols.conduit.reliability.ack_holds import Hold
from forebay.protocols.conduit.wire import header
from support.common.link_model import Link
from support.conduit.simulated_network import GROUP, Impairments, SimNet

RID = 3


def kinds(node, since=0):
    """Return the first message type and the destination of each datagram that a node has sent."""
    return [(each.datagram[0] & header.ID_MASK, each.address) for each in node.sent[since:]]


def keepalives(node, since=0):
    return [address for kind, address in kinds(node, since) if kind == header.KEEPALIVE]


@pytest.mark.slow
def test_peers_with_different_leases_stay_connected():
    net = SimNet(1, Impairments(0.02, delay=(0.0002, 0.002)), record_sent=True)
    nodes = [net.start(name, lease=lease) for name, lease in (("long", 60.0), ("middle", 10.0), ("short", 1.0))]
    net.run(300.0)
    assert all(len(node.peers) == 2 for node in nodes)
    assert [node.listener.changes.count("disconnected") for node in nodes] == [0, 0, 0]


def test_peer_expires_after_the_lease_that_it_advertised():
    net = SimNet(2)
    watch = net.start("watch", lease=30.0)
    net.start("long", lease=60.0)
    net.start("short", lease=1.0)
    net.run(5.0)
    net.kill("long")
    net.kill("short")
    ends = {}
    watch.listener.peer_changed = lambda event: ends.setdefault(event.address, net.now)
    killed = net.now
    net.run(70.0)
    assert 0.7 <= ends["short"] - killed <= 1.001
    assert 45.0 <= ends["long"] - killed <= 60.001


@pytest.mark.slow
@pytest.mark.parametrize("lease", [1.0, 8.0])
def test_keepalive_interval_is_a_quarter_of_the_local_lease(lease):
    net = SimNet(3, record_sent=True)
    session = {"scout_count": 1}
    node = net.start("node", lease=lease, session=session)
    net.start("other", lease=60.0, session=session)
    net.run(1.0)
    since = len(node.sent)
    net.run(100 * lease)
    assert len(keepalives(node, since)) == pytest.approx(400, abs=2)


def write_periodically(net, node, publisher, seconds, pause):
    end = net.now + seconds
    while net.now < end:
        node.write(publisher, b"something")
        net.run(pause)


def start_with_subscribers(net, subscribers, **options):
    """Start a node and peers that subscribe to it."""
    node = net.start("node", lease=4.0, session={"scout_count": 1}, **options)
    others = [net.start(name, lease=60.0, session={"scout_count": 1}) for name in subscribers]
    for other in others:
        other.subscribe(RID)
    net.run_until(lambda: len(node.node.declarations.subscribers(RID)) == len(subscribers))
    return node, others


def test_multicast_data_suppresses_keepalives():
    net = SimNet(4, record_sent=True)
    node, _ = start_with_subscribers(net, ["one", "two"])
    publisher, since = node.publish(RID), len(node.sent)
    write_periodically(net, node, publisher, 20.0, 0.5)
    assert keepalives(node, since) == []
    net.run(10.0)
    assert 8 <= len(keepalives(node, since)) <= 11


def test_unicast_data_suppresses_keepalives_only_for_its_peer():
    net = SimNet(5, record_sent=True)
    node, (one, _) = start_with_subscribers(net, ["one", "two"])
    index = node.node.sessions.peers.by_id(one.peer_id).index
    publisher, since = node.publish(RID, conduit=-index - 1), len(node.sent)
    write_periodically(net, node, publisher, 20.0, 0.5)
    sent = keepalives(node, since)
    assert 18 <= len(sent) <= 21
    assert set(sent[1:]) == {"two"}


def test_data_copied_to_each_peer_suppresses_keepalives_without_multicast():
    net = SimNet(6, record_sent=True)
    options = {"group": None, "peers": ("one", "two")}
    node = net.start("node", lease=4.0, **options)
    others = [net.start(name, lease=60.0, group=None, peers=("node",)) for name in ("one", "two")]
    for other in others:
        other.subscribe(RID)
    net.run_until(lambda: len(node.node.declarations.subscribers(RID)) == 2)
    publisher, since = node.publish(RID), len(node.sent)
    write_periodically(net, node, publisher, 20.0, 0.5)
    assert keepalives(node, since) == []


@pytest.mark.slow
def test_idle_peers_stay_connected():
    net = SimNet(7)
    one, two = net.start("one", lease=1.0), net.start("two", lease=1.0)
    net.run(600.0)
    assert one.listener.changes == two.listener.changes == ["connected"]


def test_node_with_an_infinite_lease_sends_no_keepalives():
    net = SimNet(8, record_sent=True)
    node = net.start("node", lease=0.0)
    other = net.start("other", lease=1.0)
    net.run(100.0)
    assert keepalives(node) == []
    assert other.peers == {node.peer_id}


def test_multicast_scouts_suppress_keepalives():
    net = SimNet(9, record_sent=True)
    node = net.start("node", lease=16.0)
    net.start("other", lease=16.0)
    net.run(100.0)
    assert keepalives(node) == []
    assert (header.SCOUT, GROUP) in kinds(node)


@pytest.mark.slow
@pytest.mark.parametrize("group", [GROUP, None])
@pytest.mark.parametrize("lease", [0.0, 3600.0])
def test_dead_peer_with_a_long_lease_is_named_and_does_not_block_the_others(group, lease):
    net = SimNet(10)
    node = net.start("node", group=group)
    options = {"group": group, "peers": ("node",)}
    healthy = net.start("healthy", **options)
    for each in (healthy, net.start("dead", lease=lease, **options)):
        each.subscribe(RID)
    publisher = node.publish(RID)
    net.run(5.0)
    net.kill("dead")
    net.run(100.0)
    assert len(node.peers) == 2  # An idle peer keeps its lease.
    problems = []
    node.listener.peer_problem = lambda problem, _: problems.append((problem.kind, problem.address))
    write = node.write(publisher, *[bytes(1000)] * 1000)
    net.run_until(lambda: not write.pending and node.node.settled, limit=20.0)
    assert node.peers == {healthy.peer_id}
    assert problems == [("silent", "dead")]


def test_peer_with_a_long_lease_that_answers_may_refuse_samples_for_any_time():
    net = SimNet(11)
    node = net.start("node")
    net.start("full", lease=0.0, session={"scout_count": 1}).subscribe(RID, lambda _: 0)
    publisher = node.publish(RID)
    net.run(5.0)
    node.write(publisher, b"waits")
    net.run(60.0)
    assert (node.listener.changes, node.node.settled) == (["connected"], False)


def publisher_and_device(net, lease=5.0, resume_period=60.0):
    options = {"group": None, "lease": lease, "session": {"resume_period": resume_period}}
    node = net.start("node", **options)
    device = net.start("device", peers=("node",), **options)
    device.subscribe(RID)
    publisher = node.publish(RID)
    net.run(5.0)
    return node, publisher, device


@pytest.mark.slow
@pytest.mark.parametrize("resume_period", [0.0, 60.0])
def test_peer_that_sends_but_cannot_hear_does_not_block_the_others(resume_period):
    net = SimNet(12)
    healthy = net.start("healthy", group=None, peers=("node",))
    healthy.subscribe(RID)
    node, publisher, _ = publisher_and_device(net, 0.0, resume_period)
    net.links["node", "device"] = Link(loss=1.0)
    write = node.write(publisher, *[bytes(1000)] * 1000)
    net.run_until(lambda: not write.pending, limit=20.0)
    assert node.peers == {healthy.peer_id}


def test_session_resumes_without_loss_when_the_peer_hears_again():
    net = SimNet(13)
    node, publisher, device = publisher_and_device(net)
    net.links["node", "device"] = Link(loss=1.0)
    node.write(publisher, b"waits")
    net.run(40.0)
    assert [(each.kind, each.address) for each in node.listener.problems] == [("silent", "device")]
    assert node.listener.changes == ["connected", "disconnected"]
    net.links.clear()
    net.run_until(lambda: node.node.settled, limit=5.0)
    assert device.received[RID] == [b"waits"]


@pytest.mark.parametrize("lease", [0.0, 5.0])
def test_peer_may_withhold_acknowledgements_for_any_time(lease):
    net = SimNet(14)
    node, publisher, device = publisher_and_device(net, lease=lease)
    device.subscribe(RID, lambda _: device.node.reception.holds.take(Hold()))
    node.write(publisher, b"is being stored")
    net.run(60.0)
    assert (node.listener.changes, node.node.settled) == (["connected"], False)


def test_suspended_peer_does_not_block_subscribers_on_the_publishing_node():
    net = SimNet(15)
    node, publisher, _ = publisher_and_device(net)
    node.subscribe(RID)
    net.kill("device")
    for _ in range(20):
        write = node.write(publisher, *[bytes(1000)] * 500)
        net.run_until(lambda write=write: not write.pending, limit=10.0)
    assert len(node.received[RID]) == 10_000
    assert node.listener.failures
