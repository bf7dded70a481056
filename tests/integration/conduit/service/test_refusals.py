"""A program learns of a late refusal, also if it does not keep up with the events."""

import pytest

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.events import DeclarationChange, DeclarationEvent, DeclarationKind
from integration.conduit.service.waiting import wait_for_declaration
from support.common.eventually import eventually


@pytest.mark.quick("True")
@pytest.mark.parametrize("is_embedded", [False, True])
async def test_refused_subscriber_is_logged_by_its_client(make_node, attach, outside, caplog, is_embedded):
    press = make_node(resources=[{"uri": "/a", "unicast": True}])
    await press.start()
    await (await attach(press)).publisher("/a")

    async def subscribe_device(peer_id):
        device = await outside(press.locator, peer_id=peer_id)
        await device.discovered()
        device.subscribe("/a")

    await subscribe_device(b"1")
    await wait_for_declaration(press, pb.DECLARATION_KIND_SUBSCRIBER, "/a")
    if is_embedded:
        await subscribe_device(b"2")
    else:
        oven = make_node("oven", peers=[press.locator], peerId=b"2".hex())
        await oven.start()
        await wait_for_declaration(oven, pb.DECLARATION_KIND_RESOURCE, "/a")
        bystander = await attach(oven)
        await (await attach(oven)).subscribe("/a")
        await anext(bystander.events())
    await eventually(lambda: "has another subscriber" in caplog.text)
    assert caplog.text.count("a declaration was refused") == 1


async def test_events_that_the_node_or_the_client_dropped_are_logged(make_node, attach, caplog, monkeypatch):
    monkeypatch.setattr("forebay.conduit.streams.attachments.MAX_EVENTS", 3)
    monkeypatch.setattr("forebay.client.conduitservice.attachment_stream.MAX_EVENTS", 1)
    press = make_node()
    await press.start()
    attachment = await attach(press)
    for rid in range(5):
        press.service.node.declaration_changed(
            DeclarationEvent(DeclarationChange.REFUSED, DeclarationKind.RESOURCE, b"", rid)
        )
    assert (await anext(attachment.events())).declaration.rid == 4
    assert "read too late: events=4" in caplog.text
