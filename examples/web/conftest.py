"""Runs the shop under Uvicorn for each test, with services of its own."""

import socket
import threading
import time
from collections.abc import Iterator

import pytest
import uvicorn
from app import app

from forebay.testing import TemporaryServices

pytest_plugins = ["forebay.testing.plugin"]


@pytest.fixture
def shop(forebay_services: TemporaryServices, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """Return the shop's `host:port`."""
    for variable, kind in {"STORE_SECRET": "Store", "ROUTER_SECRET": "Router", "CONDUIT_SECRET": "ConduitNode"}.items():
        monkeypatch.setenv(variable, str(forebay_services.secret(kind)))
    server = uvicorn.Server(uvicorn.Config(app, timeout_graceful_shutdown=5))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=server.run, args=([listener],))
        thread.start()
        while not server.started:
            if not thread.is_alive():
                pytest.fail("the shop did not start")
            time.sleep(0.01)
        yield "{}:{}".format(*listener.getsockname())
        server.should_exit = True
        thread.join()
