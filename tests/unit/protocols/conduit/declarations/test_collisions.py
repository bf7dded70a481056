"""Resource IDs that nodes chose for different URIs before they connected."""

import pytest

from forebay.protocols.conduit.declarations.resources import RESERVED_RIDS, ResourceTable
from forebay.protocols.conduit.wire.extras import NO_EXTRAS
from support.conduit.collisions import colliding
from support.conduit.simulated_network import Impairments, SimNet
from unit.protocols.conduit.declarations.programs import ALL_AGREED, Program


def star(net, count, offers=ALL_AGREED):
    """A hub, and devices that have sessions only with it."""
    names = [f"device{number}" for number in range(count)]
    for name in names:
        net.part([name], set(names) - {name})
    return Program(net, "hub", lease=20.0), [Program(net, name, lease=20.0, offers=offers) for name in names]


@pytest.mark.quick("0.0-down-zhe", "0.1-up-forebay")
@pytest.mark.parametrize("offers", [ALL_AGREED, NO_EXTRAS], ids=["forebay", "zhe"])
@pytest.mark.parametrize("upward", [True, False], ids=["up", "down"])
@pytest.mark.parametrize("loss", [0.0, 0.1])
def test_two_devices_with_the_same_resource_id_both_exchange_samples_with_the_hub(loss, upward, offers):
    net, uris = SimNet(5, Impairments(loss)), colliding()
    hub, devices = star(net, 2, offers)
    routes = list(zip(devices, uris, strict=True))
    first = [device.publish(uri) if upward else device.subscribe(uri) for device, uri in routes]
    assert devices[0].knows(uris[0]) == devices[1].knows(uris[1])
    net.run(10.0)
    second = [hub.subscribe(uri) if upward else hub.publish(uri) for uri in uris]
    net.run(5.0)
    for (device, uri), publisher in zip(routes, first if upward else second, strict=True):
        (device if upward else hub).write(publisher, uri.encode())
    net.run(5.0)
    received = [hub.received] if upward else [device.received for device in devices]
    expected = [{uri: [uri.encode()]} for uri in uris]
    assert received == ([expected[0] | expected[1]] if upward else expected)
    assert not hub.refusals
    assert "disconnected" not in hub.sim.listener.changes


@pytest.mark.slow
def test_device_finds_a_free_id_despite_hundreds_used_by_an_unseen_peer():
    net = SimNet(6)
    hub, (crowded, device) = star(net, 2)
    start = ResourceTable().choose("/new")
    for rid in range(start, start + 200):
        crowded.define(f"/other/{rid}", rid=rid)
    hub.subscribe("/n*")
    net.run(5.0)
    publisher = device.publish("/new")
    device.write(publisher, b"1")
    net.run(5.0)
    assert hub.received == {"/new": [b"1"]}


def test_low_resource_ids_are_reserved_for_zhe_programs():
    assert min(ResourceTable().choose(f"/{number}") for number in range(1000)) == RESERVED_RIDS + 1


def test_a_definition_that_shares_its_id_stays_when_the_other_is_withdrawn():
    net = SimNet(7)
    hub, (device,) = star(net, 1)
    hub.subscribe("/*")
    publisher = device.publish("/a")
    net.run(1.0)
    second = device.define("/a", qos=device.register.own.spec("/a").qos._replace(reliable=True))
    net.run(1.0)
    device.call("forget_resource", second.number)
    net.run(1.0)
    device.write(publisher, b"1")
    net.run(1.0)
    assert hub.received == {"/a": [b"1"]}
