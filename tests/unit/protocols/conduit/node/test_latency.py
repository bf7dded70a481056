"""With default settings, a lone sample leaves at once, and the samples of a burst share datagrams."""

import pytest

from forebay.protocols.conduit.reliability.settings import ConduitSettings
from support.conduit.simulated_network import GROUP, Impairments, SimNet, numbered
from support.conduit.wan import RID, pair, subscribe

DELAY = 0.001
LINK = Impairments(delay=(DELAY, DELAY))

reliable_or_not = pytest.mark.parametrize("reliable", [True, False], ids=["reliable", "unreliable"])


def deliver(net, source, publisher, sink, rid):
    """Write one sample, and return the seconds until it arrives."""
    before = len(sink.received[rid])
    source.write(publisher, b"sample")
    return net.run_until(lambda: len(sink.received[rid]) > before)


@reliable_or_not
@pytest.mark.parametrize("group", [None, GROUP])
def test_commands_and_answers_take_as_long_as_the_network_needs(group, reliable):
    net = SimNet(1, LINK)
    device, hub = pair(net, group=group)
    subscribe(net, hub, device, rid=RID + 1)
    commands = device.publish(RID, reliable=reliable)
    answers = hub.publish(RID + 1, reliable=reliable)
    net.run(1.0)
    for _ in range(10):
        assert deliver(net, device, commands, hub, RID) == pytest.approx(DELAY)
        assert deliver(net, hub, answers, device, RID + 1) == pytest.approx(DELAY)


@reliable_or_not
def test_rest_of_a_burst_shares_a_datagram_that_leaves_after_one_round_trip(reliable):
    net = SimNet(1, LINK, record_sent=True)
    device, hub = pair(net)
    publisher = device.publish(RID, reliable=reliable)
    net.run(1.0)
    device.sent.clear()
    for sample in numbered(50):
        device.write(publisher, sample)
    assert net.run_until(lambda: len(hub.received[RID]) == 50) == pytest.approx(3 * DELAY)
    assert len(device.sent) == 2


@pytest.mark.parametrize(("budget", "may_gather"), [(0.0, False), (0.001, True)])
def test_publisher_is_offered_capacity_to_gather_writes_only_with_a_latency_budget(budget, may_gather):
    net = SimNet(1, LINK)
    device, _ = pair(net, conduit=ConduitSettings(latency_budget=budget))
    publisher = device.publish(RID)
    net.run(1.0)
    assert (device.node.write_capacity(publisher, net.now).samples > 0) == may_gather


@reliable_or_not
def test_lone_sample_waits_for_a_budget_above_the_default(reliable):
    net = SimNet(1, LINK)
    device, hub = pair(net, conduit=ConduitSettings(latency_budget=0.5))
    publisher = device.publish(RID, reliable=reliable)
    net.run(1.0)
    assert deliver(net, device, publisher, hub, RID) == pytest.approx(0.5 + DELAY)
