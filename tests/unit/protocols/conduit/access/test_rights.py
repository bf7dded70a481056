"""Every operation of a device, against every kind of right."""

import pytest

from forebay.protocols.conduit.declarations.declared_qos import DeclaredQos
from forebay.protocols.conduit.declarations.events import DeclarationKind
from forebay.protocols.conduit.declarations.peer_declarations import LATE_COMMIT
from forebay.protocols.conduit.wire.extras import Extra, durable_property
from forebay.protocols.conduit.wire.messages import (
    BatchData,
    Data,
    Declare,
    Period,
    ResourceDeclaration,
    Result,
    ResultStatus,
    SubscriberDeclaration,
    SubscriptionMode,
    WriteData,
)
from forebay.protocols.conduit.wire.properties import Durability
from support.conduit.fake_zhe import FakeZhe
from unit.protocols.conduit.access.plant import EXTRAS, SHARED, Plant, device, keyless

URI, PAYLOAD = "/plant/kiln/recipe", b"a trade secret"
RIGHTS = {
    "exact": ([URI], True),
    "segment": (["/plant/*/recipe"], True),
    "tree": (["/other", "/plant/**"], True),
    "sibling": (["/plant/oven/**"], False),
    "prefix": (["/plant/kiln", "/plant/kiln/recipe-2"], False),
    "none": ([], False),
}
"""Patterns, and whether they include `URI`."""


def received(program):
    return any(payload.startswith(PAYLOAD) for payload in program.received.get(URI, ()))


def write(plant, writer, resource=URI, payload=PAYLOAD, **options):
    publisher = writer.publish(resource, **options)
    plant.settle()
    if not writer.refusals or writer.refusals[0].kind is not DeclarationKind.RESOURCE:
        writer.write(publisher, payload)
    plant.settle()


def by_uri(plant, writer, reader):
    reader.subscribe(URI)
    write(plant, writer)
    return received(reader)


def by_wildcard(plant, writer, reader):
    reader.subscribe("/**")
    write(plant, writer)
    return received(reader)


def unreliably(plant, writer, reader):
    reader.subscribe("/**")
    write(plant, writer, reliable=False)
    return received(reader)


def in_fragments(plant, writer, reader):
    reader.subscribe("/**")
    write(plant, writer, payload=PAYLOAD * 1000)
    return received(reader)


def without_publisher(plant, writer, reader):
    reader.subscribe("/**")
    plant.settle()
    writer.call("write_uri", URI, [PAYLOAD])
    plant.settle()
    return received(reader)


def by_number(plant, writer, reader):
    plant.hub.define(URI, 7)
    reader.subscribe(7)
    write(plant, writer, 7)
    return any(PAYLOAD in each.payloads for each in reader.deliveries)


def by_selection(plant, writer, reader):
    reader.subscribe(reader.call("declare_selection", "/plant/**"))
    write(plant, writer)
    return received(reader)


def from_history(plant, writer, reader):
    write(plant, writer, history=1)
    reader.subscribe("/**", history=1)
    plant.settle()
    return received(reader)


def from_persistent_history(plant, writer, reader):
    writer.define(URI, qos=DeclaredQos(None, Durability.PERSISTENT))
    write(plant, writer)
    reader.subscribe("/**", history=1)
    plant.settle()
    return received(reader)


def by_pull(plant, writer, reader):
    subscriber = reader.subscribe("/**", mode=SubscriptionMode.PULL)
    write(plant, writer)
    if not reader.refusals:
        reader.call("pull", subscriber)
    plant.settle()
    return received(reader)


def periodically(plant, writer, reader):
    reader.subscribe("/**", mode=SubscriptionMode.PERIODIC_PUSH, period=Period(0, 100, 50))
    write(plant, writer)
    return received(reader)


