"""The management routes, as KEDA and Flower request them."""

import asyncio
import json
import platform
import re
import time
from contextlib import closing
from http.client import HTTPConnection
from itertools import islice

import aiohttp
import pytest

from integration.store_access.clients import assert_ended, connect, secure
from support.common.eventually import eventually

pytestmark = pytest.mark.slow


async def get(server, path, login="guest:guest@", method="GET"):
    async with aiohttp.request(method, f"http://{login}127.0.0.1:{server.listen('management')}/api/{path}") as response:
        return response.status, await response.json(content_type=None)


@pytest.fixture
async def store(server):
    server.listen("management")
    server.queue("other", queueName="a/b c")
    server.user("keda", "keda", permissions=[{"read": "^orders$"}])
    await server.start()
    return server


@pytest.mark.quick
async def test_loopback_only_user_needs_a_local_host_and_origin(store):
    async def status(user, **headers):
        url = f"http://{user}:{user}@127.0.0.1:{store.listen('management')}/api/queues/%2F/orders"
        async with aiohttp.request("GET", url, headers=headers) as response:
            return response.status

    store.users["guest"]["loopbackOnly"] = True
    await store.applied()
    assert await status("guest", Host="localhost:1", Origin="http://[::1]:3000") == 200
    assert await status("guest", Host="proxy.example") == 401
    async with store.client() as client:
        problems = [event.message async for event in client.client_events()]
    assert "Host 'proxy.example' is not local: use a StoreUser without" in " ".join(problems)
    assert await status("guest", Origin="https://pages.example") == 401
    assert await status("keda", Host="proxy.example", Origin="https://pages.example") == 200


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


async def test_deliveries_are_counted_by_their_kind(store):
    with connect(store) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for _ in range(6):
            channel.basic_publish("", "orders", b"x")
        channel.basic_get("orders", auto_ack=True)
        channel.basic_get("orders")
        channel.basic_ack(channel.basic_get("orders")[0].delivery_tag)
        list(islice(channel.consume("orders"), 3))
        assert channel.basic_get("orders")[0] is None
        stats = (await get(store, "queues/%2F/orders"))[1]["message_stats"]
    assert [stats[key] for key in ("deliver_get", "deliver", "get", "ack")] == [6, 3, 2, 1]


async def test_consumer_names_its_channel_and_whether_it_acknowledges(store):
    with connect(store) as connection:
        connection.channel(5).basic_consume("orders", print, auto_ack=True)
        _, [consumer] = await get(store, "consumers")
        _, [channel] = await get(store, "channels")
    assert (consumer["ack_required"], consumer["channel_details"]["name"]) == (False, channel["name"])
    assert (channel["number"], channel["consumer_count"], channel["user"]) == (5, 1, "guest")


async def test_root_points_to_the_console_without_a_login(store):
    async with aiohttp.request("GET", f"http://127.0.0.1:{store.listen('management')}/") as response:
        assert (response.status, response.content_type) == (200, "text/html")
        assert "kubectl forebay console" in await response.text()


async def test_listener_checks_report_ports_protocols_and_certificates(server, authority):
    secure(server, authority)
    server.listen("amqps")
    port = server.listen("management")
    await server.start()
    expected = {
        f"port-listener/{port}": 200,
        "port-listener/1": 503,
        "port-listener/x": 400,
        "protocol-listener/amqps,http": 200,
        "protocol-listener/http,mqtt": 503,
        "certificate-expiration/0/days": 200,
        "certificate-expiration/99/years": 503,
        "certificate-expiration/1/hours": 400,
        "node-is-quorum-critical": 200,
    }
    assert {path: (await get(server, f"health/checks/{path}"))[0] for path in expected} == expected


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
        ("shovels",): 404,
        ("users/keda",): 404,
        ("permissions/%2F/guest",): 200,
        ("queues/%2F?page=0",): 400,
        ("queues/%2F?page=1&use_regex=true&name=(",): 400,
        ("queues/" + "x" * 9000,): 400,
        ("queues/%2F/orders", "guest:guest@", "POST"): 405,
        ("queues/%2F/orders", "guest:guest@", "DELETE"): 400,
        ("queues/%2F/missing", "guest:guest@", "DELETE"): 404,
        ("queues/%2F/new", "keda:keda@", "PUT"): 401,
        ("queues/%2F/amq.default", "guest:guest@", "PUT"): 400,
        ("queues/%2F/a%2Fb%20c/contents", "keda:keda@", "DELETE"): 401,
        ("bindings/%2F/e/amq.direct/q/orders", "guest:guest@", "POST"): 400,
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


