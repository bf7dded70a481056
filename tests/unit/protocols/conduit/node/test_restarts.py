"""Peers that restart, vanish, lose their session or are cut off."""

import pytest

from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.datagram_dispatcher import AddressedDatagram
from forebay.protocols.conduit.session.identity import SESSION
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.extras import Extra, Extras, extras_property
from forebay.protocols.conduit.wire.messages import (
    VERSION,
    Close,
    Data,
    Declare,
    Fragment,
    Open,
    Role,
    SubscriberDeclaration,
    SubscriptionMode,
    Synch,
)
from support.common.environment import SCALE
from support.conduit.simulated_network import GROUP, Impairments, SimNet, numbered

RID = 3
LOSSY = Impairments(0.05, duplication=0.05, delay=(0.0002, 0.004))
FURTHER_NETWORK = pytest.mark.long("a long simulation of a further network")
GROUPS = [pytest.param(GROUP, id="multicast"), pytest.param(None, id="a copy each")]


def start_flow(net, source, sink):
    """Subscribe the sink, wait until the source knows, and return a function that writes a sample."""
    publisher = source.publish(RID)
    sink.subscribe(RID)
    net.run_until(lambda: source.node.declarations.subscribers(RID))
    return lambda sample: source.write(publisher, sample)


@pytest.mark.quick("60 s-multicast")
@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.parametrize("lease", [5.0, 60.0, 0.0], ids=["5 s", "60 s", "for ever"])
def test_a_subscriber_that_restarts_inside_its_lease_gets_data_within_two_seconds(lease, group):
    net = SimNet(1)
    options = {"lease": lease, "group": group, "peers": () if group else ("source", "sink")}
    source, sink = net.start("source", **options), net.start("sink", **options)
    write = start_flow(net, source, sink)
    net.run(20.0)
    old = sink.peer_id
    sink = net.start("sink", **options)
    sink.subscribe(RID)

    def arrived():
        write(b"new")
        return b"new" in sink.received[RID]

    assert net.run_until(arrived) <= 2.0
    assert source.listener.changes == ["connected", "reconnected"]
    assert source.listener.events[-1][1:4] == (sink.peer_id, "sink", old)
    assert source.peers == {sink.peer_id}


@pytest.mark.quick("for ever-a copy each")
@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.parametrize("lease", [5.0, 60.0, 0.0], ids=["5 s", "60 s", "for ever"])
def test_publisher_that_restarts_within_its_lease_delivers_within_two_seconds(lease, group):
    net = SimNet(2)
    options = {"lease": lease, "group": group, "peers": () if group else ("source", "sink")}
    source, sink = net.start("source", **options), net.start("sink", **options)
    start_flow(net, source, sink)(b"old")
    net.run(20.0)
    source = net.start("source", **options)
    publisher = source.publish(RID)

    def arrived():
        if source.node.declarations.subscribers(RID) and not source.node.publisher(publisher).written:
            source.write(publisher, b"new")
        return b"new" in sink.received[RID]

    assert net.run_until(arrived) <= 2.0
    assert sink.received[RID] == [b"old", b"new"]
    assert sink.listener.changes == ["connected", "reconnected"]


def test_restart_without_extensions_is_detected_by_the_next_scout():
    net = SimNet(3)
    options = {"lease": 60.0, "session": {"extended": False}}
    source, sink = net.start("source", **options), net.start("sink", **options)
    write = start_flow(net, source, sink)
    net.run(20.0)
    sink = net.start("sink", **options)
    sink.subscribe(RID)

    def arrived():
        write(b"new")
        return b"new" in sink.received[RID]

    assert net.run_until(arrived) <= 3.5
    assert source.listener.changes == ["connected", "reconnected"]


@pytest.mark.slow
def test_delayed_datagrams_of_an_old_session_do_not_disrupt_the_new_one():
    net = SimNet(4, Impairments(delay=(0.05, 0.15)))
    source, sink = net.start("source", lease=20.0), net.start("sink", lease=20.0)
    write = start_flow(net, source, sink)
    for sample in numbered(50):
        write(sample)
        net.run(0.01)
    sink = net.start("sink", lease=20.0)
    sink.subscribe(RID)
    written = []

    def next_one():
        written.append(b"new%05d" % len(written))
        write(written[-1])

    for turn in range(300):
        net.at(net.now + 0.01 * turn, next_one)
    net.run_until(lambda: sink.received[RID][-1:] == [b"new00299"], limit=30.0)
    first = sink.received[RID].index(b"new00299") - 299
    received = [sample for sample in sink.received[RID] if sample.startswith(b"new")]
    assert received == written[written.index(received[0]) :]
    assert first <= 50
    assert source.peers == {sink.peer_id}


