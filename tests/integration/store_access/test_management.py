"""The management routes, as KEDA and Flower request them."""

import asyncio

import aiohttp
import pytest

from integration.store_access.clients import connect


async def get(server, path, login="guest:guest@", method="GET"):
    async with aiohttp.request(method, f"http://{login}127.0.0.1:{server.listen('management')}/api/{path}") as response:
        return response.status, await response.json()


@pytest.fixture
async def store(server):
    server.listen("management")
    server.queue("other", queueName="a/b c")
    server.user("keda", "keda", permissions=[{"read": "^orders$"}])
    await server.start()
    return server


async def test_queue_has_its_counts_and_rates(store):
    with connect(store) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for _ in range(3):
            channel.basic_publish("", "a/b c", b"x")
        channel.basic_get("a/b c")
        _, queue = await get(store, "queues/%2F/a%2Fb%20c")
    assert (queue["messages"], queue["messages_ready"], queue["messages_unacknowledged"]) == (3, 2, 1)
    assert queue["message_stats"]["publish_details"] == {"rate": 0}


async def test_list_is_filtered_by_permissions_and_by_pattern(store):
    assert [queue["name"] for queue in (await get(store, "queues/%2F"))[1]] == ["a/b c", "orders"]
    assert [queue["name"] for queue in (await get(store, "queues/%2F", "keda:keda@"))[1]] == ["orders"]
    _, page = await get(store, "queues/%2F?page=1&use_regex=true&pagination=false&name=%5Eord&page_size=100")
    assert ([queue["name"] for queue in page["items"]], page["page_count"]) == (["orders"], 1)


async def test_bad_requests_get_their_status(store):
    expected = {
        ("queues/%2F", ""): 401,
        ("queues/%2F", "guest:wrong@"): 401,
        ("queues/%2F/a%2Fb%20c", "keda:keda@"): 404,
        ("queues/missing",): 404,
        ("overview",): 404,
        ("queues/%2F?page=0",): 400,
        ("queues/%2F?page=1&use_regex=true&name=(",): 400,
        ("queues/" + "x" * 9000,): 400,
        ("queues/%2F/orders", "guest:guest@", "DELETE"): 405,
    }
    assert {request: (await get(store, *request))[0] for request in expected} == expected


async def test_raw_requests_are_answered_after_a_half_close_and_never_logged(store):
    login = b"Host: x\r\nAuthorization: Basic Z3Vlc3Q6Z3Vlc3Q="
    requests = {
        b"GET //api/queues/%2F?page=1&page_size= HTTP/1.1\r\n" + login: b" 200 OK",
        b"GET /api/queues/%2F HTTP/1.1\r\nExpect: x\r\n" + login: b" 417 ",
        b"GET /api/queues/%2F HTTP/1.1\r\n" + (b"A: " + b"x" * 7000 + b"\r\n") * 5 + login: b"at most 32768 bytes",
        b"GET /api/queues/%2f/ HTTP/1.1\r\n" + login: b" 200 OK",
        b"GET /api/queues/%2F/%7Bx%7D HTTP/1.1\r\n" + login: b"'{x}' does not exist",
        b"GET /api/queues/%2F HTTP/1.1\r\n" + login + b"\0": b"expected an HTTP request",
    }
    for request, expected in requests.items():
        reader, writer = await asyncio.open_connection("127.0.0.1", store.listen("management"))
        writer.write(request + b"\r\n\r\n")
        writer.write_eof()
        response = await reader.read()
        writer.close()
        assert expected in response
    assert "HANDSHAKE_TIMEOUT" not in store.log_text()
    assert "Z3Vlc3Q" not in store.log_text()


@pytest.mark.slow
async def test_mirror_answers_too(pods):
    for server in pods.pods.values():
        server.listen("management")
    await pods.start()
    await pods.wait_in_sync()
    assert (await get(pods.mirrors()[0], "queues/%2F/orders"))[1]["messages"] == 0
