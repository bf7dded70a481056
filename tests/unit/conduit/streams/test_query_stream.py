"""A query says which peers' replies it lacks. The core is a fake."""

from types import SimpleNamespace

import pytest

from forebay.common.errors import ResourceExhaustedError, UnavailableError
from forebay.conduit.streams import query_stream
from forebay.conduit.streams.query_stream import QueryStream
from forebay.pb.conduit.v1 import conduit_pb2 as pb

MAX_BYTES = 10


@pytest.fixture(autouse=True)
def _small_buffer(monkeypatch):
    monkeypatch.setattr(query_stream, "MAX_BYTES", MAX_BYTES)


def answered_by(**sizes):
    """Return a stream whose peers reply at once with these sizes, except for the peer `silent`."""

    def query(_uri, _payload, _now, on_reply, deadline):
        for peer, size in sizes.items():
            on_reply(SimpleNamespace(final=False, peer_id=peer.encode(), uri="/a", payload=bytes(size - len("/a"))))
        on_reply(SimpleNamespace(final=True, uri="", payload=b"", unanswered=[b"silent"]))

    return QueryStream(SimpleNamespace(participant=SimpleNamespace(query=query), advance=lambda: None))


async def run(stream):
    return [response async for response in stream.run(pb.QueryRequest(uri="/a"))]


async def test_peer_whose_reply_does_not_fit_in_the_buffer_is_unanswered():
    *responses, end = await run(answered_by(press=4, oven=MAX_BYTES, mixer=MAX_BYTES - 4))
    assert [reply.peer_id for response in responses for reply in response.replies] == [b"press", b"mixer"]
    assert (end.end, list(end.unanswered)) == (True, [b"silent", b"oven"])


async def test_reply_that_could_never_fit_fails_the_query():
    with pytest.raises(ResourceExhaustedError, match="smaller replies"):
        await run(answered_by(press=MAX_BYTES + 1))


async def test_query_that_begins_during_a_stop_asks_no_peer():
    stream = QueryStream(runtime=None)
    stream.end()
    with pytest.raises(UnavailableError):
        await run(stream)
