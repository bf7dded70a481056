"""A device that gains rights keeps its session, and gets exactly what the new rights allow."""

import pytest

from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.wire.messages import Declare, SubscriptionMode
from forebay.protocols.conduit.wire.properties import Durability
from support.conduit.fake_zhe import FakeZhe
from unit.protocols.conduit.access.plant import Plant, device, keyless

NARROW = device("oven", ["/oven/**"], ["/oven/**"])
WIDE = device("oven", ["/oven/**", "/hall/**"], ["/oven/**", "/hall/**"])
URIS = ("/oven/a", "/hall/a", "/kiln/a")
"""Within both rights, within the wide one only, and within neither."""


@pytest.fixture
def plant():
    return Plant(NARROW)


@pytest.fixture
def oven(plant):
    oven = plant.join("oven")
    plant.settle()
    return oven


def keeps_session(plant, *devices, peer_id=b"oven"):
    """Admit other devices, and return whether the session of a peer has continued."""
    plant.settle()
    session = plant.session(peer_id)
    plant.admit(*devices)
    is_kept = session.connected
    plant.net.run(4)
    assert session.connected == is_kept
    return is_kept


def declare_everything(hub):
    """Make each kind of declaration for each of `URIS`, and return the subscribers and the tokens."""
    for uri in URIS:
        hub.define(f"{uri}/defined")
        hub.call("declare_binding", hub.call("declare_selection", f"{uri}/*"))
        hub.subscribe(hub.call("declare_selection", f"{uri}/**"))
    return [hub.subscribe(uri) for uri in URIS], [hub.call("declare_token", uri) for uri in URIS]


def told(program):
    return sorted((known.kind.name, known.uri) for known in program.participant.known() if known.peer_id)


@pytest.mark.quick("publish-before3-after3-True")
@pytest.mark.parametrize(
    ("before", "after", "is_kept"),
    [
        (["/a"], ["/a", "/b"], True),
        ([], ["/a"], True),
        (["/a/*", "/a/b/c"], ["/a/**"], True),
        (["/a/**", "/a/b"], ["/a/**"], True),
        (["/a", "/b"], ["/a"], False),
        (["/a", "/b"], ["/a", "/c", "/d"], False),
        (["/a/**"], ["/a/*", "/b"], False),
        (["/a*"], ["/a", "/a?*"], False),
    ],
)
@pytest.mark.parametrize("right", ["publish", "subscribe"])
def test_session_continues_only_if_the_new_rights_certainly_contain_the_old(right, before, after, is_kept):
    other = "publish" if right == "subscribe" else "subscribe"
    plant = Plant(device("oven", **{right: before}))
    plant.join("oven")
    assert keeps_session(plant, device("oven", **{right: after, other: ["/**"]})) == is_kept


def test_no_sample_in_flight_is_lost(plant, oven):
    plant.hub.subscribe("/oven/temp")
    oven.subscribe("/oven/set")
    readings, commands = oven.publish("/oven/temp"), plant.hub.publish("/oven/set")
    plant.settle()
    samples = [b"%d" % number for number in range(10)]
    for sample in samples:
        oven.write(readings, sample)
        plant.hub.write(commands, sample)
        if sample == b"5":
            plant.admit(WIDE)
    plant.settle()
    assert (plant.hub.received["/oven/temp"], oven.received["/oven/set"]) == (samples, samples)


@pytest.mark.parametrize("mode", [SubscriptionMode.PUSH, SubscriptionMode.PULL])
def test_wide_subscription_gets_the_next_sample_within_the_new_right(plant, oven, mode):
    subscriber = oven.subscribe("/**", mode=mode)
    publishers = [plant.hub.publish(uri) for uri in URIS]
    plant.settle()
    for publisher in publishers:
        plant.hub.write(publisher, b"old")
    plant.admit(WIDE)
    for publisher in publishers:
        plant.hub.write(publisher, b"new")
    plant.settle()
    if mode is SubscriptionMode.PULL:
        oven.call("pull", subscriber)
        plant.settle()
    assert oven.received == {"/oven/a": [b"old", b"new"], "/hall/a": [b"new"]}
    assert b"kiln" not in plant.sent_to("oven")


def test_subscription_by_a_number_alone_gets_samples_once_its_uri_is_within_the_right(plant, oven):
    plant.hub.define("/hall/a", 7)
    publisher = plant.hub.publish(7)
    oven.subscribe(7)
    assert keeps_session(plant, WIDE)
    plant.hub.write(publisher, b"on")
    plant.settle()
    assert [delivery.payloads for delivery in oven.deliveries] == [[b"on"]]


