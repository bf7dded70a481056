"""The cases in which a replay or a deletion by selector must not remove a message. The Store is a fake."""

import asyncio
from contextlib import asynccontextmanager, nullcontext, suppress
from math import inf
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay.cli.errors import IncompleteError
from forebay.cli.options import Output
from forebay.cli.store import selected
from forebay.cli.store.replay import Replay
from forebay.client import Delivery, FailedPreconditionError, NotStoredError, Selector, UnavailableError
from forebay.client.store.selection import SelectionCalls
from forebay.client.store.target import PublishTarget
from forebay.console.forms import Form
from forebay.console.kinds import selected_messages
from forebay.console.kinds.head_replay import HeadReplay
from forebay.console.source import ConsoleError
from forebay.pb.store.v1 import store_pb2 as pb

ALL = Selector(reason="rejected")


def letter(body, taken_ms=1):
    return pb.Message(address="jobs", body=body, taken_ms=taken_ms, deaths=[{"queue": "jobs"}])


class FakeStore(SelectionCalls):
    """A client, with its stub, publisher and consumer, of a queue of three dead letters. A selector matches all."""

    lost = False

    def __init__(self):
        self.messages = dict(enumerate(map(letter, [b"a", b"b", b"c"])))
        self.declaration = pb.QueueDeclaration()
        self.held = set()
        """The positions that another consumer holds."""
        self.refused = set()
        self.copies = []
        self._unread = []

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

    def consume(self, _queue, **_options):
        self._unread = self._deliveries()
        return self

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        pass

    async def read(self):
        unread, self._unread = self._unread, []
        if not unread:
            raise TimeoutError
        return [Delivery(delivery, self) for delivery in unread]

    def ack(self, number):
        del self.messages[number]

    def requeue(self, *_):
        pass

    unread = requeue

    async def flush(self):
        return True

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
    _open = _read = None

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


async def by_selector(store, limit):
    await store.replay("failed", ALL, limit=limit)


async def by_command(store, limit):
    await Replay(store, "failed", PublishTarget()).run(limit)


async def by_console(store, limit):
    await HeadReplay(pb.QueueStatus(), PublishTarget(), limit).run(store, "failed", inf, 1)


every_replay = pytest.mark.parametrize("replay", [by_selector, by_command, by_console])


@every_replay
async def test_letter_whose_copy_is_refused_stays(store, replay):
    store.refused = {b"b"}
    with pytest.raises(NotStoredError):
        await replay(store, 3)
    assert store.copies == [b"a", b"c"]
    assert store.bodies == [b"b"]


@every_replay
async def test_letter_stays_until_its_copy_is_confirmed(store, replay):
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


@every_replay
async def test_letters_beyond_the_limit_stay(store, replay):
    await replay(store, 2)
    assert store.bodies == [b"c"]


@every_replay
async def test_message_that_is_not_a_dead_letter_stays(store, replay):
    store.messages[2].ClearField("deaths")
    with suppress(IncompleteError):
        await replay(store, 3)
    assert store.bodies == [b"c"]


async def test_replay_by_selector_does_not_erase_an_auto_delete_queue(store):
    store.declaration.auto_delete = True
    await by_selector(store, 1)
    assert store.bodies == [b"b", b"c"]


async def test_replay_by_selector_copies_no_letter_that_a_consumer_holds(store):
    store.declaration.auto_delete = True  # so it has no exclusive access
    store.held = {1}
    with pytest.raises(UnavailableError, match="1 selected message is in use"):
        await by_selector(store, 3)
    assert store.copies == []
    assert store.bodies == [b"a", b"b", b"c"]


async def test_replay_by_selector_keeps_a_new_message_at_the_position_of_its_letter(store):
    async def publish(_message):
        store.messages[0] = letter(b"new", taken_ms=2)

    store.publish = publish
    await by_selector(store, 1)
    assert store.bodies == [b"new", b"b", b"c"]


async def test_console_copies_a_new_letter_at_the_position_of_a_replayed_one(store):
    replay = HeadReplay(pb.QueueStatus(), PublishTarget(), 9)
    await replay.run(store, "failed", inf, 1)
    store.messages[0] = letter(b"new", taken_ms=2)
    await replay.run(store, "failed", inf, 1)
    assert store.copies == [b"a", b"b", b"c", b"new"]


async def test_count_deletes_nothing(store):
    assert await store.count_messages("failed", ALL) == 3
    assert store.bodies == [b"a", b"b", b"c"]


async def test_command_deletes_nothing_without_a_confirmation(store, monkeypatch):
    monkeypatch.setattr(selected, "connect", lambda *_: store)
    with pytest.raises(IncompleteError, match="nothing was deleted"):
        await selected.purge_selected("failed", ALL, False, "store", None, Output.JSON)
    assert store.bodies == [b"a", b"b", b"c"]


@pytest.mark.parametrize(
    ("expected", "seconds", "problem"),
    [("", 60, "3 messages match"), ("2", 60, "3 messages match"), ("3", -1, "the search takes over")],
    ids=["no number", "wrong number", "unfinished count"],
)
async def test_console_deletes_nothing_without_the_exact_number(store, monkeypatch, expected, seconds, problem):
    monkeypatch.setattr(selected_messages, "REPLAY_SECONDS", seconds)
    call = Mock(item=Mock(label="failed"), form=Form({"reason": "rejected", "expected": expected}))
    call.session.client.return_value = store
    with pytest.raises(ConsoleError, match=problem):
        await selected_messages.delete(call)
    assert store.bodies == [b"a", b"b", b"c"]
