"""The guide's web applications run under Uvicorn and Gunicorn, through outages, reloads and viewers that leave."""

import asyncio
import os
import shutil
import signal
import subprocess
import sys
from contextlib import contextmanager, suppress

import aiohttp
import pytest

from forebay.testing import TemporaryServices
from forebay.testing.manifests import resource
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.manual import BLOCK, DOCS
from support.common.ports import free_port
from support.suite.cases import long_except

pytestmark = pytest.mark.slow
EXAMPLE = CHECKOUT / "examples" / "web"
WSGI_EXAMPLE = CHECKOUT / "examples" / "wsgi"
KINDS = {"STORE_SECRET": "Store", "ROUTER_SECRET": "Router", "CONDUIT_SECRET": "ConduitNode"}


@pytest.fixture
def directory(tmp_path):
    return shutil.copytree(EXAMPLE, tmp_path / "web")


@contextmanager
def run_python(services, directory, *arguments, **variables):
    kinds = {} if "STORE_ADDRESS" in variables else KINDS
    secrets = {variable: str(services.secret(kind)) for variable, kind in kinds.items()}
    environment = os.environ | secrets | variables
    with (directory / "log").open("ab") as log:
        command = [sys.executable, *arguments]
        process = subprocess.Popen(command, cwd=directory, env=environment, stderr=log, process_group=0)
    with process:
        try:
            yield process
        finally:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


class Browser:
    def __init__(self, session):
        self.session = session

    async def call(self, path, method="GET"):
        with suppress(aiohttp.ClientConnectionError):
            async with self.session.request(method, path) as response:
                return response.status, await response.json()
        return None

    async def until(self, path, expected, method="GET"):
        async def has_result():
            return await self.call(path, method) == expected

        await eventually(has_result, every=0.05)

    async def watch(self):
        feed = await self.session.get("/shipments")
        assert await feed.content.readuntil(b"\n\n") == b": subscribed\n\n"
        return feed

    async def order(self, item, feeds):
        await self.until(f"/orders/{item}", (202, {"queued": item}), "POST")
        for feed in feeds:
            while item.encode() not in await feed.content.readuntil(b"\n\n"):
                pass


@pytest.mark.quick
def test_guide_shows_the_code_of_the_example():
    code = "".join(file.read_text() for example in (EXAMPLE, WSGI_EXAMPLE) for file in example.glob("*.py"))
    blocks = [text for language, _, text in BLOCK.findall((DOCS / "guides/web.md").read_text()) if language == "python"]
    assert len(blocks) == 8
    assert [block for block in blocks if block not in code] == []


@pytest.mark.parametrize("place", ["clone", pytest.param("copy", marks=pytest.mark.long("a further directory"))])
@pytest.mark.parametrize("name", long_except(["web", "wsgi"], ["web", "worker", "wsgi"], "a further example"))
def test_tests_of_an_example_pass_without_the_tools_of_this_project(name, place, tmp_path, monkeypatch):
    example = CHECKOUT / "examples" / name
    directory = example if place == "clone" else shutil.copytree(example, tmp_path / name)
    for variable in "PYTEST_ADDOPTS", "PYTHONPATH":  # They can name options and modules that only this suite has.
        monkeypatch.delenv(variable, raising=False)
    command = [sys.executable, "-B", "-m", "pytest", "-q", "--disable-plugin-autoload", "-p", "no:cacheprovider"]
    result = subprocess.run(command, cwd=directory, capture_output=True, text=True)
    assert "2 passed" in result.stdout, result.stdout + result.stderr
    assert result.returncode == 0


@pytest.mark.quick
def test_each_example_with_tests_has_its_own_pytest_settings():
    tested = {file.parent for file in (CHECKOUT / "examples").glob("*/test_*.py")}
    assert {file.parent for file in (CHECKOUT / "examples").glob("*/pytest.ini")} == tested != set()


