"""A node with keys accepts only datagrams that are authenticated with one of them."""

import pytest

from forebay.protocols.conduit.authenticator import Authentication
from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.session.settings import SessionSettings
from forebay.protocols.conduit.settings import NodeSettings
from forebay.protocols.conduit.wire import header
from forebay.protocols.conduit.wire.authentication import OVERHEAD
from forebay.protocols.conduit.wire.encoder import encode
from forebay.protocols.conduit.wire.extras import Extra, Extras
from forebay.protocols.conduit.wire.messages import VERSION, Close, KeepAlive, Open
from support.conduit.lossy_nodes import JITTER, LOSSES, wait_for_subscribers
from support.conduit.simulated_network import GROUP, Impairments, SimNet, numbered

RID = 7
OLD, NEW = b"old-secret-old-secret", b"new-secret-new-secret"
EPOCH = 1_700_000_000.0
GROUPS = [pytest.param(GROUP, id="multicast"), pytest.param(None, id="a copy each")]


def keys(net, *ids, key_id=1, skew=0.0, **options):
    every = {1: OLD, 2: NEW}
    return Authentication(
        {each: every[each] for each in ids or (1,)}, key_id, lambda: EPOCH + net.now + skew, **options
    )


def start(net, name, authentication, group=GROUP, **options):
    options.setdefault("lease", 20.0)
    options.setdefault("peers", () if group else ("a", "b"))
    return net.start(name, group=group, authentication=authentication, **options)


def encoded(*messages):
    out = bytearray()
    for message in messages:
        encode(out, message)
    return bytes(out)


def pair(net, **options):
    source, sink = (start(net, name, keys(net), **options) for name in "ab")
    sink.subscribe(RID)
    wait_for_subscribers(net, source, RID)
    return source, sink


@pytest.mark.quick("30%-a copy each", "10%-multicast")
@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.parametrize("loss", LOSSES)
def test_nodes_with_a_shared_key_exchange_authenticated_datagrams(loss, group):
    net = SimNet(1, Impairments(loss, duplication=0.05, delay=JITTER), record_sent=True)
    source, sink = pair(net, group=group, session={"extras": Extras(Extra(31), 28, 1 << 20)})
    samples = [*numbered(300), bytes(20_000), *numbered(300)]
    source.write(source.publish(RID), *samples)
    net.run_until(lambda: sink.received[RID] == samples)
    sent = source.sent + sink.sent
    assert all(each.datagram[0] & header.ID_MASK == header.AUTHENTICATED for each in sent)
    assert max(len(each.datagram) for each in sent) <= 1472
    (peer,) = source.node.sessions.peers
    assert Extra.AUTHENTICATION in source.node.agreement(peer).offered


@pytest.mark.parametrize(
    "spoofed",
    [
        pytest.param(lambda peer_id: encoded(Close(peer_id, 0)), id="CLOSE"),
        pytest.param(lambda peer_id: encoded(KeepAlive(peer_id)), id="KEEPALIVE"),
        pytest.param(lambda peer_id: encoded(Open(VERSION, peer_id, 50)), id="OPEN"),
        pytest.param(lambda _: b"\xff" * 40, id="nonsense"),
        pytest.param(lambda _: b"", id="empty"),
    ],
)
def test_unauthenticated_datagram_is_refused_and_counted(spoofed):
    net = SimNet(2)
    source, sink = pair(net)
    for address in ("a", "elsewhere"):
        assert sink.node.receive(spoofed(source.peer_id), address, net.now) == []
    net.pump(sink)
    assert sink.node.authenticator.refused == {"not sealed": 2}
    assert (sink.peers, sink.listener.changes) == ({source.peer_id}, ["connected"])
    assert sink.node.sessions.peers.by_id(source.peer_id).address == "a"


def test_close_signed_with_the_wrong_key_is_refused_and_counted():
    net = SimNet(3)
    source, sink = pair(net)
    forger = start(SimNet(4), "a", Authentication({1: NEW}, 1, lambda: EPOCH + net.now))
    forged = forger.node.authenticator.sign(encoded(Close(source.peer_id, 0)), sink.peer_id)
    assert sink.node.receive(forged, "a", net.now) == []
    net.pump(sink)
    assert sink.node.authenticator.refused == {"its hash is wrong": 1}
    assert sink.peers == {source.peer_id}


def test_close_for_one_peer_cannot_be_replayed_to_another():
    net = SimNet(5, record_sent=True)
    nodes = [start(net, name, keys(net)) for name in "abc"]
    net.run_until(lambda: all(len(node.peers) == 2 for node in nodes))
    one, two, three = nodes
    since = len(one.sent)
    one.node.close_session("test", peer_id=two.peer_id)
    net.pump(one)
    (close,) = [each.datagram for each in one.sent[since:] if each.address == "b"]
    assert three.node.receive(close, "a", net.now) == []
    net.pump(three)
    assert one.peer_id in three.peers


def test_replayed_datagram_is_refused():
    net = SimNet(6, record_sent=True)
    source, sink = pair(net)
    source.node.close_session("test", address="b")
    net.pump(source)
    close = source.sent[-1].datagram
    net.run_until(lambda: sink.listener.changes == ["connected", "disconnected", "connected"])
    assert sink.node.receive(close, "a", net.now) == []
    net.run(60.0)
    assert sink.node.receive(close, "a", net.now) == []
    assert sink.node.authenticator.refused == {
        "repeated, or far too late": 1,
        "its stamp is too far from this node's time": 1,
    }
    assert sink.peers == {source.peer_id}