def test_narrow_subscription_is_offered_no_other_resource_of_the_new_right(plant, oven):
    oven.subscribe("/*/a")
    plant.hub.publish("/hall/other")
    assert keeps_session(plant, WIDE)
    assert b"other" not in plant.sent_to("oven")


@pytest.mark.parametrize("pattern", ["/hall/a", "/**"])
@pytest.mark.parametrize("mode", [SubscriptionMode.PUSH, SubscriptionMode.PULL])
def test_device_publishes_within_its_new_right_only(plant, oven, pattern, mode):
    subscribers = [plant.hub.subscribe(uri, mode=mode) for uri in (pattern, "/kiln/a")]
    assert keeps_session(plant, WIDE)
    for uri in ("/hall/a", "/kiln/a"):
        oven.call("write_uri", uri, [b"180"])
    plant.settle()
    for subscriber in subscribers if mode is SubscriptionMode.PULL else ():
        plant.hub.call("pull", subscriber)
    plant.settle()
    assert plant.hub.received == {"/hall/a": [b"180"]}


@pytest.mark.quick("False-rights1")
@pytest.mark.parametrize("rights", [WIDE, device("oven", ["/oven/**", "/hall/**"], ["/oven/**"])])
@pytest.mark.parametrize("is_suspended", [False, True])
def test_device_receives_the_same_declarations_as_in_a_new_session(plant, oven, rights, is_suspended):
    declare_everything(plant.hub)
    plant.settle()
    session, before = plant.session(b"oven"), told(oven)
    if is_suspended:
        plant.net.part(["oven"], ["hub"])
        plant.net.run(10)
    plant.admit(rights)
    plant.net.heal()
    plant.net.run(10)
    fresh = Plant(rights)
    declare_everything(fresh.hub)
    newcomer = fresh.join("oven")
    fresh.settle()
    assert before != told(oven) == told(newcomer)
    assert session.connected
    assert b"kiln" not in plant.sent_to("oven")


def test_device_is_sent_only_what_it_lacks_and_tokens_come_last(plant, oven):
    for uri in URIS:
        plant.hub.call("declare_token", uri)
        plant.hub.subscribe(uri)
    plant.settle()
    messages, receive = [], oven.register.receive
    oven.register.receive = lambda peer, message, now: messages.append(message) or receive(peer, message, now)
    assert keeps_session(plant, WIDE)
    kinds = [type(message.declarations[0]).__name__ for message in messages if isinstance(message, Declare)]
    assert kinds == ["ResourceDeclaration", "SubscriberDeclaration", "TokenDeclaration"]


def test_declaration_that_is_made_just_after_the_change_is_sent_once(plant, oven):
    plant.hub.subscribe("/oven/a")
    plant.settle()
    messages, receive = [], oven.register.receive
    oven.register.receive = lambda peer, message, now: messages.append(message) or receive(peer, message, now)
    plant.hub.node.admit([WIDE])
    plant.hub.call("declare_selection", "/hall/*")
    plant.settle()
    assert len(messages) == 1


def test_device_can_be_revoked_before_it_receives_the_newly_visible_declarations(plant, oven):
    plant.hub.subscribe("/hall/a")
    plant.settle()
    plant.hub.node.admit([WIDE])
    plant.admit(device("kiln"))
    plant.settle()
    assert not plant.hub.sim.peers
    assert b"hall" not in plant.sent_to("oven")


def test_withdrawn_declaration_does_not_become_visible(plant, oven):
    plant.hub.call("forget_token", plant.hub.call("declare_token", "/hall/a"))
    assert keeps_session(plant, WIDE)
    assert b"hall" not in plant.sent_to("oven")


def test_declarations_that_became_visible_are_withdrawn_later(plant, oven):
    subscribers, tokens = declare_everything(plant.hub)
    assert keeps_session(plant, WIDE)
    plant.hub.call("forget_subscriber", subscribers[1])
    plant.hub.call("forget_token", tokens[1])
    plant.settle()
    assert "/hall/a" not in {uri for _, uri in told(oven)}