async def test_shop_outlasts_its_viewers_and_a_restart_of_the_services(directory):
    port = free_port()
    uvicorn = "-m", "uvicorn", "app:app", f"--port={port}", "--timeout-graceful-shutdown=5"
    async with (
        TemporaryServices(EXAMPLE / "forebay.yaml") as services,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session,
    ):
        with run_python(services, directory, "prices.py") as prices, run_python(services, directory, *uvicorn) as web:
            browser, conduit = Browser(session), services.conduit()
            await browser.until("/prices/oar", (200, {"cents": 300}))
            staying, *leaving = [await browser.watch() for _ in range(10)]
            await browser.order("anchor", [staying, *leaving])
            for feed in leaving:
                feed.close()
            for _ in range(10):  # These leave at any step of their subscription.
                _, writer = await asyncio.open_connection("127.0.0.1", port)
                writer.write(b"GET /shipments HTTP/1.1\r\nHost: shop\r\n\r\n")
                writer.close()
                await writer.wait_closed()
            await browser.order("rope", [staying])
            await eventually(lambda: conduit.node().subscribers == 1)

            await asyncio.to_thread(services.stop)
            await browser.until("/healthz", (200, {"alive": True, "connected": False}))
            assert (await browser.call("/orders/flag", "POST"))[0] == 504
            await asyncio.to_thread(services.start)
            await browser.until("/healthz", (200, {"alive": True, "connected": True}))
            await browser.until("/prices/oar", (200, {"cents": 300}))
            await browser.order("sail", [staying])
            staying.close()

            for process in (web, prices):
                process.terminate()
                await asyncio.to_thread(process.wait)
            log = (directory / "log").read_text()
            assert prices.returncode == 0
            assert "Application shutdown complete" in log
            assert "Traceback" not in log, log


async def test_shop_ships_and_stops_while_its_conduit_node_is_down(directory):
    port = free_port()
    uvicorn = "-m", "uvicorn", "app:app", f"--port={port}", "--timeout-graceful-shutdown=5"
    async with (
        TemporaryServices(EXAMPLE / "forebay.yaml") as services,
        TemporaryServices(resource("ConduitNode", "shop", {})) as node,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session,
    ):
        with run_python(services, directory, *uvicorn, CONDUIT_SECRET=str(node.secret("ConduitNode"))) as web:
            browser, store = Browser(session), services.store()
            await browser.until("/healthz", (200, {"alive": True, "connected": True}))
            await asyncio.to_thread(node.stop)
            await browser.order("anchor", [])
            await eventually(lambda: not any(queue.messages for queue in store.queues()))
            await browser.order("rope", [])
            web.terminate()
            await eventually(lambda: web.poll() is not None)
        log = (directory / "log").read_text()
        assert "may have missed a shipment of 'anchor'" in log
        assert "Application shutdown complete" in log


@pytest.mark.parametrize(
    "app", ["flask_app:app", pytest.param("django_app:app", marks=pytest.mark.long("a further framework"))]
)
async def test_recipe_serves_from_forked_workers_across_a_reload(app, tmp_path):
    port, directory = free_port(), shutil.copytree(WSGI_EXAMPLE, tmp_path / "wsgi")
    gunicorn = "-m", "gunicorn", "--preload", "--workers=2", "--threads=4", f"--bind=127.0.0.1:{port}", app
    async with (
        TemporaryServices(WSGI_EXAMPLE / "forebay.yaml") as services,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}", headers={"Connection": "close"}) as session,
    ):
        variables = {"STORE_ADDRESS": services.address_of("Store"), "HOME": str(tmp_path)}  # for Gunicorn's socket
        with (
            run_python(services, directory, "worker.py", **variables),
            run_python(services, directory, *gunicorn, **variables) as web,
        ):
            browser, store = Browser(session), services.store()
            await browser.until("/orders/0/oar", (202, {"queued": "oar"}), "PUT")
            for _ in range(2):
                replies = await asyncio.gather(*(browser.call(f"/orders/{n}/oar", "PUT") for n in range(20)))
                assert replies == [(202, {"queued": "oar"})] * 20
                web.send_signal(signal.SIGHUP)  # It replaces the workers.
            await eventually(lambda: store.queue("orders").status.counters.acked == 20)
            assert store.queue("orders").status.counters.duplicates >= 21
            await asyncio.to_thread(services.stop)
            assert (await browser.call("/orders/20/oar", "PUT"))[0] == 503
            web.terminate()
            assert await asyncio.to_thread(web.wait) == 0
    assert "Traceback" not in (directory / "log").read_text()


async def test_health_check_fails_if_the_worker_has_no_queue(directory):
    port = free_port()
    async with TemporaryServices() as services, aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session:
        with run_python(services, directory, "-m", "uvicorn", "app:app", f"--port={port}"):
            await Browser(session).until("/healthz", (503, {"alive": False, "connected": True}))
