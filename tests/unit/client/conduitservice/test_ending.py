"""A successful end waits for outcomes and answers, and any other end logs what is left. The node is a fake."""

import asyncio

import grpc
import pytest

from forebay.client.conduitservice import Attachment
from forebay.client.errors import ClosedError
from forebay.common.ending import UNFINISHED
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from support.common.eventually import eventually
from support.common.fake_clock import settle

pytestmark = pytest.mark.parametrize("handover_seconds", [600], ids=[""])
QUERIES = pb.AnswerResponse(queries=[pb.PeerQuery(query=1, uri="/a"), pb.PeerQuery(query=2, uri="/b")])


@pytest.fixture
async def attachment(node, monkeypatch):
    monkeypatch.setattr("forebay.client.conduitservice.publisher.CLOSE_TIMEOUT", 600)
    attachment = await Attachment(node, "test").__aenter__()
    yield attachment
    await leave_with_error(attachment)


async def leave(attachment):
    await attachment.__aexit__(None, None, None)


async def leave_with_error(attachment):
    await attachment.__aexit__(RuntimeError, RuntimeError(), None)


async def close_during_error(publisher):
    try:
        raise RuntimeError
    except RuntimeError:
        await publisher.close()


async def open_publisher(attachment, merge):
    publisher = await attachment.publisher("/a", merge=merge)
    await settle()
    return publisher


def unfinished(caplog):
    return [line for line in caplog.messages if UNFINISHED in line]


@pytest.mark.parametrize("merge", [False, True])
@pytest.mark.parametrize("what", ["publisher", "attachment"])
async def test_successful_end_waits_for_the_outcomes(node, attachment, caplog, merge, what):
    publisher = await open_publisher(attachment, merge)
    node.results.append(None)
    outcome = await publisher.send([b"a"])
    ending = asyncio.create_task(publisher.close() if what == "publisher" else leave(attachment))
    await settle()
    assert (node.batches, node.undeclared, ending.done()) == ([b"a"], [], False)
    node.report(accepted=1)
    await ending
    assert (outcome.result().accepted, len(node.undeclared), unfinished(caplog)) == (1, 1, [])
    assert node.streams[0].cancelled.is_set()


@pytest.mark.parametrize("merge", [False, True])
@pytest.mark.parametrize("what", ["publisher", "attachment"])
async def test_failed_end_writes_the_samples_and_logs_those_without_an_outcome(node, attachment, caplog, merge, what):
    publisher = await open_publisher(attachment, merge)
    await publisher.publish([b"settled"])
    node.results.append(None)
    outcome = await publisher.send([b"a", b"b"])
    await (close_during_error(publisher) if what == "publisher" else leave_with_error(attachment))
    assert (node.batches, len(node.undeclared)) == ([b"settled", b"ab"], 1)
    with pytest.raises(ClosedError):
        await outcome
    [line] = unfinished(caplog)
    assert "messages=2" in line


@pytest.mark.parametrize("merge", [False, True])
async def test_end_neither_awaits_nor_logs_a_cancelled_call(node, attachment, caplog, merge):
    publisher = await open_publisher(attachment, merge)
    node.results.append(None)
    (await publisher.send([b"a"])).cancel()
    await publisher.close()
    assert unfinished(caplog) == []


async def test_cancelled_close_fails_the_calls_that_it_was_waiting_for(node, attachment):
    publisher = await open_publisher(attachment, merge=False)
    node.results.append(None)
    outcome = await publisher.send([b"a"])
    closing = asyncio.create_task(publisher.close())
    await settle()
    closing.cancel()
    await settle()
    assert isinstance(outcome.exception(), ClosedError)


async def test_successful_end_answers_the_running_queries_and_hands_over_what_they_publish(node, attachment, caplog):
    async def answer(query):
        await may_answer.wait()
        if query.uri == "/b":
            raise LookupError
        await publisher.send([b"asked"])
        return [(query.uri, b"reply")]

    may_answer, publisher = asyncio.Event(), await open_publisher(attachment, merge=False)
    await attachment.answer("/*", answer)
    [stream] = node.responders
    stream.send(QUERIES)
    await settle()
    node.results.append(None)
    ending = asyncio.create_task(leave(attachment))
    await settle()
    may_answer.set()
    await eventually(lambda: stream.is_half_closed or ending.done(), every=0)
    await settle()
    assert not stream.cancelled.is_set(), "the node may not have read the answers yet"
    stream.send(grpc.aio.EOF)
    await settle()
    assert not ending.done()
    node.report(accepted=1)
    await ending
    answers = [(each.query, len(each.replies), each.failed) for request in stream.written for each in request.answers]
    assert (answers, unfinished(caplog)) == ([(1, 1, False), (2, 0, True)], [])


async def test_end_does_not_wait_for_an_idle_responder_and_closes_all_streams(node, attachment):
    await attachment.answer("/*", None)
    subscription = await attachment.subscribe("/a")
    await leave(attachment)
    await settle()
    assert await anext(subscription, None) is None
    assert [each.cancelled.is_set() for each in (*node.responders, *node.subscribers, *node.attaches)] == [True] * 3


async def test_failed_end_logs_the_running_queries(node, attachment, caplog):
    await attachment.answer("/*", lambda _: asyncio.Event().wait())
    node.responders[0].send(QUERIES)
    await settle()
    await leave_with_error(attachment)
    [line] = unfinished(caplog)
    assert "messages=2" in line
