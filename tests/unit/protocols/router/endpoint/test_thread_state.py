"""Each cell of the table in `thread_state`, for ordinary, `manual_ack` and send-only threads."""

import asyncio

import pytest

from forebay.client.router import Dropped, DroppedError, ThreadEndedError
from forebay.pb.router.v1 import router_pb2 as pb
from forebay.protocols.router.endpoint.thread_state import (
    DRAINING,
    ENDED,
    FINISHING,
    LEAVING,
    MOVING,
    RUNNING,
    STOPPED,
    ThreadState,
)
from support.router.threads import Inbox
from support.router.virtual import scenario, settle

EVERYTHING = {"direct", "job", "broadcast", "local", "local-confirmed", "copy"}
TAKEN = {
    RUNNING: EVERYTHING,
    MOVING: EVERYTHING,
    DRAINING: {"broadcast", "local", "local-confirmed", "copy"},
    LEAVING: {"direct", "broadcast", "local", "local-confirmed", "copy"},
    FINISHING: {"local", "local-confirmed", "copy"},
    STOPPED: set(),
    ENDED: set(),
}
each_state = pytest.mark.parametrize("state", ThreadState, ids=lambda state: state.name)
each_kind = pytest.mark.parametrize("kind", ["ordinary", "manual_ack", "send-only"])


class Subject:
    """A thread that has entered a state. To stay STOPPED, it is kept busy with an event."""

    def __init__(self):
        self.handled, self.events = [], []
        self.release = asyncio.Event()

    async def start(self, process, kind):
        handler = None if kind == "send-only" else self._handle
        self.thread = await process.thread("subject", handler, on_event=self._note, manual_ack=kind == "manual_ack")
        self.thread.join("pool")
        await settle()
        return self.thread

    async def _handle(self, thread, message):
        self.handled.append(message.name)
        thread.ack(message)

    async def _note(self, thread, event):
        if event.recipient == "hold@local":
            await self.release.wait()
        else:
            self.events.append(event.recipient)

    async def enter(self, state):
        if state is STOPPED:
            self.thread.send("hold", "note")
            await settle()
        if state is FINISHING:
            self.thread.finish()
        elif state >= STOPPED:
            self.thread.stop()
        else:
            self.thread.advance(state)
        await settle()
        assert self.thread.state is state

    @property
    def taken(self):
        return [*self.handled, *(message.name for message in self.thread.queue.messages())]


@pytest.mark.quick("ordinary-FINISHING", "manual_ack-MOVING", "send-only-DRAINING", "send-only-ENDED")
@each_state
@each_kind
@scenario()
async def test_thread_takes_the_messages_that_its_state_accepts_and_the_others_are_reported(domain, state, kind):
    inbox, subject = Inbox(), Subject()
    async with domain.connect("far", shutdown_timeout=0) as far, domain.connect("near", shutdown_timeout=0) as near:
        remote = await far.thread("remote", on_event=inbox.on_event)
        repeater = await far.thread("repeater", on_event=inbox.on_event)
        local = await near.thread("local", on_event=inbox.on_event)
        await subject.start(near, kind)
        if kind != "send-only":
            await remote.send_confirmed("pool", "job", balanced=True)  # Its sender then knows the member.
            subject.handled.clear()
        await subject.enter(state)

        markers = {repeater.send("subject", "copy"): "copy"}
        far.outgoing.take(far.clock.monotonic())  # as if a router had lost it
        far.outboxes.rewind(far.clock.monotonic())
        markers[remote.send("subject", "direct")] = "direct"
        markers[local.send("subject", "local")] = "local"
        confirmed = local.send_confirmed("subject", "local-confirmed")
        remote.send("pool", "job", balanced=True)
        remote.multicast("pool", "broadcast")
        await settle()

        expected = set() if kind == "send-only" else TAKEN[state]
        assert sorted(subject.taken) == sorted(expected)
        assert sorted(subject.handled) == sorted(expected)
        reported = {markers.get(event.original_marker) for event in inbox.events} - {None}
        assert reported == {"copy", "direct", "local"} - expected
        if "local-confirmed" not in expected:
            assert isinstance(confirmed.exception(), DroppedError)
        confirmed.cancel()


