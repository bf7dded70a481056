"""A write that may wait forever sends as it fills the window. The window is as full as ever for everyone else."""

import pytest

from forebay.protocols.conduit.datagram_dispatcher import group_into_bursts
from forebay.protocols.conduit.errors import WindowFullError
from forebay.protocols.conduit.reliability.publisher import Congestion
from forebay.protocols.conduit.reliability.settings import DEFAULT_WINDOW_BYTES, HEADER_BYTES, ConduitSettings
from forebay.protocols.conduit.reliability.transmit import MAX_LEAD
from support.conduit.simulated_network import Impairments, SimNet, numbered
from support.conduit.wan import RID, pair

pytestmark = pytest.mark.slow

SIZE = 1000
WINDOW_SAMPLES = DEFAULT_WINDOW_BYTES // (SIZE + HEADER_BYTES)
others = pytest.mark.parametrize(
    "policy",
    [{"congestion": each} for each in (Congestion.DROP, Congestion.ERROR, Congestion.SPILL)] + [{"deadline": 0.0}],
    ids=["drop", "error", "spill", "deadline"],
)


def warm_pair(**options):
    """Return a device whose congestion window has grown well beyond its transmit window, and its hub."""
    net = SimNet()
    device, hub = pair(net, **options)
    device.write(device.publish(RID), *numbered(300, SIZE))
    net.run(1.0)
    hub.received.clear()
    return device, hub


def accepted(device, publisher, samples):
    """Return how many samples a write gets into the window at once."""
    try:
        return device.node.write(publisher, samples, device.net.now).written
    except WindowFullError as error:
        return error.accepted


@pytest.mark.parametrize("samples", [numbered(60, SIZE), numbered(1, 60 * SIZE)], ids=["small", "fragmented"])
def test_blocking_write_larger_than_the_window_leaves_at_once_on_a_fast_path(samples):
    device, hub = warm_pair()
    assert accepted(device, device.publish(RID), samples) == len(samples)
    assert sum(len(each.datagram) for each in device.node.outgoing()) > 58 * SIZE
    device.net.pump(device)
    device.net.run_until(lambda: hub.received[RID] == samples)


@pytest.mark.parametrize("samples", [numbered(20, SIZE), numbered(1, 20 * SIZE)], ids=["small", "fragmented"])
@pytest.mark.parametrize("reliable", [True, False])
def test_only_reliable_samples_share_a_system_call(samples, reliable):
    device, _ = warm_pair()
    accepted(device, device.publish(RID, reliable=reliable), samples)
    sent = device.node.outgoing()
    bursts = [datagrams for _, datagrams in group_into_bursts(sent)]
    assert [each for burst in bursts for each in burst] == [each.datagram for each in sent]
    assert len(sent) > 15
    assert len(bursts) == (1 if reliable else len(sent))


def test_bytes_sent_by_one_eager_write_are_limited():
    device, _ = warm_pair()
    assert accepted(device, device.publish(RID), numbered(300, SIZE)) < 100


@others
def test_other_policies_take_effect_at_the_size_of_the_window_on_a_fast_path(policy):
    device, _ = warm_pair()
    publisher = device.publish(RID, **policy)
    assert device.node.write_capacity(publisher, device.net.now).nbytes == DEFAULT_WINDOW_BYTES
    assert accepted(device, publisher, numbered(60, SIZE)) == WINDOW_SAMPLES


@others
def test_other_policies_take_effect_behind_their_own_fragmented_sample(policy):
    device, _ = warm_pair()
    assert accepted(device, device.publish(RID, **policy), numbered(2, 40 * SIZE)) == 1


@others
@pytest.mark.parametrize("before", [1, 40])
def test_blocking_publisher_leaves_others_one_window(policy, before):
    device, _ = warm_pair()
    blocking, other = device.publish(RID), device.publish(RID, **policy)
    device.write(blocking, *numbered(before, SIZE))
    assert accepted(device, other, numbered(60, SIZE)) in {WINDOW_SAMPLES - 1, WINDOW_SAMPLES}


@pytest.mark.parametrize(("delay", "is_nearby"), [(0.0001, True), (0.002, True), (0.006, False)])
def test_blocking_publisher_pauses_while_a_nearby_peer_lags(delay, is_nearby):
    net = SimNet(1, Impairments(delay=(delay, delay)))
    device, _ = pair(net)
    blocking, dropping = device.publish(RID), device.publish(RID, congestion=Congestion.DROP)
    device.write(blocking, *numbered(300, SIZE))
    net.run(1.0)
    device.write(blocking, *numbered(MAX_LEAD, 8))
    assert device.node.lag(blocking) is None
    assert accepted(device, dropping, numbered(500, 8)) == 500
    assert (device.node.lag(blocking) is not None, device.node.lag(dropping)) == (is_nearby, None)
    net.pump(device)
    net.run(1.0)
    assert device.node.lag(blocking) is None


def test_fixed_window_limits_a_blocking_write():
    device, _ = warm_pair(conduit=ConduitSettings(max_window_bytes=DEFAULT_WINDOW_BYTES))
    assert accepted(device, device.publish(RID), numbered(60, SIZE)) == WINDOW_SAMPLES


def test_window_below_the_size_of_a_datagram_has_no_further_capacity():
    device, _ = warm_pair(conduit=ConduitSettings(window_bytes=1100, max_window_bytes=1 << 20))
    assert device.node.write_capacity(device.publish(RID), device.net.now).nbytes == 1100


@pytest.mark.parametrize("conduit", [0, 1])
@pytest.mark.parametrize("settings", [{}, {"fill_bytes": 128}, {"max_window_bytes": 40_000}], ids=str)
def test_blocking_publisher_can_write_its_capacity_until_an_unanswered_path_is_full(conduit, settings):
    device, _ = warm_pair(conduit=ConduitSettings(**settings))
    publisher, counts = device.publish(RID, conduit=conduit), []
    while count := device.node.write_capacity(publisher, device.net.now).nbytes // (100 + HEADER_BYTES):
        assert accepted(device, publisher, numbered(count, 100)) == count
        counts.append(count)
    assert counts[0] * 100 > 2 * DEFAULT_WINDOW_BYTES
