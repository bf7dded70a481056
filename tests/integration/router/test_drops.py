"""Undeliverable messages and their drop notifications."""

import pytest

from forebay.client.router import Dropped, Flag
from support.common.eventually import eventually
from support.router.threads import Inbox

pytestmark = pytest.mark.slow


@pytest.fixture
async def sender_inbox():
    return Inbox()


@pytest.fixture
async def alice(attach, sender_inbox):
    return await (await attach("one")).thread("alice", on_event=sender_inbox.on_event)


async def test_message_to_an_unknown_thread_is_dropped_and_the_sender_notified(router, alice, sender_inbox):
    alice.send("nobody", "m")
    [event] = await sender_inbox.wait_for_events(Dropped)
    assert (event.name, event.recipient) == ("skal-drop-no-recipient", "nobody@local")
    assert (event.original_marker.sender, event.original_marker.sequence) == ("alice@local", 1)
    assert event.extra == "router router-0@local knows no thread nobody@local"
    assert router.switch.dropped == {"skal-drop-no-recipient": 1}


async def test_drop_without_the_notify_flag_is_counted_but_not_reported(router, alice, sender_inbox):
    alice.send("nobody", "m", flags=Flag.NONE)
    alice.send("nobody", "m")
    await sender_inbox.wait_for_events(Dropped)
    assert [event.original_marker.sequence for event in sender_inbox.events] == [2]
    assert router.switch.dropped == {"skal-drop-no-recipient": 2}
    await alice._process.flush()


async def test_drop_ok_message_is_reported_only_with_notify_drop(alice, sender_inbox):
    alice.send("nobody", "m", flags=Flag.DROP_OK | Flag.NOTIFY_DROP)
    alice.send("nobody", "m", flags=Flag.DROP_OK)
    alice.send("nobody", "m")
    await sender_inbox.wait_for_events(Dropped, 2)
    assert [event.original_marker.sequence for event in sender_inbox.events] == [1, 3]


async def test_message_to_an_unreachable_domain_is_dropped_and_the_sender_notified(router, alice, sender_inbox):
    alice.send("bob@elsewhere", "m")
    [event] = await sender_inbox.wait_for_events(Dropped)
    assert (event.name, event.recipient) == ("skal-drop-no-network", "bob@elsewhere")
    assert event.extra == "router router-0@local has no route to domain elsewhere"
    assert router.switch.dropped == {"skal-drop-no-network": 1}


async def test_message_with_an_expired_ttl_is_dropped_and_the_sender_notified(router, attach, alice, sender_inbox):
    inbox = Inbox()
    await (await attach("two")).thread("bob", inbox)
    alice.send("bob", "m", ttl=0)
    alice.send("bob", "m", ttl=1)
    [event] = await sender_inbox.wait_for_events(Dropped)
    assert (event.name, event.original_marker.sequence) == ("skal-drop-ttl", 1)
    [message] = await inbox.wait_for_messages(1)
    assert message.sequence == 2
    assert [alarm.name for alarm in router.switch.alarms.raised()] == ["skal-drop-ttl"]


async def test_stopping_thread_drops_queued_and_new_messages_from_another_process(attach, alice, sender_inbox):
    inbox = Inbox(stalled=True)
    bob = await (await attach("two")).thread("bob", inbox)
    alice.send("bob", "handled")
    await eventually(lambda: not len(bob.queue) and bob.gate._sleeping is None)
    alice.send("bob", "left in the queue")
    await alice._process.flush()
    bob.stop()
    alice.send("bob", "too late")
    alice.send("bob", "too late, and may be dropped", flags=Flag.DROP_OK | Flag.NOTIFY_DROP)
    alice.send("bob", "not asked for", flags=Flag.NONE)
    await sender_inbox.wait_for_events(Dropped, 2)
    inbox.open.set()
    await bob.end()
    events = await sender_inbox.wait_for_events(Dropped, 3)
    assert {event.name for event in events} == {"skal-msg-drop-shutdown"}
    assert [event.original_marker.sequence for event in events] == [3, 4, 2]
    assert [message.name for message in inbox.messages] == ["handled"]
    await alice._process.flush()


async def test_message_to_an_ended_thread_is_dropped_as_no_recipient(router, attach, alice, sender_inbox):
    two = await attach("two")
    bob = await two.thread("bob", Inbox())
    await bob.end()
    await eventually(lambda: "bob" not in two.threads)
    await eventually(lambda: "bob" not in router.switch.registry.entries)
    alice.send("bob", "m")
    [event] = await sender_inbox.wait_for_events(Dropped)
    assert event.name == "skal-drop-no-recipient"
