"""A subscriber that cannot be reached does not hold up the other subscribers of a publisher."""

from forebay.protocols.conduit.reliability.settings import ConduitSettings
from support.conduit.simulated_network import SimNet, numbered
from support.conduit.wan import RESUME_PERIOD, RID, start, subscribe
from unit.protocols.conduit.node.tunnels import limit_size

SMALL_WINDOW = ConduitSettings(window_samples=8)


def star(net, *names):
    """Return a hub and the nodes that dial it."""
    return start(net, "hub", conduit=SMALL_WINDOW), *(start(net, name, "hub", conduit=SMALL_WINDOW) for name in names)


def test_subscriber_whose_path_drops_large_datagrams_loses_its_session_when_it_holds_up_another():
    net, samples = SimNet(), numbered(20, 1150)
    limit_size(net.connect("hub", "tunneled", rtt=0.01), 1100)
    hub, near, tunneled = star(net, "near", "tunneled")
    subscribe(net, hub, near, tunneled)
    hub.write(hub.publish(RID), *samples)
    net.run_until(lambda: hub.listener.failures)
    net.run_until(lambda: near.received[RID] == samples)
    (failure,) = hub.listener.failures
    assert (failure.peer_id, failure.count) == (tunneled.peer_id, len(samples))
    assert "drops large datagrams" in failure.reason


def test_suspended_subscriber_does_not_hold_up_another_when_a_second_publisher_also_waits_for_it():
    net, samples = SimNet(), numbered(20)
    hub, near, far, farther = star(net, "near", "far", "farther")
    subscribe(net, hub, near, far)
    subscribe(net, hub, far, farther, rid=RID + 1)
    first, second = hub.publish(RID), hub.publish(RID + 1)
    net.part(["hub"], ["far", "farther"])
    write = hub.write(first, *samples)
    # The second publisher has no reachable subscriber, so it gives no reason to end a session.
    hub.write(second, *samples)
    assert net.run_until(lambda: not write.pending, limit=2 * RESUME_PERIOD) < 6.0
    net.run_until(lambda: near.received[RID] == samples)
    assert {each.peer_id for each in hub.listener.failures} == {far.peer_id}
