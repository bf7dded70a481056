"""Each parameter that takes a function awaits what that returns, or else fails with a remedy."""

import asyncio
from functools import partial

import pytest

from forebay.client import Store, make_message
from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.conduitservice import Attachment
from forebay.client.router import DroppedError, OutcomeUnknownError
from forebay.common.ending import UNFINISHED
from forebay.pb.conduit.v1 import conduit_pb2
from forebay.pb.store.v1 import store_pb2
from support.common.eventually import eventually
from support.router.server import RouterServer
from unit.client.conduitservice.fake_node import FakeNode


def in_lambda(function):
    return lambda *arguments: function(*arguments)


def in_async_wrapper(function):
    async def wrapper(*arguments):
        return function(*arguments)

    return wrapper


FORMS = pytest.mark.parametrize("wrap", [partial, in_lambda, in_async_wrapper])


def recorder(seen):
    async def record(*arguments):
        await asyncio.sleep(0)
        seen.append(arguments[-1])

    return record


def settings(*peers, **options):
    addresses = tuple("udp/{}:{}".format(*each.address) for each in peers)
    return ConduitNodeSettings("udp/127.0.0.1:0", peers=addresses, scout_interval=0.1, **options)


@pytest.fixture
async def process(tmp_path):
    server = RouterServer(tmp_path, "main")
    await server.start()
    async with server.process("shop") as process:
        yield process
    await server.close()


@pytest.mark.quick("stop-OutcomeUnknownError")
@pytest.mark.parametrize(("on_error", "failure"), [("reject", DroppedError), ("stop", OutcomeUnknownError)])
async def test_router_confirms_only_what_a_wrapped_handler_has_handled(process, caplog, on_error, failure):
    handled, loop = [], asyncio.get_running_loop()
    sender = await process.thread("sender")
    await process.thread("plain", in_lambda(recorder(handled)), on_error=on_error)
    with pytest.raises(failure):
        await sender.send_confirmed("plain", "charge")
    assert "TypeError" in caplog.text
    assert "`async def`" in caplog.text

    await process.thread("async", in_async_wrapper(recorder(handled)), on_error=on_error)
    await sender.send_confirmed("async", "charge")
    assert len(handled) == 1

    started = loop.create_future()
    for name, handler in {"starts": lambda *_: started, "async-starts": in_async_wrapper(lambda *_: started)}.items():
        await process.thread(name, handler, on_error=on_error)
        await sender.send_confirmed(name, "charge")


def generator(*_):
    yield


async def async_generator(*_):
    yield


OTHER_GENERATORS = [lambda *_: generator(), lambda *_: (letter for letter in "ab")]
"""Handlers that return a generator which has not got the message."""


@pytest.mark.quick("stop-OutcomeUnknownError")
@pytest.mark.parametrize(("on_error", "failure"), [("reject", DroppedError), ("stop", OutcomeUnknownError)])
async def test_router_confirms_nothing_for_a_generator(process, caplog, on_error, failure):
    sender = await process.thread("sender")
    for number, handler in enumerate([generator, async_generator, in_async_wrapper(generator), *OTHER_GENERATORS]):
        caplog.clear()
        await process.thread(f"lazy{number}", handler, on_error=on_error)
        with pytest.raises(failure):
            await sender.send_confirmed(f"lazy{number}", "charge")
        assert "TypeError: the handler returned a generator, which is never run: remove `yield`" in caplog.text


@pytest.mark.quick("<lambda>1", "wrapper")
@pytest.mark.parametrize(
    "handler", [in_lambda(generator), in_lambda(async_generator), in_async_wrapper(generator), *OTHER_GENERATORS]
)
async def test_worker_acknowledges_nothing_for_a_generator(shared_store, broker, caplog, handler):
    broker.publish_many([make_message("jobs", b"17")] * 5)
    async with Store.connect(shared_store.address) as store, store.worker("jobs", handler, prefetch=5):
        await eventually(lambda: caplog.text.count("TypeError: the handler returned a generator") >= 5)
    assert broker.purge("jobs") == 5


@pytest.mark.slow
async def test_worker_ignores_a_generator_that_has_started(shared_store, broker):
    def handle(job):
        handled.append(job.body)
        next(rows := generator(job.body))
        return rows

    handled = []
    broker.publish("jobs", b"17")
    async with Store.connect(shared_store.address) as store, store.worker("jobs", handle):
        await eventually(lambda: handled)
    assert (handled, broker.purge("jobs")) == ([b"17"], 0)


@pytest.mark.slow
@FORMS
async def test_router_awaits_on_event(process, wrap):
    events = []
    sender = await process.thread("sender", on_event=wrap(recorder(events)))
    gone = await process.thread("gone")
    gone.stop()
    sender.send("gone", "charge")
    await eventually(lambda: events)


@pytest.mark.slow
@FORMS
async def test_worker_awaits_its_handler(shared_store, broker, wrap):
    handled = []
    async with Store.connect(shared_store.address) as store:
        await store.publish("jobs", b"17")
        async with store.worker("jobs", wrap(recorder(handled))):
            await eventually(lambda: handled)