def close_session_on_one_side(net, source, sink):
    """Close the session on the source without the sink noticing."""
    net.part(["source"], ["sink"])
    source.node.close_session("test", address="sink")
    net.pump(source)
    net.run(0.5)
    assert (source.peers, sink.peers) == (set(), {source.peer_id})
    net.heal()


@pytest.mark.parametrize("group", GROUPS)
def test_a_session_that_one_side_lost_is_renewed(group):
    net = SimNet(5)
    options = {"lease": 20.0, "group": group, "peers": () if group else ("source", "sink")}
    source, sink = net.start("source", **options), net.start("sink", **options)
    write = start_flow(net, source, sink)
    write(b"before")
    net.run(1.0)
    close_session_on_one_side(net, source, sink)
    net.run_until(lambda: source.node.declarations.subscribers(RID))
    write(b"after")
    net.run(1.0)
    assert sink.received[RID] == [b"before", b"after"]
    assert source.listener.changes == ["connected", "disconnected", "connected"]
    assert sink.listener.changes == ["connected", "reconnected"]
    assert sink.listener.events[-1].previous == source.peer_id


def test_renewed_session_delivers_no_duplicates():
    """A slower peer keeps the earlier samples in the window."""
    net = SimNet(13, record_sent=True)
    source, sink, slow = (net.start(name, lease=60.0) for name in ("source", "sink", "slow"))
    write = start_flow(net, source, sink)
    net.run_until(lambda: len(slow.peers) == 2)
    net.part(["source"], ["slow"])
    for sample in numbered(20):
        write(sample)
    net.run_until(lambda: len(sink.received[RID]) == 20)
    sink.node.close_session("test", address="source")
    net.pump(sink)
    net.run_until(lambda: "reconnected" in source.listener.changes or source.listener.changes.count("connected") > 2)
    net.run_until(lambda: source.node.declarations.subscribers(RID))
    for sample in numbered(20, first=20):
        write(sample)
    net.heal()
    net.run_until(lambda: len(sink.received[RID]) >= 40)
    net.run(5.0)
    assert sink.received[RID] == numbered(40)


def test_inconsistent_synch_is_answered_with_a_keepalive():
    """A peer that has lost the session then opens a new one."""
    net = SimNet(14)
    source, sink = net.start("source"), net.start("sink")
    start_flow(net, source, sink)(b"x")
    net.run(0.1)
    reminder = AddressedDatagram("source", b"\x10" + bytes((len(sink.peer_id),)) + sink.peer_id)
    number = source.node.transmission.writer(0).conduit.window.next
    synch = Synch(0, True, False, (number + 50) % (1 << 14), 0)
    out = bytearray()
    encode(out, synch)
    assert reminder in sink.node.receive(bytes(out), "source", net.now)


@pytest.mark.slow
def test_duplicated_and_delayed_session_messages_close_no_session():
    net = SimNet(6, Impairments(0.0, duplication=0.9, delay=(0.001, 2.5)))
    nodes = [net.start(name, lease=60.0) for name in "abc"]
    net.run(60.0)
    assert all(len(node.peers) == 2 for node in nodes)
    seen = [len(node.listener.events) for node in nodes]
    net.run(300.0)
    assert [len(node.listener.events) for node in nodes] == seen


def test_dead_peer_is_reported_when_its_lease_expires():
    net = SimNet(7, record_sent=True)
    source, sink = net.start("source", lease=60.0), net.start("sink", lease=4.0)
    start_flow(net, source, sink)
    net.kill("sink")
    elapsed = net.run_until(lambda: source.listener.changes == ["connected", "disconnected"])
    assert 3.0 <= elapsed <= 4.01
    assert source.sent[-1].address == "sink"


def test_node_notifies_its_peers_on_shutdown():
    net = SimNet(8)
    source, sink = net.start("source"), net.start("sink")
    start_flow(net, source, sink)
    sink.node.shutdown()
    net.pump(sink)
    net.kill("sink")
    net.run(0.1)
    assert source.listener.changes == ["connected", "disconnected"]
    assert not source.node.declarations.subscribers(RID)


def authenticated_options(net):
    return {"authentication": Authentication({1: b"k" * 16}, 1, lambda: 1e9 + net.now)}


def random_extension_options(net):
    offered = net.random.choice([Extra(0), Extra.QUERIES, Extra.FRAGMENTS | Extra.HISTORY, Extra(31)])
    extras = Extras(offered, net.random.choice([14, 28]), 1 << 16)
    return {"session": {"extras": extras, "extended": net.random.random() < 0.9}}