@pytest.mark.quick("ordinary-ENDED", "manual_ack-FINISHING")
@each_state
@each_kind
@scenario()
async def test_thread_sends_and_gets_replies_until_it_has_ended(domain, state, kind):
    async def answer(thread, request):
        thread.reply(request, "answer")

    subject = Subject()
    await domain.thread("remote", answer)
    async with domain.connect("near", shutdown_timeout=0) as near:
        await near.thread("local", answer)
        thread = await subject.start(near, kind)
        await subject.enter(state)

        for recipient in "remote", "local":
            if state is ENDED:
                with pytest.raises(ThreadEndedError):
                    await thread.request(recipient, "question")
            else:
                assert (await thread.request(recipient, "question")).name == "answer"


@pytest.mark.parametrize("state", list(ThreadState)[:-1], ids=lambda state: state.name)
@each_kind
@scenario()
async def test_events_are_delivered_until_the_thread_stops_and_then_kept_for_the_last_report(domain, state, kind):
    subject = Subject()
    async with domain.connect("near", shutdown_timeout=0) as near:
        thread = await subject.start(near, kind)
        await subject.enter(state)
        thread.send("nobody", "note")
        await settle()

        assert subject.events == ([] if state is STOPPED else ["nobody@local"])

    assert subject.events == ["nobody@local"]


@pytest.mark.parametrize("manual_ack", [False, True])
@scenario()
async def test_stopped_thread_completes_its_message_and_reports_its_queue_when_it_ends(domain, manual_ack):
    async def work(thread, message):
        await asyncio.sleep(1)
        thread.ack(message)

    sender = await domain.thread("sender")
    thread = await domain.thread("subject", work, manual_ack=manual_ack)
    first, second = (sender.send_confirmed("subject", "job") for _ in range(2))
    await settle()

    await thread.end()

    assert thread.state is ENDED
    await first
    with pytest.raises(DroppedError, match="ended before it handled"):
        await second


@scenario()
async def test_send_only_thread_reports_its_queue_when_it_ends(domain):
    inbox = Inbox()
    sender = await domain.thread("sender", on_event=inbox.on_event)
    thread = await domain.thread("subject")
    marker = sender.send("subject", "job")
    await settle()

    await thread.end()
    await settle()

    assert [(type(event), event.original_marker) for event in inbox.events] == [(Dropped, marker)]


@each_state
@scenario()
async def test_state_does_not_go_back_and_the_flags_follow_it(domain, state):
    subject = Subject()
    async with domain.connect("near", shutdown_timeout=0) as near:
        thread = await subject.start(near, "ordinary")
        await subject.enter(state)

        for earlier in range(RUNNING, state):
            thread.advance(ThreadState(earlier))

        assert thread.state is state
        assert thread.draining == (state in (DRAINING, LEAVING))
        assert thread.ending == (state in (FINISHING, STOPPED, ENDED))
        assert thread.accepts_late(pb.Parcel()) == ("direct" in TAKEN[state])


@scenario()
async def test_handler_that_stops_its_thread_gets_no_further_message(domain):
    async def once(thread, message):
        handled.append(message.name)
        thread.stop()

    handled = []
    thread = await domain.thread("subject", once)
    thread.send("subject", "first")
    thread.send("subject", "second")

    await thread.wait()

    assert handled == ["first"]


@scenario()
async def test_on_event_can_stop_its_thread_which_then_cannot_send(domain):
    thread = await domain.thread("subject", on_event=lambda thread, _: thread.stop())
    thread.send("nobody", "note")

    await thread.wait()

    with pytest.raises(ThreadEndedError):
        thread.multicast("news", "note")
    with pytest.raises(ThreadEndedError):
        thread.send("pool", "job", balanced=True)
