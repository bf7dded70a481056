"""The `redelivered` flag after a restart."""

import pytest

from support.store.amqp_peer import AmqpPeer


@pytest.mark.quick("restarts0-arguments0", "restarts2-arguments1")
@pytest.mark.parametrize("arguments", [{}, {"x-max-priority": 3}, {"x-queue-type": "quorum"}])
@pytest.mark.parametrize("restarts", [["clean"], ["crash"], ["crash", "clean"]])
async def test_only_messages_from_before_a_crash_are_flagged(core, arguments, restarts):
    await core.declare("tasks", arguments)
    await core.publish("tasks", b"old", exchange="", priority=2)
    for restart in restarts:
        await core.restart(clean=restart == "clean")
    await core.publish("tasks", b"new", exchange="", priority=2)
    peer = await AmqpPeer(core).open()
    old, new = await peer.drain("tasks")
    peer.transport.close()
    assert (old.redelivered, new.redelivered) == ("crash" in restarts, False)
    assert "x-delivery-count" not in (old.properties.headers or {})
