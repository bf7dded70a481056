"""The cases in which a replay or a deletion by selector must not remove a message. The Store is a fake."""

import asyncio
import sys
from contextlib import asynccontextmanager, nullcontext
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.store import purge
from forebay.client import FailedPreconditionError, NotStoredError, Selector, UnavailableError
from forebay.client.store.publisher import Publisher
from forebay.client.store.selection import SelectionCalls
from forebay.console.forms import Form
from forebay.console.kinds import selected_messages
from forebay.console.source import ConsoleError
from forebay.pb.store.v1 import store_pb2 as pb

ALL = Selector(reason="rejected")


def letter(body, taken_ms=1):
    return pb.Message(address="jobs", body=body, taken_ms=taken_ms, deaths=[{"queue": "jobs"}])


class FakeStore(SelectionCalls):
    """A client, with its stub and publisher, of a queue of three dead letters. A selector matches all."""

    def __init__(self):
        self.messages = dict(enumerate(map(letter, [b"a", b"b", b"c"])))
        self.declaration = pb.QueueDeclaration()
        self.held = set()
        """The positions that another consumer holds."""
        self.refused = set()
        self.unsendable = set()
        self.sending = {}
        self.copies = []

    @property
    def bodies(self):
        return [message.body for message in self.messages.values()]

    async def queue(self, _name):
        count = len(self.messages)
        status = pb.QueueStatus(name="failed", messages=count, ready=count, declaration=self.declaration)
        return SimpleNamespace(status=status)

    def publisher(self, settings):
        return nullcontext(self)

    async def publish(self, message):
        if message.body in self.refused:
            raise NotStoredError(1, pb.Confirm(reason="the queue is full"))
        self.copies.append(message.body)

    _publish_each, _checked, _failure_of = Publisher._publish_each, Publisher._checked, Publisher._failure_of
    _doubtful_end = 0

    def _submit(self, single):
        async def confirm():
            try:
                await self.publish(pb.Message.FromString(single.content))
                single.waiter.set_result(pb.Confirm(outcome=pb.OUTCOME_CONFIRMED))
            except NotStoredError as error:
                single.waiter.set_result(error.confirm)
            except UnavailableError as error:
                single.waiter.set_exception(error)

        if pb.Message.FromString(single.content).body in self.unsendable:
            raise UnavailableError("the publisher has failed")
        self.sending[single] = asyncio.create_task(confirm())

    def _time_out(self, single, *_):
        self.sending[single].cancel()
        return TimeoutError()

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        pass

    async def Find(self, _request, **_options):  # noqa: N802
        return pb.FindResponse(deliveries=self._deliveries())

    async def DeleteMessages(self, request, **_options):  # noqa: N802
        matches = {
            position
            for position, message in self.messages.items()
            if position in (request.selector.positions or self.messages)
            and message.taken_ms in (request.taken_ms or [message.taken_ms])
        }
        for position in () if request.dry_run else matches - self.held:
            del self.messages[position]
        return pb.DeleteMessagesResponse(deleted=len(matches - self.held), held=len(matches & self.held))

    def _deliveries(self):
        return [pb.Delivery(number=key, position=key, message=message) for key, message in self.messages.items()]

    async def _call(self, call, **_options):
        return await call(self)

    _inspect = _call
    _open = _read = queues = None

    @asynccontextmanager
    async def _exclusive_access(self, _queue):
        if self.held:
            raise FailedPreconditionError("the queue has a consumer")
        yield
        if self.declaration.auto_delete:
            self.messages.clear()


@pytest.fixture
def store():
    return FakeStore()


async def replay(store, limit):
    await store.replay("failed", limit=limit)


async def test_letter_whose_copy_is_refused_stays(store):
    store.refused = {b"b"}
    with pytest.raises(NotStoredError):
        await replay(store, 3)
    assert store.copies == [b"a", b"c"]
    assert store.bodies == [b"b"]


async def test_letter_whose_copy_cannot_be_sent_stays(store):
    store.unsendable = {b"c"}
    with pytest.raises(UnavailableError):
        await replay(store, 3)
    assert store.bodies == [b"c"]


async def test_letter_whose_copy_has_an_unknown_outcome_stays(store):
    async def publish(message):
        if message.body == b"b":
            raise UnavailableError("the connection was lost")

    store.publish = publish
    with pytest.raises(UnavailableError):
        await replay(store, 3)
    assert store.bodies == [b"b"]