def as_reply(plant, writer, reader, pattern=URI):
    replies = []
    writer.participant.declare_queryable("/**", lambda _: [(URI, PAYLOAD)])
    plant.settle()
    reader.participant.query(pattern, b"", plant.net.now, replies.append)
    plant.net.pump(reader.sim)
    plant.settle()
    assert replies[-1].final
    return any(each.payload == PAYLOAD for each in replies)


def as_token(plant, writer, reader):
    writer.call("declare_token", URI)
    plant.settle()
    return any(each.kind is DeclarationKind.LIVELINESS and each.uri == URI for each in reader.participant.known())


OPERATIONS = [
    *(by_uri, by_wildcard, unreliably, in_fragments, without_publisher, by_number, by_selection),
    *(from_history, from_persistent_history, by_pull, periodically, as_reply, as_token),
]


def connected(publish=(), subscribe=(), **options):
    plant = Plant(device("oven", publish, subscribe))
    oven = plant.join("oven", **options)
    plant.settle()
    assert plant.session(b"oven").connected
    return plant, oven


@pytest.mark.quick("by_selection-segment", "from_persistent_history-sibling", "as_reply-tree", "as_reply-none")
@pytest.mark.parametrize("right", RIGHTS)
@pytest.mark.parametrize("operation", OPERATIONS)
def test_device_writes_only_within_its_publish_right(operation, right):
    patterns, is_allowed = RIGHTS[right]
    plant, oven = connected(patterns, ["/**"])
    assert operation(plant, oven, plant.hub) == is_allowed
    assert plant.session(b"oven").connected
    assert not (is_allowed and plant.denials)


@pytest.mark.quick("by_selection-none", "by_pull-exact", "as_token-sibling")
@pytest.mark.parametrize("right", RIGHTS)
@pytest.mark.parametrize("operation", OPERATIONS)
def test_device_reads_only_within_its_subscribe_right(operation, right):
    patterns, is_allowed = RIGHTS[right]
    plant, oven = connected(["/**"], patterns)
    assert operation(plant, plant.hub, oven) == is_allowed
    assert (PAYLOAD in plant.sent_to("oven")) <= is_allowed
    assert plant.session(b"oven").connected


@pytest.mark.quick("True-as_token", "False-by_uri")
@pytest.mark.parametrize("operation", OPERATIONS)
@pytest.mark.parametrize("hub_writes", [True, False])
def test_device_is_told_no_uri_outside_its_rights(operation, hub_writes):
    plant, oven = connected(["/plant/oven/**"], ["/plant/oven/**"])
    operation(plant, *((plant.hub, oven) if hub_writes else (oven, plant.hub)))
    assert b"kiln" not in plant.sent_to("oven")


@pytest.mark.quick("False-as_token")
@pytest.mark.parametrize("operation", OPERATIONS)
@pytest.mark.parametrize("hub_writes", [True, False])
def test_holder_of_the_shared_key_keeps_all_rights(operation, hub_writes):
    plant = Plant(device("oven"))
    gateway = plant.start("gateway", b"gateway", SHARED)
    plant.settle()
    assert operation(plant, *((plant.hub, gateway) if hub_writes else (gateway, plant.hub)))


def test_withdrawals_outside_the_rights_are_not_sent():
    plant, oven = connected(["/plant/oven/**"], ["/plant/oven/**"])
    messages, receive = [], oven.register.receive
    oven.register.receive = lambda peer, message, now: messages.append(message) or receive(peer, message, now)
    for uri, is_sent in (("/plant/kiln/a", False), ("/plant/oven/a", True)):
        subscriber, token = plant.hub.subscribe(uri), plant.hub.call("declare_token", uri)
        plant.settle()
        messages.clear()
        plant.hub.call("forget_subscriber", subscriber)
        plant.hub.call("forget_token", token)
        plant.settle()
        assert len(messages) == 3 * is_sent


