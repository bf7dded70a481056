"""The console's listener and its security checks, with a fake source."""

import io
import socket
import subprocess
import sys
from dataclasses import replace

import aiohttp
import pytest
from yarl import URL

from forebay.client.config import ConfigClient
from forebay.client.store.client import Store
from forebay.common.errors import UnavailableError
from forebay.common.network.address import Address
from forebay.console.kinds import KINDS
from forebay.console.model import Item
from forebay.console.server import MAX_FORM_BYTES, ConsoleServer
from forebay.console.source import ConsoleError, Endpoint
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.monitoring.status_page import Health
from support.common import console_server
from support.common.console import console_session
from support.common.ports import free_port

pytestmark = pytest.mark.slow
DELETE = "/r/StoreQueue/default/orders/delete"

source, url = console_server.source, console_server.url


@pytest.fixture
async def console(url):
    async with console_session(url) as visitor:
        yield visitor


async def status(console, method, path, **options):
    async with console.session.request(method, path, **options) as response:
        assert "script-src 'self';" in response.headers["Content-Security-Policy"]
        return response.status


@pytest.mark.quick("/?token=\\xe9", "/static/console.js")
@pytest.mark.parametrize("path", ["/", "/?token=", "/?token=wrong", "/?token=é", "/static/console.js", DELETE])
async def test_nothing_is_served_without_the_token(url, path):
    async with aiohttp.ClientSession(url.origin()) as session, session.get(path) as response:
        assert response.status == 401


@pytest.mark.quick
async def test_the_token_is_exchanged_for_a_cookie_that_scripts_cannot_read(url):
    async with aiohttp.ClientSession() as session, session.get(url, allow_redirects=False) as response:
        [cookie] = response.cookies.values()
        assert (response.headers["Location"], cookie["httponly"], cookie["samesite"]) == ("/", True, "Lax")
        assert cookie.value != url.query["token"]


@pytest.mark.parametrize("host", ["other.example", "localhost.other.example", "127.0.0.1:x", "a@127.0.0.1", "["])
@pytest.mark.quick
async def test_request_with_a_foreign_host_header_is_refused(console, host):
    assert await status(console, "GET", "/", headers={"Host": host}) == 421


@pytest.mark.quick
async def test_a_form_needs_the_csrf_token_and_the_right_origin(console):
    assert await status(console, "POST", DELETE, data={"confirm": "orders"}) == 403
    assert await status(console, "POST", DELETE, json={"confirm": "orders"}) == 415
    assert (await console.submit(DELETE, csrf="wrong"))[0] == 403
    code, text = await console.submit(DELETE, confirm="orders")
    assert (code, "Store gone does not exist" in text) == (400, True)
    console.session.headers["Origin"] = "http://127.0.0.1:1"
    assert await console.submit(DELETE, confirm="orders") == (403, "The request comes from another site.")


async def test_get_request_does_not_run_a_console_action(console):
    assert "does not exist" not in await console.text(f"{DELETE}?confirm=orders")


async def test_oversized_form_is_rejected_with_413(console):
    headers = {"Content-Type": "application/x-www-form-urlencoded"}
    assert await status(console, "POST", DELETE, data=io.BytesIO(b"x" * (MAX_FORM_BYTES + 1)), headers=headers) == 413


@pytest.mark.parametrize("path", ["/static/..%2Fguard.py", "/r/Nothing", "/r/Store/a/b", f"{DELETE}/more", "/%0A"])
async def test_unknown_and_path_traversal_urls_return_404(console, path):
    assert await status(console, "GET", URL(path, encoded=True)) == 404


async def test_failed_resource_listing_is_shown_with_the_last_known_resources(console, source):
    await console.sees("/", "<i>fake</i>", "orders")
    source.error = ConsoleError("<b>the cluster is unreachable</b>", "Check the context.")
    await console.sees("/", "<b>the cluster is unreachable</b>", "Check the context.", "orders")


async def test_service_that_never_responds_is_shown_as_unreachable(url, source, monkeypatch):
    monkeypatch.setattr("forebay.console.watcher.POLL_TIMEOUT", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        source.store = Endpoint(f"127.0.0.1:{silent.getsockname()[1]}")
        async with console_session(url) as visitor:
            await visitor.sees("/", "Unreachable Store silent no response within 0.1 s", "Restart it.", "orders")


async def test_an_action_whose_connection_breaks_has_an_unknown_outcome(url, source, monkeypatch):
    async def observe(session):
        return [Item(session.service, Health.OK, "running", data=pb.GetStoreResponse())]

    async def fail(*_, **__):
        raise UnavailableError("Socket closed")

    async def no_status(_):
        return None

    monkeypatch.setitem(KINDS, "Store", replace(KINDS["Store"], observe=observe))
    monkeypatch.setattr(ConfigClient, "status", no_status)
    monkeypatch.setattr(Store, "publish", fail)
    source.store = Endpoint(f"127.0.0.1:{free_port()}")
    async with console_session(url) as visitor:
        await visitor.sees("/r/Store/default/silent", "running")
        _, text = await visitor.submit("/r/Store/default/silent/publish", address="orders")
    assert "Socket closed The action may or may not have taken effect" in text


async def test_console_picks_another_port_if_its_port_is_busy_or_reserved(source):
    with socket.create_server(("127.0.0.1", 0)) as busy:
        reserved = free_port()
        for port in (busy.getsockname()[1], reserved):
            async with ConsoleServer(Address("127.0.0.1", port), lambda: source) as server:
                url = await server.start(reserved=[reserved])
                assert URL(url).port != port
                async with console_session(url) as visitor:
                    await visitor.sees("/", "Overview")


def test_console_server_module_imports_neither_jinja_nor_the_clients():
    program = "import sys, forebay.console.server; sys.exit(bool({'jinja2', 'forebay.client'} & {*sys.modules}))"
    subprocess.run([sys.executable, "-c", program], check=True)
