"""Who gets a session, and that nobody can use that of another."""

from dataclasses import replace
from ipaddress import ip_network

import pytest

from forebay.protocols.conduit.access.gate import MAX_HANDSHAKES
from forebay.protocols.conduit.access.keyring import MAX_STREAMS, Keyring
from forebay.protocols.conduit.authenticator import Authentication, Authenticator
from forebay.protocols.conduit.errors import SettingError
from forebay.protocols.conduit.session.identity import PEER_ID, RESUME, resume_proof, with_session
from forebay.protocols.conduit.wire.messages import VERSION, Accept, Close, Hello, KeepAlive, Open, Role, Scout
from support.conduit.simulated_network import SimNet
from unit.protocols.conduit.access.plant import SHARED, Plant, device, key_of, keyless

OVEN = device("oven", ["/oven/*"], ["/oven/*"])
KILN = device("kiln", ["/kiln/*"], ["/kiln/*"])
LEGACY = keyless("legacy", "192.0.2.0/28", ["/legacy/*"])
NEW_KEY = b"the second key of the oven"


@pytest.fixture
def plant():
    return Plant(OVEN, KILN, LEGACY)


def connect(plant, *names):
    programs = [plant.join(name) for name in names]
    plant.settle()
    return programs


@pytest.mark.parametrize(
    ("address", "peer_id", "key", "name"),
    [
        ("a", b"oven", key_of("oven"), "oven"),
        ("a", b"oven", key_of("kiln"), None),
        ("a", b"other", key_of("oven"), None),
        ("a", b"oven", b"a key that nobody has listed", None),
        ("a", b"oven", b"", None),
        ("192.0.2.1", b"any", b"", "legacy"),
        ("192.0.2.1", b"oven", b"", None),
        ("192.0.2.1", b"legacy", b"a key that nobody has listed", None),
        ("192.0.2.16", b"any", b"", None),
    ],
)
def test_peer_is_admitted_by_its_name_and_key_or_by_its_network(plant, address, peer_id, key, name):
    plant.start(address, peer_id, key, key_id=200)
    plant.net.run(4)
    assert [peer.device.name for peer in plant.hub.node.sessions.peers] == ([name] if name else [])
    assert name or (plant.hub.sim.listener.problems and not plant.sent_to(address))


def claims(peer_id):
    return [
        Scout(Role.PEER, ((PEER_ID, peer_id),)),
        Open(VERSION, peer_id, 50, (), with_session((), 1 << 60)),
        Accept(b"hub", peer_id, 50),
        KeepAlive(peer_id),
        Close(peer_id, 0),
    ]


@pytest.mark.quick("oven-the secret key of oven-0-gateway", "oven-the secret key of oven-1-hub")
@pytest.mark.parametrize("victim", [b"kiln", b"gateway", b"hub"])
@pytest.mark.parametrize("position", range(5))
@pytest.mark.parametrize(("address", "key"), [("oven", key_of("oven")), ("192.0.2.1", b"")])
def test_device_cannot_use_the_peer_id_of_another(plant, victim, position, address, key):
    plant.start("gateway", b"gateway", SHARED)
    intruder = plant.start(address, b"oven" if key else b"zhe", key)
    connect(plant, "kiln")
    before = {peer: peer.address for peer in plant.hub.node.sessions.peers}
    assert plant.forge(intruder, claims(victim)[position], address) == []
    assert {peer: peer.address for peer in plant.hub.node.sessions.peers if peer.connected} == before
    assert plant.denials == 1


@pytest.mark.quick("message1-kiln")
@pytest.mark.parametrize("victim", ["kiln", "gateway"])
@pytest.mark.parametrize("message", claims(b"oven"))
def test_device_cannot_use_the_address_of_another(plant, victim, message):
    plant.start("gateway", b"gateway", SHARED)
    oven, _ = connect(plant, "oven", "kiln")
    session = plant.session(victim.encode())
    assert plant.forge(oven, message, victim) == []
    assert (session.connected, plant.denials) == (True, 1)


def test_datagram_cannot_enter_a_session_that_opens_in_the_same_batch(plant):
    kiln, oven = (plant.join(name, peers=()) for name in ("kiln", "oven"))
    batch = [
        (kiln.node.authenticator.sign(b"\x03\x01\x04kiln\x32\x00", b""), "a"),
        (oven.node.authenticator.sign(b"\x10\x04oven", b""), "a"),
    ]
    list(plant.hub.node.receive_all(batch, plant.net.now))
    assert (plant.session(b"kiln").connected, plant.denials) == (True, 1)


