"""HTTP connection reuse, idle limits and idle timeouts."""

import asyncio
import ssl

import pytest

from forebay.announcer.errors import HttpError
from forebay.announcer.upstream import http_pool
from forebay.announcer.upstream.http_pool import HttpPool, Origin
from forebay.announcer.upstream.http_request import get_request, parse_url
from support.announcer.trackers import Reply, bencode
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


@pytest.fixture
async def pool():
    pool = HttpPool(ssl.create_default_context())
    yield pool
    await pool.close()


def send_request(pool, tracker, path="/announce"):
    return pool.request(Origin(False, "127.0.0.1", tracker.port), get_request(parse_url(tracker.url(path))))


def connections(tracker):
    return [request.connection for request in tracker.requests]


async def test_pool_opens_one_connection_per_concurrent_request(pool, tracker):
    await asyncio.gather(*(send_request(pool, tracker) for _ in range(5)))
    assert sorted(connections(tracker)) == [1, 2, 3, 4, 5]
    await asyncio.gather(*(send_request(pool, tracker) for _ in range(5)))
    assert tracker.open == 5


async def test_pool_closes_connections_beyond_the_idle_limit(pool, tracker, monkeypatch):
    monkeypatch.setattr(http_pool, "MAX_IDLE", 2)
    await asyncio.gather(*(send_request(pool, tracker) for _ in range(5)))
    await eventually(lambda: tracker.open == 2)


async def test_pool_closes_a_connection_after_the_idle_timeout(pool, tracker, monkeypatch):
    monkeypatch.setattr(http_pool, "IDLE_TIMEOUT", 0.05)
    await send_request(pool, tracker)
    await eventually(lambda: tracker.open == 0)
    await send_request(pool, tracker)
    assert connections(tracker) == [1, 2]


async def test_request_is_not_retried_after_a_truncated_response(pool):
    requests = []

    async def serve(reader, writer):
        requests.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n" + (b"hello" if len(requests) == 1 else b"he"))
        if len(requests) == 1:
            requests.append(await reader.readuntil(b"\r\n\r\n"))
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhe")
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        origin = Origin(False, "127.0.0.1", server.sockets[0].getsockname()[1])
        assert (await pool.request(origin, b"GET / HTTP/1.1\r\n\r\n")).body == b"hello"
        with pytest.raises(HttpError, match="closed during"):
            await pool.request(origin, b"GET / HTTP/1.1\r\n\r\n")
    assert len(requests) == 2


async def test_connection_with_unsolicited_data_is_not_reused(pool):
    accepted = []

    async def serve(reader, writer):
        accepted.append(writer)
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello" * 2)
        await reader.read()
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        origin = Origin(False, "127.0.0.1", server.sockets[0].getsockname()[1])
        for _ in range(2):
            assert (await pool.request(origin, b"GET / HTTP/1.1\r\n\r\n")).body == b"hello"
        await pool.close()
    assert len(accepted) == 2


async def test_connection_of_a_canceled_request_is_not_reused(pool, tracker):
    """Otherwise the next request could read the response to the canceled one."""
    tracker.replies["/other"] = Reply(bencode({"other": 1}))
    await send_request(pool, tracker)
    canceled = asyncio.create_task(send_request(pool, tracker, "/silent"))
    await eventually(lambda: len(tracker.requests) == 2)
    canceled.cancel()
    with pytest.raises(asyncio.CancelledError):
        await canceled
    assert (await send_request(pool, tracker, "/other")).body == bencode({"other": 1})
    assert connections(tracker)[2] != connections(tracker)[1]