@pytest.mark.parametrize(
    ("impairments", "kind", "turns"),
    [
        pytest.param(Impairments(), lambda _: {}, 60, id="calm", marks=FURTHER_NETWORK),
        pytest.param(LOSSY, lambda _: {}, 40, id="rough", marks=FURTHER_NETWORK),
        pytest.param(LOSSY, random_extension_options, 30, id="rough, of all kinds", marks=FURTHER_NETWORK),
        pytest.param(LOSSY, authenticated_options, 15, id="rough, sealed"),
    ],
)
@pytest.mark.slow
def test_sixteen_randomly_restarting_peers_reconnect_without_duplicates(impairments, kind, turns):
    """Eventually every node receives from every other. No sample is duplicated or reordered."""
    net = SimNet(9, impairments)
    names = [f"node{number:02}" for number in range(16)]
    publishers, counts, everyone = {}, {}, []

    def start(name):
        node = net.start(name, lease=4.0, **kind(net))
        node.subscribe(RID)
        publishers[name] = node.publish(RID)
        counts[name] = 0
        everyone.append(node.by_peer)

    def publish_next(name):
        node = net.nodes[name]
        counts[name] += 1
        node.write(publishers[name], b"%b %d" % (node.peer_id, counts[name]))

    for name in names:
        start(name)
    for _ in range(turns * SCALE):
        start(net.random.choice(names))
        for name in net.random.sample(names, 8):
            publish_next(name)
        net.run(net.random.choice([0.01, 0.1, 0.5]))
    for name in names:
        publish_next(name)
    net.run(6.0)
    assert all(len(node.peers) == 15 for node in net.nodes.values())
    net.run_until(lambda: all(len(n.node.declarations.subscribers(RID)) == 15 for n in net.nodes.values()))
    marks = {name: b"%b %d" % (net.nodes[name].peer_id, counts[name] + 1) for name in names}
    for name in names:
        publish_next(name)
    net.run_until(lambda: all({marks[o] for o in names if o != n} <= set(net.nodes[n].received[RID]) for n in names))
    for by_peer in everyone:
        for sender, samples in by_peer.items():
            # Samples that a restarted peer sends before its OPEN arrives are attributed to its predecessor.
            own = [int(sample.split()[1]) for sample in samples if sample.split()[0] == sender]
            assert own == sorted(set(own))


def test_nodes_that_scout_for_another_role_do_not_connect():
    net = SimNet(10)
    one = net.start("one", session={"seeks": Role.BROKER})
    other = net.start("other", session={"seeks": Role.BROKER})
    net.run(10.0)
    assert (one.peers, other.peers) == (set(), set())


def test_node_at_its_peer_limit_accepts_a_peer_once_a_slot_is_free():
    net = SimNet(11)
    full = net.start("full", session={"max_peers": 1})
    first = net.start("first", session={"seeks": Role.BROKER})
    net.run(4.0)
    assert full.peers == {first.peer_id}
    second = net.start("second", session={"seeks": Role.BROKER})
    net.run(10.0)
    assert full.peers == {first.peer_id}
    net.kill("first")
    net.run_until(lambda: full.peers == {second.peer_id})


def test_open_and_accept_carry_a_session_number():
    net = SimNet(12, record_sent=True)
    one, other = net.start("one"), net.start("other")
    net.run(1.0)
    assert one.peers == {other.peer_id}
    handshake = [each.datagram for each in one.sent + other.sent if each.datagram[0] & 0x1F in (3, 4)]
    assert handshake
    assert all(bytes((SESSION, 8)) in datagram for datagram in handshake)


def test_sessions_that_close_before_being_announced_leak_no_state():
    """Their messages may already have been received."""
    net = SimNet(15)
    node = net.start("node", session={"extras": Extras(Extra(31), 14, 1000)}).node
    for turn in range(100):
        out = bytearray()
        encode(out, Open(VERSION, b"%d" % turn, 50, (), (extras_property(Extras(Extra(31), 14, 1000)),)))
        for message in (
            Synch(0, True, True, 0, 0),
            Declare(0, False, True, 0, (SubscriberDeclaration(turn + 1, SubscriptionMode.PUSH),)),
            Fragment(1, 2, Data(0, True, True, 1, 1, None, b"x")),
        ):
            encode(out, message)
        node.receive(bytes(out), "a", net.now)
        out.clear()
        encode(out, Close(b"%d" % turn, 0))
        node.receive(bytes(out), "a", net.now)
        node.housekeep(net.now)
    assert len(node.sessions.peers) == len(node.reception._conduits) == len(node.reception.reassembly._peers) == 0
    assert (node.declarations.remotes, node.transmission.writer(0).conduit.fragmenter._peer_limits) == ({}, {})
    assert len(node.reception._earlier) <= 256