async def test_policies_are_reported_apart_from_the_arguments_and_survive_an_export(store):
    store.queue("orders", ttl="1s")
    store.policy("cap", "^ord", applyTo="ClassicQueues", maxLength=9)
    store.policy("hard", ".", exclude="^tmp", operator=True, maxLength=5)
    store.users["guest"]["tags"] = ["monitoring"]
    await store.applied()
    assert await get(store, "policies", "keda:keda@") == (200, [])
    _, queue = await get(store, "queues/%2F/orders")
    assert (queue["policy"], queue["operator_policy"]) == ("cap", "hard")
    assert (queue["arguments"], queue["effective_policy_definition"]) == ({"x-message-ttl": 1000}, {"max-length": 5})
    _, policy = await get(store, "policies/%2F/cap")
    assert (policy["apply-to"], policy["definition"]) == (
        "classic_queues",
        {"max-length": 9, "overflow": "reject-publish"},
    )
    _, export = await get(store, "definitions")
    assert export["policies"] == [policy]
    pattern = export["parameters"][0]["value"]["pattern"]
    assert [bool(re.search(pattern, name)) for name in ("a.tmp", "tmp.a")] == [True, False]


async def test_no_route_shows_another_virtual_host_or_a_password(store):
    store.spec["virtualHosts"] = [{"name": "hidden", "limits": {"maxQueues": 5}}]
    store.policy("cap", ".", virtualHost="hidden", maxLength=1)
    store.queue("private", virtualHost="hidden")
    store.user("hidden", "hidden", tags=["monitoring"], permissions=[{"virtualHost": "hidden", "read": ".*"}])
    store.users["guest"]["tags"] = ["administrator"]
    await store.applied()
    routes = "overview queues exchanges bindings connections consumers vhosts"
    routes += " vhost-limits policies users permissions definitions"
    with connect(store, "hidden", "hidden", "hidden") as connection:
        connection.channel().basic_consume("private", print)
        for route in routes.split():
            status, answer = await get(store, route)
            assert (status, "hidden" in str(answer), "password" in str(answer)) == (200, False, False), route
            assert route == "overview" or "hidden" in str(await get(store, route, "hidden:hidden@"))
        assert (await get(store, "connections/username/hidden", method="DELETE"))[0] == 404


async def test_only_an_administrator_closes_the_connection_of_another_user_even_at_the_limit(store):
    store.spec["virtualHosts"] = [{"name": "/", "limits": {"maxConnections": 1}}]
    connection = connect(store)
    for tags, expected in ([], 404), (["monitoring"], 401), (["administrator"], 204):
        store.users["keda"]["tags"] = tags
        await store.applied()
        assert (await get(store, "connections/username/guest", "keda:keda@", "DELETE"))[0] == expected
    assert_ended(connection, "administrator")


async def test_health_check_fails_during_an_alarm(store):
    async def fails():
        return (await get(store, "health/checks/alarms"))[0] == 503

    assert not await fails()
    store.spec["storage"] = {"size": "2TiB", "freeLimit": "1TiB"}
    store.users["guest"]["permissions"] = []
    await store.applied()
    await eventually(fails)
    assert (await get(store, "nodes"))[1][0]["disk_free_alarm"]


async def test_mirror_answers_too(pods):
    for server in pods.pods.values():
        server.listen("management")
    await pods.start()
    await pods.wait_in_sync()
    assert (await get(pods.mirrors()[0], "queues/%2F/orders"))[1]["messages"] == 0


async def test_overview_names_the_version_and_context_of_the_api(store):
    _, overview = await get(store, "overview")
    (context,) = overview["contexts"]
    assert (overview["management_version"], context["port"]) == ("3.13.0", str(store.listen("management")))
    assert await get(store, f"healthchecks/node/{context['node']}") == (200, {"status": "ok"})


async def test_connection_has_the_platform_of_its_client(store):
    with connect(store):
        _, connections = await get(store, "connections")
    (properties,) = (each["client_properties"] for each in connections if each["protocol"] == "AMQP 0-9-1")
    assert properties["platform"] == f"Python {platform.python_version()}"


async def test_client_that_reads_only_after_sending_a_huge_body_gets_a_status(store):
    def send(method, path, pause):
        with closing(HTTPConnection("127.0.0.1", store.listen("management"), timeout=30)) as connection:
            body = bytes(20_000_000)
            connection.putrequest(method, f"/api/{path}")
            connection.putheader("Authorization", "Basic Z3Vlc3Q6Z3Vlc3Q=")
            connection.putheader("Content-Length", str(len(body)))
            connection.endheaders()
            time.sleep(pause)  # A route that needs no body answers meanwhile.
            connection.send(body)
            response = connection.getresponse()
            return response.status, json.load(response)["reason"]

    too_large = 400, "expected an HTTP request of at most 32768 bytes"
    assert await asyncio.to_thread(send, "PUT", "queues/%2F/new", 0) == too_large
    assert await asyncio.to_thread(send, "PUT", "queues/%2F/new", 0.1) == too_large
    assert (await asyncio.to_thread(send, "POST", "definitions", 0.1))[0] in (400, 405)
    assert (await get(store, "queues/%2F/new"))[0] == 404
    assert "Traceback" not in store.log_text()
