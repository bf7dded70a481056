"""Problems with peers are counted and reported, and an idle fleet costs little."""

import pytest

from forebay.protocols.conduit.reliability.settings import ConduitSettings
from forebay.protocols.conduit.session.problems import ProblemKind
from forebay.protocols.conduit.session.session_housekeeper import SessionHousekeeper
from forebay.protocols.conduit.wire.extras import NO_EXTRAS
from support.conduit.simulated_network import GROUP, SimNet, numbered
from support.conduit.wan import RID, Feeder, pair, start
from unit.protocols.conduit.node.tunnels import limit_size

pytestmark = pytest.mark.slow


def kinds(node):
    return [problem.kind for problem in node.listener.problems]


def test_peer_limit_refusal_is_reported_on_both_nodes_at_a_limited_rate():
    net = SimNet()
    hub, _ = start(net, "hub", session={"max_peers": 1}), start(net, "first", "hub")
    net.run(1.0)
    refused = start(net, "refused", "hub", session={"scout_interval": 0.5})
    net.run(15.0)
    assert [(each.kind, each.address) for each in hub.listener.problems] == [(ProblemKind.PEER_LIMIT, "refused")] * 2
    assert hub.node.sessions.problems.counts[ProblemKind.PEER_LIMIT] >= 30
    assert "limit of peers" in refused.listener.problems[0].cause


def test_a_different_sequence_number_width_is_reported():
    net = SimNet()
    hub, _ = start(net, "hub"), start(net, "device", "hub", conduit=ConduitSettings(number_bits=28))
    net.run(1.0)
    assert kinds(hub) == [ProblemKind.INCOMPATIBLE]


def test_restarts_and_outages_are_reported_but_a_shutdown_is_not():
    net = SimNet()
    _, hub = pair(net)
    start(net, "device", "hub")
    net.run(1.0)
    net.kill("device")
    other = start(net, "other", "hub")
    net.run(6.0)
    other.node.shutdown()
    net.pump(other)
    net.run(0.1)
    assert kinds(hub) == [ProblemKind.RECONNECTED, ProblemKind.LEASE_EXPIRED]


@pytest.mark.parametrize("limit", [1100, 600])
def test_a_path_that_drops_large_datagrams_is_reported_and_gets_smaller_ones(limit):
    net, samples = SimNet(), numbered(300, 100)
    limit_size(net.connect("device", "hub", rtt=0.05), limit)
    device, hub = pair(net)
    device.write(device.publish(RID), *samples)
    net.run_until(lambda: hub.received[RID] == samples)
    net.run(0.1)
    assert set(kinds(device)) == {ProblemKind.LARGE_DATAGRAMS}


@pytest.mark.parametrize("group", [None, GROUP])
@pytest.mark.parametrize("reliable", [True, False])
def test_samples_of_every_size_cross_a_tunnel_at_the_defaults(group, reliable):
    net, samples = SimNet(), [*numbered(50, 100), *map(bytes, range(1150, 1500, 7)), bytes(20_000)]
    limit_size(net.connect("device", "hub", rtt=0.05), 1200)
    device, hub = pair(net, group=group)
    device.write(device.publish(RID, reliable=reliable), *samples)
    net.run_until(lambda: hub.received[RID] == samples)
    assert (kinds(device), device.node.transmission.retransmitted) == ([], 0)


@pytest.mark.parametrize(
    ("settings", "filled"),
    [({}, 1200), ({"fill_bytes": 1472}, 1472), ({"fill_bytes": 128}, 128), ({"fill_bytes": 9000}, 1472)],
)
def test_datagrams_are_filled_to_the_configured_size(settings, filled):
    net, samples = SimNet(record_sent=True), [*numbered(500, 10), bytes(20_000)]
    device, hub = pair(net, unicast=ConduitSettings(**settings))
    since = len(device.sent)
    device.write(device.publish(RID), *samples)
    net.run_until(lambda: hub.received[RID] == samples)
    assert filled - 20 < max(len(each.datagram) for each in device.sent[since:]) <= filled


def test_peer_without_fragments_gets_samples_up_to_the_default_packet_size():
    net, samples = SimNet(), [bytes(1460), b"next"]
    device, hub = pair(net, session={"extras": NO_EXTRAS})
    device.write(device.publish(RID), *samples)
    net.run_until(lambda: hub.received[RID] == samples)


@pytest.mark.parametrize("group", [None, GROUP])
def test_stream_that_is_stuck_at_an_indivisible_sample_is_reported(group):
    net = SimNet()
    limit_size(net.connect("device", "hub", rtt=0.05), 1200)
    device, _ = pair(net, group=group, session={"extras": NO_EXTRAS})
    device.write(device.publish(RID), bytes(1460))
    net.run_until(lambda: kinds(device))
    assert "the stream is stuck" in device.listener.problems[0].cause


def test_peer_whose_path_drops_its_samples_does_not_block_the_others():
    net = SimNet()
    limit_size(net.connect("hub", "tunneled", rtt=0.01), 1100)
    hub = start(net, "hub")
    healthy = start(net, "healthy", "hub")
    for each in (healthy, start(net, "tunneled", "hub")):
        each.subscribe(RID)
    publisher = hub.publish(RID)
    net.run(5.0)
    for _ in range(100):
        write = hub.write(publisher, *[bytes(1400)] * 50)
        net.run_until(lambda write=write: not write.pending)
    net.run_until(lambda: len(healthy.received[RID]) == 5000)
    assert "drops large datagrams" in hub.listener.failures[0].reason


@pytest.mark.parametrize("cause", ["outage", "slow subscriber"])
def test_outage_or_slow_subscriber_is_not_blamed_on_the_datagram_size(cause):
    net = SimNet()
    device, hub = pair(net)
    if cause == "outage":
        net.part(["device"], ["hub"])
    else:
        hub.subscribe(RID, lambda _: 0)
    device.write(device.publish(RID), *numbered(300, 100))
    net.run(50.0)
    assert ProblemKind.LARGE_DATAGRAMS not in kinds(device)


def test_heavy_random_loss_is_not_blamed_on_the_datagram_size():
    net = SimNet()
    net.connect("device", "hub", bandwidth=256e3, rtt=0.05, loss=0.4)
    device, hub = pair(net, lease=60.0)
    Feeder(device, device.publish(RID))
    net.run(150.0)
    assert len(hub.received[RID]) > 1000
    assert ProblemKind.LARGE_DATAGRAMS not in kinds(device)


def test_the_session_work_for_an_idle_device_does_not_grow_with_the_fleet(monkeypatch):
    net, checks, check = SimNet(), [], SessionHousekeeper._check_peer
    hub = start(net, "hub")
    for number in range(40):
        start(net, f"device{number}", "hub")
        net.run(0.031)
    monkeypatch.setattr(SessionHousekeeper, "_check_peer", lambda *call: checks.append(call) or check(*call))
    net.run(5.0)
    assert len(hub.peers) == 40
    assert len(checks) <= 2 * 40 * 6