def test_device_cannot_complete_the_handshake_of_another(plant):
    gateway = plant.start("gateway", b"gateway", SHARED, peers=())
    oven = plant.join("oven", peers=())
    plant.forge(gateway, Hello(Role.PEER), "a")
    plant.forge(oven, KeepAlive(b"oven"), "b")
    other, own = plant.hub.node.sessions.peers
    proof = RESUME, resume_proof(own.challenge, other.session)
    plant.forge(oven, Accept(b"hub", b"oven", 50, with_session((proof,), 5)), "b")
    assert not other.peer_id


def test_peer_with_a_key_takes_back_its_id_from_one_without(plant):
    plant.start("192.0.2.1", b"gateway", b"")
    plant.settle()
    plant.start("gateway", b"gateway", SHARED)
    plant.net.run(4)
    assert (plant.session(b"gateway").address, plant.session(b"gateway").device) == ("gateway", None)


def test_replayed_datagram_is_refused_also_after_a_change_of_rights(plant):
    oven = plant.join("oven", peers=())
    datagram = oven.node.authenticator.sign(b"\x10\x04oven", b"")
    assert plant.hub.node.receive(datagram, "a", plant.net.now)
    plant.admit(device("oven", ["/**"]))
    assert not plant.hub.node.receive(datagram, "b", plant.net.now)


def test_device_that_floods_the_node_with_starts_and_addresses_does_not_keep_out_others(plant):
    keys = Authentication({1: key_of("oven")}, 1, lambda: plant.net.now)
    for number in range(2 * MAX_STREAMS):
        datagram = Authenticator(keys, b"oven", plant.net.random).sign(b"\x10\x04oven", b"")
        plant.hub.node.receive(datagram, f"address-{number}", plant.net.now)
        plant.net.pump(plant.hub.sim)
    assert len(plant.hub.node.sessions.peers) == MAX_HANDSHAKES
    connect(plant, "kiln")
    assert plant.hub.sim.peers == {b"kiln"}


def test_session_follows_its_device_to_a_new_address(plant):
    plant.hub.subscribe("/**")
    [oven] = connect(plant, "oven")
    session, publisher = plant.session(b"oven"), oven.publish("/oven/temp")
    plant.settle()
    plant.net.public["oven"] = "elsewhere"
    oven.write(publisher, b"180")
    plant.net.run(1)
    assert (session.address, plant.hub.received) == ("elsewhere", {"/oven/temp": [b"180"]})


@pytest.mark.parametrize("remaining", [[KILN], [KILN, device("oven", ["/oven/*"], ["/oven/*"], NEW_KEY)]])
def test_removal_of_a_key_ends_only_its_session_at_once(plant, remaining):
    oven, _ = connect(plant, "oven", "kiln")
    oven.subscribe("/oven/set")
    publisher, kept = plant.hub.publish("/oven/set"), plant.session(b"kiln")
    plant.settle()
    plant.admit(*remaining)
    plant.hub.write(publisher, b"off")
    plant.net.run(0.01)
    assert "no longer admits this device" in oven.sim.listener.problems[0].cause
    plant.net.run(10)
    assert (oven.deliveries, plant.hub.sim.peers, plant.session(b"kiln")) == ([], {b"kiln"}, kept)


def test_removal_of_the_last_device_leaves_only_the_shared_keys(plant):
    plant.start("gateway", b"gateway", SHARED)
    plant.start("192.0.2.1", b"zhe", b"")
    connect(plant, "oven")
    plant.admit()
    plant.net.run(10)
    assert plant.hub.sim.peers == {b"gateway"}


def test_suspended_session_of_a_removed_device_does_not_resume(plant):
    connect(plant, "oven")
    plant.net.part(["oven"], ["hub"])
    plant.net.run(10)
    assert plant.session(b"oven").suspended
    plant.admit(KILN)
    plant.net.heal()
    plant.net.run(10)
    assert not len(plant.hub.node.sessions.peers)


@pytest.mark.parametrize("address", ["oven", "elsewhere"])
def test_key_is_rotated_without_disturbing_a_session(plant, address):
    connect(plant, "oven", "kiln")
    first, kiln = plant.session(b"oven"), plant.session(b"kiln")
    rotated = device("oven", ["/oven/*"], ["/oven/*"], NEW_KEY)
    plant.admit(OVEN, KILN, rotated)
    assert first.connected
    plant.net.kill("oven")
    plant.start(address, b"oven", NEW_KEY, key_id=2)
    plant.settle()
    second = plant.session(b"oven")
    plant.admit(KILN, rotated)
    plant.net.run(10)
    assert (first.connected, second.connected, kiln.connected) == (False, True, True)


