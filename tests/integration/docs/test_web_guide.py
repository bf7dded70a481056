"""The guide's web application runs under Uvicorn, with viewers that disconnect and a restart of its services."""

import asyncio
import os
import shutil
import subprocess
import sys
from contextlib import contextmanager, suppress

import aiohttp
import pytest

from forebay.testing import TemporaryServices
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.manual import BLOCK, DOCS
from support.common.ports import free_port

pytestmark = pytest.mark.slow

EXAMPLE = CHECKOUT / "examples" / "web"
KINDS = {"STORE_SECRET": "Store", "ROUTER_SECRET": "Router", "CONDUIT_SECRET": "ConduitNode"}


@pytest.fixture
def directory(tmp_path):
    return shutil.copytree(EXAMPLE, tmp_path / "web")


@contextmanager
def run_python(services, directory, *arguments):
    environment = os.environ | {variable: str(services.secret(kind)) for variable, kind in KINDS.items()}
    with (directory / "log").open("ab") as log:
        process = subprocess.Popen([sys.executable, *arguments], cwd=directory, env=environment, stderr=log)
    with process:
        try:
            yield process
        finally:
            process.kill()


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
    code = "".join(file.read_text() for file in EXAMPLE.glob("*.py"))
    blocks = [text for language, _, text in BLOCK.findall((DOCS / "guides/web.md").read_text()) if language == "python"]
    assert len(blocks) == 6
    assert [block for block in blocks if block not in code] == []


def test_tests_of_the_example_pass(directory, monkeypatch):
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)  # It can name options that only this suite has.
    result = subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=directory, capture_output=True, text=True)
    assert "2 passed" in result.stdout, result.stdout
    assert result.returncode == 0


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


async def test_health_check_fails_if_the_worker_has_no_queue(directory):
    port = free_port()
    async with TemporaryServices() as services, aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session:
        with run_python(services, directory, "-m", "uvicorn", "app:app", f"--port={port}"):
            await Browser(session).until("/healthz", (503, {"alive": False, "connected": True}))