@pytest.mark.parametrize("group", GROUPS)
def test_a_peer_without_a_key_gets_no_session(group):
    net = SimNet(7)
    one, plain = start(net, "a", keys(net), group), start(net, "b", None, group)
    net.run(20.0)
    assert (one.peers, plain.peers) == (set(), set())
    assert one.node.authenticator.refused["not sealed"] >= 3


def test_node_ignores_its_own_authenticated_datagrams():
    net = SimNet(8)
    node = start(net, "a", keys(net), peers=("a",))
    net.run(20.0)
    assert (node.peers, len(node.node.sessions.peers), node.node.authenticator.refused) == (set(), 0, {})


@pytest.mark.parametrize("skew", [-29.0, 29.0])
def test_clock_skew_within_the_tolerance_allows_a_session(skew):
    net = SimNet(9)
    source, sink = start(net, "a", keys(net)), start(net, "b", keys(net, skew=skew))
    net.run_until(lambda: source.peers == {sink.peer_id})


def test_clock_skew_beyond_the_tolerance_is_refused_with_a_reason():
    net = SimNet(10)
    source, sink = start(net, "a", keys(net)), start(net, "b", keys(net, skew=11.0, tolerance=10.0))
    net.run(10.0)
    assert source.peers == set()
    assert set(sink.node.authenticator.refused) >= {"its stamp is too far from this node's time"}


@pytest.mark.slow
def test_key_rotation_loses_no_samples_and_keeps_the_session():
    net = SimNet(11, Impairments(0.05, delay=JITTER), record_sent=True)
    source, sink = pair(net)
    publisher, samples = source.publish(RID), numbered(600)
    steps = [({1: OLD, 2: NEW}, 1), ({1: OLD, 2: NEW}, 2), ({2: NEW}, 2)]
    for step, (held, key_id) in enumerate(steps):
        source.write(publisher, *samples[step * 200 : step * 200 + 200])
        for node in (sink, source):
            net.run(0.05)
            node.node.rotate(held, key_id)
    net.run_until(lambda: sink.received[RID] == samples)
    assert sink.node.authenticator.refused == {}
    assert source.listener.changes == ["connected"]
    since = len(source.sent)
    net.run(20.0)
    assert {each.datagram[1] for each in source.sent[since:]} == {2}


@pytest.mark.quick("60 s-multicast")
@pytest.mark.parametrize("group", GROUPS)
@pytest.mark.parametrize("lease", [5.0, 60.0], ids=["5 s", "60 s"])
def test_authenticated_peer_that_restarts_within_its_lease_reconnects_quickly(lease, group):
    net = SimNet(12)
    source, sink = pair(net, lease=lease, group=group)
    publisher = source.publish(RID)
    net.run(20.0)
    sink = start(net, "b", keys(net), lease=lease, group=group)
    sink.subscribe(RID)

    def arrived():
        source.write(publisher, b"new")
        return b"new" in sink.received[RID]

    assert net.run_until(arrived) <= 2.0
    assert source.listener.changes == ["connected", "reconnected"]


def test_authenticated_node_reconnects_to_a_restarted_peer_that_does_not_dial():
    """The restarted node discovers its peer from datagrams signed for the previous incarnation."""
    net = SimNet(13)
    source = start(net, "a", keys(net), None, peers=("b",), lease=60.0)
    sink = start(net, "b", keys(net), None, peers=(), lease=60.0)
    net.run_until(lambda: source.peers == {sink.peer_id})
    again = start(net, "b", keys(net), None, peers=(), lease=60.0)
    assert net.run_until(lambda: source.peers == {again.peer_id}) <= 16.0


@pytest.mark.parametrize(
    ("options", "message"),
    [
        pytest.param({"keys": {1: b"short"}, "key_id": 1}, "key 1 is 5 bytes long: use 16 to 64", id="short"),
        pytest.param({"keys": {1: OLD}, "key_id": 2}, r"key_id is 2: must be one of \[1\]", id="none"),
        pytest.param({"keys": {300: OLD}, "key_id": 300}, "invalid key ID 300: must be between 0 and 255", id="id"),
        pytest.param({"keys": dict.fromkeys(range(17), OLD), "key_id": 1}, "17 keys are configured", id="many"),
        pytest.param({"keys": {1: OLD}, "key_id": 1, "tolerance": 0}, "tolerance is 0", id="tolerance"),
        pytest.param({"keys": {1: OLD}, "key_id": 1, "max_senders": 0}, "max_senders is 0", id="senders"),
    ],
)
def test_invalid_authentication_settings_are_rejected_without_leaking_keys(options, message):
    with pytest.raises(SettingError, match=message) as caught:
        Authentication(wall_clock=lambda: EPOCH, **options)
    assert "secret" not in str(caught.value)
    assert "short'" not in str(caught.value)


def test_keys_do_not_appear_in_reprs_or_errors():
    net = SimNet(14)
    node = start(net, "a", keys(net, 1, 2)).node
    settings = NodeSettings(SessionSettings(b"x"), authentication=keys(net))
    with pytest.raises(SettingError) as caught:
        node.rotate({2: NEW}, 1)
    texts = [repr(each) for each in (settings, settings.authentication, node, node.authenticator, caught.value)]
    assert not any(word in text for text in texts for word in ("secret", OLD.hex(), NEW.hex()))


def test_authentication_overhead_reduces_the_mtu():
    net = SimNet(15)
    node = start(net, "a", keys(net)).node
    assert node.transmission.writer(0).conduit.settings.mtu == 1472 - OVERHEAD


def test_key_rotation_raises_if_authentication_is_disabled():
    net = SimNet(16)
    with pytest.raises(SettingError, match="authentication is not enabled"):
        start(net, "a", None).node.rotate({1: OLD}, 1)
