import asyncio
from types import SimpleNamespace

import pytest

from forebay.common.errors import NotFoundError, UnavailableError
from forebay.conduit.streams.answer_stream import MAX_OPEN_QUERIES, AnswerStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.protocols.conduit.declarations.queries import IncomingQuery
from forebay.protocols.conduit.errors import SampleTooLargeError
from support.common.fake_clock import settle

MAX_PAYLOAD = 100
FAILED = "failed"


class FakeParticipant:
    """Records the answers sent to peers."""

    def __init__(self):
        self.answered = {}
        self.sent = {}
        self.queryables = {}

    def advance(self):
        self.sent = dict(self.answered)

    def declare_queryable(self, uri, answer):
        self.queryables[len(self.queryables)] = answer
        return len(self.queryables) - 1

    def forget_queryable(self, number):
        del self.queryables[number]

    def answer_later(self, asked, answers, now):
        if any(len(payload) > MAX_PAYLOAD for _, payload in answers):
            raise SampleTooLargeError(1000, MAX_PAYLOAD, "largest_sample")
        for uri, _ in answers:
            uri.encode("ascii")
        self.answered.setdefault(asked.query, []).append(list(answers))

    def fail_query(self, asked, now):
        self.answered.setdefault(asked.query, []).append(FAILED)

    def ask(self, *queries):
        for query in queries:
            assert self.queryables[0](IncomingQuery(SimpleNamespace(peer_id=b"peer"), query, "/a", b"?")) is None


class Requests:
    """A client's request stream."""

    def __init__(self):
        self.queue = asyncio.Queue()

    def answer(self, query, *replies):
        found = [pb.Reply(uri=uri, payload=payload) for uri, payload in replies]
        self.queue.put_nowait(pb.AnswerRequest(answers=[pb.QueryAnswer(query=query, replies=found)]))

    async def __aiter__(self):
        while (request := await self.queue.get()) is not None:
            yield request


@pytest.fixture
def participant():
    return FakeParticipant()


@pytest.fixture
def stream(participant):
    runtime = SimpleNamespace(participant=participant, advance=participant.advance)
    return AnswerStream(runtime).open("/a")


@pytest.fixture
async def running(stream):
    """Yield the response stream, past its first response, and the request stream."""
    requests = Requests()
    responses = stream.run(aiter(requests))
    assert await anext(responses) == pb.AnswerResponse()
    yield responses, requests
    await responses.aclose()


async def test_queries_reach_the_client_and_only_the_first_answer_is_forwarded(participant, running):
    responses, requests = running
    participant.ask(7, 8)
    response = await anext(responses)
    assert [(each.query, each.peer_id, each.uri, each.payload) for each in response.queries] == [
        (1, b"peer", "/a", b"?"),
        (2, b"peer", "/a", b"?"),
    ]
    requests.answer(2, ("/a", b"two"))
    requests.answer(2, ("/a", b"again"))
    requests.answer(99, ("/a", b"unknown"))
    requests.queue.put_nowait(None)
    with pytest.raises(StopAsyncIteration):
        await anext(responses)
    assert participant.answered == {8: [[("/a", b"two")]]}


async def test_oversized_answer_fails_its_query_and_is_reported_before_the_stream_ends(participant, running):
    responses, requests = running
    participant.ask(7)
    await anext(responses)
    requests.answer(1, ("/a", bytes(MAX_PAYLOAD + 1)))
    requests.queue.put_nowait(None)
    response = await anext(responses)
    assert [each.query for each in response.faults] == [1]
    assert participant.answered == {7: [FAILED]}


async def test_oldest_queries_fail_when_too_many_are_open(participant, running):
    participant.ask(*range(MAX_OPEN_QUERIES + 3))
    assert participant.answered == {0: [FAILED], 1: [FAILED], 2: [FAILED]}
    response = await anext(running[0])
    assert [each.query for each in response.queries] == list(range(4, MAX_OPEN_QUERIES + 4))


@pytest.mark.parametrize(("end", "error"), [("forget", NotFoundError), ("end", UnavailableError)])
async def test_answer_stream_raises_when_it_is_undeclared_or_ended(stream, running, end, error):
    getattr(stream, end)()
    with pytest.raises(error):
        await anext(running[0])


async def test_pending_queries_fail_when_the_stream_is_undeclared(stream, participant):
    participant.ask(7, 8)
    stream.forget()
    assert participant.answered == {7: [FAILED], 8: [FAILED]}
    assert participant.queryables == {}


async def test_stopping_node_fails_new_queries_and_is_busy_until_the_earlier_ones_are_answered(
    stream, participant, running
):
    responses, requests = running
    participant.ask(7)
    stream.refuse_queries()
    participant.ask(8)
    assert [each.query for each in (await anext(responses)).queries] == [1]
    await settle()
    assert (participant.sent, stream.busy) == ({8: [FAILED]}, True)
    requests.answer(1, ("/a", b"one"))
    await settle()
    assert (participant.sent[7], stream.busy) == ([[("/a", b"one")]], False)


async def test_query_fails_if_the_client_says_that_its_handler_did(participant, running):
    participant.ask(7)
    running[1].queue.put_nowait(pb.AnswerRequest(answers=[pb.QueryAnswer(query=1, failed=True)]))
    await settle()
    assert participant.sent == {7: [FAILED]}


async def test_answer_with_a_uri_that_cannot_be_encoded_is_reported_at_once(participant, running):
    responses, requests = running
    participant.ask(7)
    await anext(responses)
    requests.answer(1, ("/price/€", b"1"))
    [fault] = (await anext(responses)).faults
    assert "ASCII" in fault.problem
    assert participant.sent == {7: [FAILED]}