@pytest.mark.parametrize(
    "messages",
    [
        [WriteData(0, True, False, 0, URI, PAYLOAD)],
        [WriteData(0, False, False, 0, URI, PAYLOAD)],
        [WriteData(0, True, False, 0, "/plant/*/recipe", PAYLOAD)],
        [WriteData(0, True, False, 0, "/plant/oven/../kiln/recipe", PAYLOAD)],
        [Data(0, True, False, 0, 7, None, PAYLOAD)],
        [Data(0, True, False, 0, 8, None, PAYLOAD)],
        [BatchData(0, True, False, 0, 7, None, (PAYLOAD,))],
        [Data(0, True, False, 0, 7, 7, PAYLOAD)],
        [
            Declare(0, False, True, 0, (ResourceDeclaration(9, "/plant/oven/a"),)),
            Data(0, True, False, 0, 7, 9, PAYLOAD),
        ],
    ],
)
def test_sample_that_a_device_sends_unasked_is_refused_and_reported(messages):
    plant, oven = connected(["/plant/oven/**"], ["/**"])
    plant.hub.define(URI, 7)
    for resource in (7, 8, "/**"):
        plant.hub.subscribe(resource, mode=SubscriptionMode.PUSH_AND_PULL)
    plant.settle()
    plant.send(oven, *messages)
    assert (plant.hub.deliveries, plant.denials) == ([], 1)
    assert "device oven may not publish" in plant.hub.sim.listener.problems[-1].cause


def test_refused_sample_counts_as_unmatched_and_the_publisher_is_told_why():
    plant = Plant(device("oven", ["/plant/oven/**"]))
    plant.hub.subscribe("/plant/**")
    oven = plant.join("oven")
    forbidden, allowed = oven.publish(URI), oven.publish("/plant/oven/temp")
    plant.settle()
    for publisher in (forbidden, allowed):
        oven.write(publisher, b"1", b"2")
    plant.settle()
    assert [oven.node.publisher(each).discarded for each in (forbidden, allowed)] == [2, 0]
    assert plant.hub.received == {"/plant/oven/temp": [b"1", b"2"]}
    [refusal] = oven.refusals
    assert (refusal.kind, refusal.uri) == (DeclarationKind.PUBLISHER, URI)
    assert "outside the rights of this device" in refusal.reason


def test_device_that_cannot_be_told_of_a_discard_loses_its_session_instead_of_an_acknowledgement():
    plant = Plant(device("oven", ["/plant/oven/**"]))
    plant.hub.subscribe("/plant/**")
    oven = plant.join("oven", offers=EXTRAS._replace(offered=EXTRAS.offered & ~Extra.DISCARDS))
    publisher = oven.publish(URI)
    plant.settle()
    oven.write(publisher, PAYLOAD)
    plant.settle()
    assert ([each.count for each in oven.sim.listener.failures], plant.hub.deliveries) == ([1], [])


def test_query_that_reaches_beyond_the_right_runs_no_handler():
    plant, oven = connected([], ["/plant/oven/**"])
    asked, replies = [], []
    plant.hub.participant.declare_queryable("/**", lambda query: asked.append(query.uri) or [(URI, PAYLOAD)])
    for pattern in ("/plant/**", "/plant/oven/*"):
        oven.participant.query(pattern, b"", plant.net.now, replies.append)
    plant.net.pump(oven.sim)
    plant.settle()
    assert asked == ["/plant/oven/*"]
    assert [(each.final, each.unanswered) for each in replies] == [(True, (b"hub",)), (True, ())]


def test_device_replies_to_a_wide_query_only_within_its_right():
    plant, oven = connected(["/plant/oven/**"])
    assert not as_reply(plant, oven, plant.hub, "/plant/**")
    assert plant.denials == 1


def test_device_cannot_redefine_an_id_for_others():
    plant, oven = connected(["/plant/oven/**"], ["/plant/oven/**"])
    oven.define("/plant/oven/a", 7, unicast=True, qos=DeclaredQos(False, Durability.PERSISTENT))
    selection = oven.call("declare_selection", "/plant/oven/*", globally=True)
    plant.settle()
    definition = plant.hub.define(URI, 7)
    plant.settle()
    assert (definition.status, plant.hub.knows("/plant/oven/a")) == (ResultStatus.OK, [])
    assert plant.hub.register.own.uri(selection) == ""