@FORMS
async def test_batch_awaits_on_blocked(monkeypatch, wrap):
    class FakeCall:
        async def __aiter__(self):
            yield store_pb2.PublishResponse(blocked="the disk is full")
            yield store_pb2.PublishResponse(blocked="", confirms=[store_pb2.Confirm(count=1)])

        def cancel(self):
            pass

    class FakeStub:
        def PublishOnce(self, _request):  # noqa: N802
            return FakeCall()

    reasons = []
    async with Store.connect("127.0.0.1:1") as store:
        monkeypatch.setattr(store, "_call", lambda call, **_: call(FakeStub()))
        await store.publish_batch([make_message("jobs", b"17")], on_blocked=wrap(recorder(reasons)))
    assert reasons == ["the disk is full", ""]


async def test_responder_takes_a_plain_function():
    node = FakeNode()
    async with Attachment(node, "test") as attachment:
        await attachment.answer("/*", lambda query: [(query.uri, b"17")])
        [stream] = node.responders
        stream.send(conduit_pb2.AnswerResponse(queries=[conduit_pb2.PeerQuery(query=1, uri="/a")]))
        [answer] = await eventually(lambda: stream.written[-1].answers)
        assert [each.payload for each in answer.replies] == [b"17"]


@pytest.mark.quick("in_async_wrapper")
@FORMS
async def test_node_awaits_its_callbacks(wrap):
    peers, declarations, losses, deliveries = [], [], [], []
    callbacks = {"on_peer": peers, "on_declaration": declarations, "on_loss": losses}
    options = {name: wrap(recorder(seen)) for name, seen in callbacks.items()}
    async with Node(settings()) as peer, Node(settings(peer, close_timeout=120), **options) as node:
        peer.subscribe("/a", wrap(recorder(deliveries)))
        publisher = node.publisher("/a")
        await publisher.deliver([b"17"])
        await eventually(lambda: peers and declarations and deliveries)
        peer.stop_intake()
        await publisher.write([b"refused"])
    assert sum(each.count for each in losses) == 1


async def test_until_repeats_an_async_condition_that_has_missed_an_event():
    async def has_peer():
        found = bool(node.peers)
        has_looked.set()
        await eventually(lambda: node.peers)
        return found

    has_looked = asyncio.Event()
    async with Node(settings()) as node:
        waiting = asyncio.create_task(node.until(has_peer))
        await has_looked.wait()
        async with Node(settings(node)):
            await waiting
            assert node.peers


async def test_closing_node_logs_the_events_behind_a_stuck_callback(caplog):
    async def on_peer(_event):
        calls.append("peer")
        if len(calls) == 1:
            raise LookupError
        await asyncio.Event().wait()

    calls = []
    async with Node(settings(close_timeout=0.01), on_peer=on_peer) as node:
        for _ in range(2):
            async with Node(settings(node)):
                await node.until(lambda: node.peers)
            await node.until(lambda: not node.peers)
    [line] = [each for each in caplog.messages if UNFINISHED in each]
    assert (len(calls), "messages=3" in line, "LookupError" in caplog.text) == (2, True, True)


class Record:
    """Like a Redis pipeline, or a model of an async ORM: awaiting it returns the object itself."""

    awaits = 0

    def __await__(self):
        self.awaits += 1
        assert self.awaits < 10, "this would block the event loop forever"
        yield from ()
        return self

    async def save(self, *_):
        return self


async def test_worker_leaves_the_value_of_its_handler_alone(shared_store, broker):
    async def save(_job):
        worker.stop()
        return saved

    def queue(_job):
        worker.stop()
        return queued

    saved, queued = Record(), Record()
    async with Store.connect(shared_store.address) as store:
        for handler in (save, queue):
            await store.publish("jobs", b"17")
            worker = store.worker("jobs", handler)
            await worker.run()
    assert (saved.awaits, queued.awaits) == (0, 1)


@pytest.mark.slow
@pytest.mark.parametrize("on_error", ["reject", "stop"])
async def test_router_leaves_the_value_of_an_async_handler_alone(process, on_error):
    record = Record()
    sender = await process.thread("sender")
    await process.thread("saves", record.save, on_error=on_error)
    await sender.send_confirmed("saves", "charge")
    assert record.awaits == 0


async def test_node_goes_on_after_a_callback_has_awaited_a_cancelled_task(caplog):
    async def fail(seen, event):
        await may_fail.wait()
        seen.append(event)
        raise asyncio.CancelledError

    events, deliveries, may_fail = [], [], asyncio.Event()
    async with Node(settings(), on_peer=partial(fail, events)) as node:
        node.subscribe("/a", partial(fail, deliveries))
        async with Node(settings(node)) as peer:
            await peer.publisher("/a").deliver([b"17"])
        await node.until(lambda: not node.peers)
        may_fail.set()
        await eventually(lambda: len(events) >= 2 and deliveries)
        await node.publisher("/a").write([b"18"])
        await eventually(lambda: len(deliveries) == 2)
    assert "an event callback failed" in caplog.text
    assert "subscriber failed" in caplog.text