async def test_letter_stays_until_its_copy_is_confirmed(store):
    is_published, is_confirmed = asyncio.Event(), asyncio.Event()

    async def publish(_message):
        is_published.set()
        await is_confirmed.wait()

    store.publish = publish
    replaying = asyncio.create_task(replay(store, 3))
    await is_published.wait()
    unconfirmed = store.bodies
    is_confirmed.set()
    await replaying
    assert unconfirmed == [b"a", b"b", b"c"]
    assert store.bodies == []


async def test_letters_beyond_the_limit_stay(store):
    await replay(store, 2)
    assert store.bodies == [b"c"]


async def test_message_that_is_not_a_dead_letter_stays(store):
    store.messages[2].ClearField("deaths")
    await replay(store, 3)
    assert store.bodies == [b"c"]


async def test_replay_does_not_erase_an_auto_delete_queue(store):
    store.declaration.auto_delete = True
    await replay(store, 1)
    assert store.bodies == [b"b", b"c"]


async def test_replay_copies_no_letter_that_a_consumer_holds(store):
    store.declaration.auto_delete = True  # so it has no exclusive access
    store.held = {1}
    with pytest.raises(UnavailableError, match="1 selected message is in use"):
        await replay(store, 3)
    assert store.copies == []
    assert store.bodies == [b"a", b"b", b"c"]


async def test_replay_keeps_a_new_message_at_the_position_of_its_letter(store):
    async def publish(_message):
        store.messages[0] = letter(b"new", taken_ms=2)

    store.publish = publish
    await replay(store, 1)
    assert store.bodies == [b"new", b"b", b"c"]


async def test_cancelled_replay_deletes_exactly_the_confirmed_letters(store, monkeypatch):
    async def publish(message):
        if message.body == b"c":
            asyncio.get_running_loop().call_soon(replaying.cancel)
            await asyncio.Event().wait()

    monkeypatch.setattr("forebay.client.store.selection.INTERRUPT_SECONDS", 0)
    store.publish = publish
    replaying = asyncio.create_task(replay(store, 3))
    await asyncio.wait([replaying])
    assert replaying.cancelled()
    assert store.bodies == [b"c"]


async def test_cancelled_replay_waits_for_the_copies_in_flight(store):
    async def publish(message):
        if message.body == b"c":
            replaying.cancel()
            for _ in range(10):
                await asyncio.sleep(0)

    store.publish = publish
    replaying = asyncio.create_task(replay(store, 3))
    await asyncio.wait([replaying])
    assert replaying.cancelled()
    assert store.bodies == []


async def test_no_letter_overtakes_the_first_of_its_route(store):
    store.refused = {b"a"}
    with pytest.raises(NotStoredError):
        await replay(store, 3)
    assert store.copies == []


async def test_count_deletes_nothing(store):
    assert await store.count_messages("failed", ALL) == 3
    assert store.bodies == [b"a", b"b", b"c"]


@pytest.mark.parametrize("select", [ALL, None], ids=["selected", "all"])
@pytest.mark.parametrize("answer", [None, "", "n\n"], ids=["no terminal", "end of input", "no"])
def test_command_deletes_nothing_without_a_confirmation(store, monkeypatch, select, answer):
    monkeypatch.setattr(purge, "connect", lambda *_: store)
    monkeypatch.setattr(sys, "stdin", Mock(isatty=lambda: answer is not None, readline=lambda: answer))
    with pytest.raises(IncompleteError, match="nothing was deleted"):
        purge.Purge("failed", select, "store", None, Output.JSON).run(is_confirmed=False)
    assert store.bodies == [b"a", b"b", b"c"]


def test_command_deletes_after_a_confirmation(store, monkeypatch, capsys):
    monkeypatch.setattr(purge, "connect", lambda *_: store)
    monkeypatch.setattr(sys, "stdin", Mock(readline=lambda: "Yes\n"))
    purge.Purge("failed", ALL, "store", None, Output.TABLE).run(is_confirmed=False)
    assert "Permanently delete 3 messages from failed?" in capsys.readouterr().err
    assert store.bodies == []


@pytest.mark.parametrize(
    ("expected", "seconds", "problem"),
    [("", 60, "is required"), ("2", 60, "grown from 2 to 3"), ("3", -1, "the search takes over")],
    ids=["no number", "wrong number", "unfinished count"],
)
async def test_console_deletes_nothing_beyond_the_shown_count(store, monkeypatch, expected, seconds, problem):
    monkeypatch.setattr(selected_messages, "REPLAY_SECONDS", seconds)
    call = Mock(item=Mock(label="failed"), form=Form({"reason": "rejected", "expected": expected}))
    call.session.client.return_value = store
    with pytest.raises(ConsoleError, match=problem):
        await selected_messages.delete(call)
    assert store.bodies == [b"a", b"b", b"c"]
