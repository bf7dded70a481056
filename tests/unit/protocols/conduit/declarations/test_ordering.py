"""The order of declarations among themselves and relative to samples."""

import pytest

from forebay.protocols.conduit.declarations.events import DeclarationChange
from support.conduit.simulated_network import Impairments, SimNet
from unit.protocols.conduit.declarations.programs import Program, connect_all


@pytest.fixture
def net():
    return SimNet(9, Impairments(delay=(0.02, 0.02)))


def kinds(program):
    events = program.events(DeclarationChange.DECLARED)
    return [each.kind.value for each in events if each.peer_id and each.kind.value != "resource"]


def test_a_new_peer_learns_subscriptions_before_tokens(net):
    device = Program(net, "device")
    device.call("declare_token", "/alive")
    device.call("forget_token", device.call("declare_token", "/gone"))
    for number in range(100):
        device.subscribe(f"/commands/{number}")
    hub = Program(net, "hub")
    connect_all(net, device, hub)
    assert kinds(hub) == ["subscriber"] * 100 + ["liveliness"]


def test_a_token_waits_for_a_subscription_whose_resource_is_not_settled(net):
    device, hub = Program(net, "device"), Program(net, "hub")
    connect_all(net, device, hub)
    device.subscribe("/commands")
    device.call("declare_token", "/alive")
    device.call("forget_token", device.call("declare_token", "/gone"))
    net.run(1.0)
    assert kinds(hub) == ["subscriber", "liveliness"]


def test_token_does_not_wait_for_a_canceled_subscription(net):
    device, hub = Program(net, "device"), Program(net, "hub")
    connect_all(net, device, hub)
    subscriber = device.subscribe("/commands")
    device.call("declare_token", "/alive")
    device.call("forget_subscriber", subscriber)
    net.run(1.0)
    assert kinds(hub) == ["liveliness"]


def test_a_sample_written_on_seeing_a_token_reaches_its_owner(net):
    device, hub = Program(net, "device"), Program(net, "hub")
    device.subscribe("/commands/*")
    device.call("declare_token", "/alive")
    publisher = hub.publish("/commands/start")
    net.run_until(lambda: "liveliness" in kinds(hub))
    hub.write(publisher, b"go")
    net.run(1.0)
    assert device.received == {"/commands/start": [b"go"]}


def test_the_last_sample_of_a_closed_publisher_reaches_a_pattern_subscriber(net):
    device, hub = Program(net, "device"), Program(net, "hub")
    hub.subscribe("/edge/**")
    publisher = device.publish("/edge/temp")
    connect_all(net, device, hub)
    device.write(publisher, b"last")
    device.call("forget_publisher", publisher)
    net.run(1.0)
    assert hub.received == {"/edge/temp": [b"last"]}
    assert not hub.knows("/edge/temp")


def test_the_last_sample_of_a_closed_publisher_reaches_a_slow_local_subscriber(net):
    node, found, accepting = Program(net, "node"), [], []
    node.call("declare_subscriber", "/edge/**", lambda delivery: found.append(delivery.uri) if accepting else 0)
    publisher = node.publish("/edge/temp")
    node.write(publisher, b"last")
    node.call("forget_publisher", publisher)
    accepting.append(True)
    net.run(1.0)
    assert found == ["/edge/temp"]
    assert not node.knows("/edge/temp")


@pytest.mark.slow
def test_synchronize_completes_once_all_declarations_of_a_peer_have_arrived(net):
    hub = Program(net, "hub")
    for number in range(600):
        hub.subscribe(f"/{'x' * 200}/{number}")
    device = Program(net, "device")
    net.run_until(lambda: any(each.peer.announced for each in device.register.remotes.values()))
    (remote,) = device.register.remotes.values()
    while not device.register.synchronize(remote.peer, net.now):
        net.pump(device.sim)
        net.run(0.005)
    assert len(remote.subscriptions) == 600