def test_fleet_is_updated_one_device_at_a_time():
    names = ["a", "b", "c"]
    plant = Plant(*map(device, names))
    programs = [plant.join(name) for name in names]
    plant.hub.subscribe("/hall/a")
    plant.settle()
    plant.hub.node.admit([device(name, ["/hall/*"]) for name in names])
    plant.hub.node.housekeep(plant.net.now)
    assert [bool(remote.told) for remote in plant.hub.register.remotes.values()] == [True, False, False]
    plant.net.pump(plant.hub.sim)
    plant.net.run(0.1)
    assert all(("SUBSCRIBER", "/hall/a") in told(program) for program in programs)


@pytest.mark.quick("declare_token")
@pytest.mark.parametrize("declaration", ["declare_publisher", "declare_token", "declare_resource", "subscribe"])
def test_session_with_a_refused_declaration_ends(plant, oven, declaration):
    if declaration == "subscribe":
        oven.subscribe("/hall/a")
    else:
        oven.call(declaration, "/hall/a")
    assert not keeps_session(plant, WIDE)


def test_refused_token_is_declared_again(plant, oven):
    oven.call("declare_token", "/hall/a")
    keeps_session(plant, WIDE)
    assert ("LIVELINESS", "/hall/a") in told(plant.hub)


def test_refusal_ends_no_session_whose_rights_stay(plant, oven):
    oven.call("declare_token", "/hall/a")
    assert keeps_session(plant, NARROW, device("kiln"))


def test_refused_sample_ends_no_session(plant, oven):
    plant.hub.subscribe("/**")
    plant.settle()
    oven.call("write_uri", "/hall/a", [b"180"])
    assert keeps_session(plant, WIDE)
    assert plant.denials == 1


@pytest.mark.quick("/hall/a-/**-1-False-False", "/hall/a-/*/b-1-True-True", "/kiln/b-/**-1-True-False")
@pytest.mark.parametrize("is_persistent", [False, True])
@pytest.mark.parametrize(
    ("retained", "pattern", "history", "is_kept"),
    [
        ("/hall/a", "/**", 1, False),
        ("/hall/a", "/**", 0, True),
        ("/hall/a", "/*/b", 1, True),
        ("/oven/a", "/**", 1, True),
        ("/kiln/b", "/**", 1, True),
    ],
)
def test_session_ends_only_to_replay_a_history_that_became_visible(
    plant, oven, is_persistent, retained, pattern, history, is_kept
):
    if is_persistent:
        plant.hub.define(retained, qos=DeclaredQos(None, Durability.PERSISTENT))
    publisher = plant.hub.publish(retained, history=1)
    plant.settle()
    plant.hub.write(publisher, b"old")
    oven.subscribe(pattern, history=history)
    assert keeps_session(plant, device("oven", ["/oven/**"], ["/oven/**", "/*/a"])) == is_kept
    assert oven.received.get("/hall/a") == (None if is_kept else [b"old"])


def test_unicast_resource_that_became_visible_has_one_subscriber():
    plant = Plant(*(device(name, [], [f"/{name}"]) for name in "ab"))
    programs = [plant.join(name) for name in "ab"]
    plant.hub.define("/job", 7, unicast=True)
    publisher = plant.hub.publish(7)
    for program in programs:
        program.subscribe("/*")
    assert keeps_session(plant, *(device(name, [], ["/*"]) for name in "ab"), peer_id=b"a")
    assert plant.hub.reaches(publisher) == {plant.session(b"a").index}


def test_right_that_was_gained_can_be_lost_at_once(plant, oven):
    oven.subscribe("/**")
    publisher = plant.hub.publish("/hall/a")
    assert keeps_session(plant, WIDE)
    session = plant.session(b"oven")
    plant.admit(NARROW)
    plant.hub.write(publisher, b"secret")
    plant.net.run(4)
    assert not session.connected
    assert b"secret" not in plant.sent_to("oven")


@pytest.mark.parametrize("client", [True, False])
def test_zhe_program_is_asked_for_the_ids_within_its_new_right(client):
    plant = Plant(keyless("legacy", "192.0.2.0/28", ["/oven/*"]))
    for rid, uri in enumerate(URIS, 1):
        plant.hub.define(uri, rid)
    plant.hub.subscribe("/**")
    zhe = FakeZhe(plant.hub.sim, "192.0.2.7", client=client)
    zhe.declare(publishes=[1, 2, 3])
    assert zhe.wanted == {1}
    plant.admit(keyless("legacy", "192.0.2.0/28", ["/oven/*", "/hall/*"]))
    zhe.exchange()
    zhe.write(2, b"180")
    assert (zhe.wanted, plant.hub.received) == ({1, 2}, {"/hall/a": [b"180"]})