@pytest.mark.slow
def test_changed_rights_apply_to_a_connected_device(plant):
    [oven] = connect(plant, "oven")
    oven.subscribe("/**")
    publishers = [plant.hub.publish(uri) for uri in ("/oven/set", "/all/set")]
    plant.admit(device("oven", [], ["/all/*"]))
    plant.net.run(4)
    for each in publishers:
        plant.hub.write(each, b"off")
    plant.settle()
    assert oven.received == {"/all/set": [b"off"]}


def test_device_is_found_with_one_hash_among_many(monkeypatch):
    plant = Plant(*(device(f"oven-{number}") for number in range(200)))
    authenticator, calls = plant.hub.node.authenticator, []
    verify = authenticator.verify_with
    monkeypatch.setattr(authenticator, "verify_with", lambda *each: calls.append(each[2]) or verify(*each))
    connect(plant, "oven-150")
    assert plant.hub.sim.peers == {b"oven-150"}
    assert len(calls) == len(set(calls))


@pytest.mark.parametrize("options", [{"group": None}, {"authentication": Authentication({1: SHARED}, 1, float)}])
def test_node_without_keys_or_with_multicast_admits_no_devices(options):
    with pytest.raises(SettingError, match="with keys and without multicast"):
        SimNet().start("hub", **options).node.admit([OVEN])


def test_changed_networks_end_only_the_sessions_outside_of_them():
    plant = Plant(replace(LEGACY, networks=(ip_network("192.0.2.1"), ip_network("192.0.2.2"))))
    for number in (1, 2, 3):
        plant.start(f"192.0.2.{number}", b"zhe-%d" % number, b"")
    plant.settle()
    kept = plant.session(b"zhe-1")
    plant.admit(replace(LEGACY, networks=(ip_network("192.0.2.1"), ip_network("192.0.2.3"))))
    plant.net.run(4)
    assert (kept.connected, plant.hub.sim.peers) == (True, {b"zhe-1", b"zhe-3"})


def test_device_that_reopens_its_sessions_does_not_fill_the_table_of_peers(plant):
    oven = plant.join("oven", peers=())
    for number in range(3 * MAX_HANDSHAKES):
        session = (number + 1) << 40
        plant.forge(oven, Open(VERSION, b"oven", 50, (), with_session((), session)), f"session-{number}")
        for other in range(MAX_HANDSHAKES):
            plant.forge(oven, Scout(Role.PEER, ((PEER_ID, b"oven"),)), f"other-{other}")
        assert plant.session(b"oven").connected
        plant.forge(oven, Accept(b"hub", b"oven", 50, with_session((), session + 1)), f"session-{number}")
    assert len(plant.hub.node.sessions.peers) <= MAX_HANDSHAKES


def test_peer_without_a_key_does_not_pass_for_an_absent_configured_peer(plant):
    plant.start("gateway", b"gateway", SHARED, peers=())
    plant.hub.node.seek(["gateway"])
    plant.net.run(4)
    assert plant.hub.node.sessions.reaches("gateway")
    plant.net.kill("gateway")
    plant.net.run(120)
    plant.start("192.0.2.1", b"gateway", b"")
    plant.settle()
    assert plant.session(b"gateway").connected
    assert not plant.hub.node.sessions.reaches("gateway")


@pytest.mark.parametrize(
    ("host", "name"),
    [("::ffff:192.0.2.1", "four"), ("2001:db8::1", "six"), ("::ffff:192.0.3.1", None), ("2001:db9::1", None)],
)
def test_source_on_an_ipv6_socket_is_found_in_the_networks_of_its_own_family(host, name):
    keyring = Keyring(Plant().hub.node.authenticator)
    keyring.replace([keyless("four", "192.0.2.0/28"), keyless("six", "2001:db8::/32")])
    found = keyring.at((host, 7447))
    assert (found and found.name) == name


def test_configured_peer_without_a_key_is_reached_at_its_own_address(plant):
    plant.hub.node.seek(["192.0.2.1"])
    plant.start("192.0.2.1", b"zhe", b"")
    plant.settle()
    assert plant.session(b"zhe").connected
    assert plant.hub.node.sessions.reaches("192.0.2.1")