def test_device_cannot_pass_off_its_sample_under_the_id_of_another_resource():
    plant, oven = connected(["/plant/oven/**"])
    plant.hub.define(URI, 7)
    plant.hub.subscribe("/**")
    own = Declare(0, False, True, 0, (ResourceDeclaration(7, "/plant/oven/a"),))
    plant.send(oven, own, Data(0, True, False, 0, 7, None, PAYLOAD))
    assert [(each.rid, each.uri) for each in plant.hub.deliveries] == [(0, "/plant/oven/a")]


def test_device_cannot_withdraw_the_subscription_of_the_node():
    plant, oven = connected(["/**"])
    gateway = plant.start("gateway", b"gateway", SHARED)
    plant.hub.define(URI, 7)
    plant.hub.subscribe(7)
    plant.settle()
    plant.send(oven, Declare(0, False, True, 0, (Result(LATE_COMMIT, ResultStatus.OTHER, 7),)))
    write(plant, gateway)
    assert received(plant.hub)


def test_subscription_of_a_device_never_counts_as_durable():
    plant, oven = connected([], ["/**"])
    publisher = plant.hub.publish(URI)
    durable = SubscriberDeclaration(9, properties=(durable_property(),))
    plant.send(oven, Declare(0, False, True, 0, (ResourceDeclaration(9, URI), durable)))
    assert plant.hub.participant.audience(publisher)[:2] == (True, False)
    plant.admit()
    assert not plant.hub.participant.audience(publisher).absent_peer


def test_device_does_not_get_the_slot_of_a_unicast_resource_outside_its_right():
    plant, oven = connected([], ["/plant/oven/**"])
    plant.hub.define(URI, 7, unicast=True)
    publisher = plant.hub.publish(7)
    oven.subscribe(7)
    oven.subscribe("/**")
    plant.net.run(2)
    gateway = plant.start("gateway", b"zz", SHARED)
    gateway.subscribe(URI)
    plant.settle()
    plant.hub.write(publisher, PAYLOAD)
    plant.settle()
    assert received(gateway)


def test_zhe_client_uses_only_the_ids_within_the_rights_of_its_network():
    plant = Plant(keyless("legacy", "192.0.2.0/28", ["/plant/legacy/*"], ["/commands/legacy"]))
    for rid, uri in enumerate(("/plant/legacy/temp", URI, "/commands/legacy", "/commands/kiln"), 1):
        plant.hub.define(uri, rid)
    plant.hub.subscribe("/plant/**")
    zhe = FakeZhe(plant.hub.sim, "192.0.2.7", client=True)
    zhe.declare(publishes=[1, 2], subscribes=[3, 4])
    assert zhe.wanted == {1}
    for rid in (3, 4):
        write(plant, plant.hub, rid, b"%d" % rid)
    zhe.write(1, b"180")
    zhe.exchange()
    assert set(zhe.received) == {(3, b"3")}
    zhe.wanted.add(2)
    zhe.write(2, PAYLOAD)
    assert plant.hub.received == {"/plant/legacy/temp": [b"180"]}
    assert not plant.hub.sim.peers
    assert b"kiln" not in plant.sent_to("192.0.2.7")


def test_wide_history_of_a_device_defines_no_resource_outside_its_right():
    plant, oven = connected([], ["/plant/oven/**"])
    gateway = plant.start("gateway", b"gateway", SHARED)
    for uri in (URI, "/plant/oven/recipe"):
        plant.hub.register.histories.retained.keep(uri, [PAYLOAD], 1)
    oven.subscribe("/**", history=1)
    plant.settle()
    assert oven.received == {"/plant/oven/recipe": [PAYLOAD]}
    assert URI not in {each.uri for each in gateway.sim.listener.declarations}
