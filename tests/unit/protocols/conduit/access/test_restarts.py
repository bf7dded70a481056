"""A node that has restarted recognizes the datagrams of a device that still assumes a session."""

import pytest

from forebay.protocols.conduit.wire.authentication import UNKNOWN_KEY, WRONG_HASH
from unit.protocols.conduit.access.plant import SHARED, Plant, device, key_of

OVEN = device("oven", ["/oven/*"], ["/oven/set"])
LEASE = 30.0


def restart(plant):
    plant.net.kill("hub")
    plant.hub = plant.start("hub", b"hub", SHARED, peers=())
    plant.admit(OVEN)
    plant.hub.subscribe("/**")


def seconds_until_return(peer_id, key, **options):
    """Restart the node under a peer that writes five samples a second. Return the time until one arrives."""
    plant = Plant(OVEN, lease=LEASE)
    plant.hub.subscribe("/**")
    writer = plant.start("writer", peer_id, key)
    publisher = writer.publish("/oven/temp", **options)
    plant.settle()
    restart(plant)
    start = plant.net.now
    while not plant.hub.received and plant.net.now < start + 2 * LEASE:
        writer.write(publisher, b"180")
        plant.net.run(0.2)
    return plant.net.now - start


@pytest.mark.parametrize("reliable", [True, False])
def test_device_returns_as_quickly_as_a_holder_of_the_shared_key(reliable):
    own = seconds_until_return(b"oven", key_of("oven"), reliable=reliable)
    assert own == seconds_until_return(b"server", SHARED, reliable=reliable) < 1


def test_datagram_without_a_session_costs_one_hash_among_many_devices(monkeypatch):
    plant = Plant(*(device(f"oven-{number}") for number in range(200)))
    keys, verify = [], plant.hub.node.authenticator.verify_with
    monkeypatch.setattr(
        plant.hub.node.authenticator, "verify_with", lambda *call: keys.append(call[1]) or verify(*call)
    )
    for name in ("stranger", "oven-150"):
        datagram = plant.join(name, peers=()).node.authenticator.sign(b"\x07\x00", b"hub")
        plant.hub.node.receive(datagram, name, plant.net.now)
    assert keys == [key_of("oven-150")]


@pytest.mark.parametrize(
    ("peer_id", "key_id", "logged", "counted"),
    [
        (b"stranger", 1, "unknown sender", WRONG_HASH),
        (b"stranger", 2, "unknown sender", UNKNOWN_KEY),
        (b"oven", 1, "its hash is wrong", WRONG_HASH),
    ],
)
def test_datagram_that_names_no_device_is_logged_as_from_an_unknown_sender(peer_id, key_id, logged, counted):
    plant = Plant(OVEN)
    plant.start("a", peer_id, b"a key that nobody has listed", key_id=key_id)
    plant.net.run(4)
    assert logged in plant.hub.sim.listener.problems[0].cause
    assert set(plant.hub.node.authenticator.refused) == {counted.reason}


def test_device_that_only_subscribes_returns_as_quickly_as_a_holder_of_the_shared_key():
    plant = Plant(OVEN, lease=LEASE)
    plant.join("oven").subscribe("/oven/set")
    plant.start("server", b"server", SHARED).subscribe("/oven/set")
    plant.settle()
    restart(plant)
    deadline = plant.net.now + LEASE / 2
    while not plant.session(b"server") and plant.net.now < deadline:
        plant.net.run(0.2)
    plant.settle()
    assert plant.session(b"server").connected
    assert plant.session(b"oven").connected
