"""Runs a Store in a child process, with a temporary data directory and free ports."""

import asyncio
import json
import os
import shutil
import socket
import subprocess
import sys
import time
from collections.abc import Iterable, Mapping
from contextlib import ExitStack, closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Self

from forebay.runtime.errors import ForebayError
from forebay.util.cancellation import clean_up, open_in_thread

HOST = "127.0.0.1"
START_SECONDS = 120.0
POLL_SECONDS = 0.02
LISTENERS = ("grpc", "health", "amqp", "mqtt", "management")
GUEST = "guest"
"""The name and the password of the user."""
DEFAULT_SPEC = {"fsync": {"mode": "none"}, "storage": {"freeLimit": "64MiB"}}


class StoreStartError(ForebayError):
    """A temporary Store did not start. The message has its output, which names any invalid field."""


class TemporaryStore:
    """A real Store for one test. Use it with `with` or `async with`, which deletes its data on exit.

    Example:
        ```python
        with TemporaryStore({"jobs": {"deliveryLimit": 3}}) as server, SyncStore(server.address) as store:
            store.publish("jobs", b"one boat hook")
        ```
    """

    def __init__(
        self, queues: Mapping[str, Mapping[str, Any]] | Iterable[str] = (), spec: Mapping[str, Any] | None = None
    ) -> None:
        """Describe the Store.

        Args:
            queues: Queue names, or the `spec` of each StoreQueue by name, without `storeRef`. Clients can
                also declare their own.
            spec: Fields of the Store's `spec`, except `listeners`. By default, it does not sync to disk.
        """
        names = [queues] if isinstance(queues, str) else queues
        self._queues = dict(queues) if isinstance(queues, Mapping) else {name: {} for name in names}
        self._spec: dict[str, Any] = DEFAULT_SPEC | dict(spec or {})
        self._directory: TemporaryDirectory[str] | None = None
        self._process: subprocess.Popen[bytes] | None = None
        self._ports: dict[str, int] = {}
        self._reservations = ExitStack()

    def __enter__(self) -> Self:
        self._directory = TemporaryDirectory(prefix="forebay-")
        try:
            self._ports = {name: self._reserve_port() for name in LISTENERS}
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()
        self._reservations.close()
        if self._directory is not None:
            self._directory.cleanup()
            self._directory = None

    async def __aenter__(self) -> Self:
        return await open_in_thread(self.__enter__, self.__exit__)

    async def __aexit__(self, *_: object) -> None:
        await clean_up(asyncio.get_running_loop().run_in_executor(None, self.__exit__))

    @property
    def address(self) -> str:
        """The Store's `host:port`, for the clients. It stays the same across `stop` and `start`."""
        return f"{HOST}:{self._port('grpc')}"

    @property
    def amqp_url(self) -> str:
        """The URL for AMQP clients, with the login guest, which may do everything in all virtual hosts."""
        return f"amqp://{GUEST}:{GUEST}@{HOST}:{self._port('amqp')}"

    @property
    def mqtt_url(self) -> str:
        """The URL for MQTT clients, which need no login."""
        return f"mqtt://{HOST}:{self.mqtt_port}"

    @property
    def mqtt_port(self) -> int:
        """The MQTT port on 127.0.0.1, for clients that take no URL."""
        return self._port("mqtt")

    @property
    def management_url(self) -> str:
        """The URL of the management API, with the login, and without `/api`."""
        return f"http://{GUEST}:{GUEST}@{HOST}:{self._port('management')}"

    @property
    def log(self) -> str:
        """The output of the Store since its last start."""
        return self._path("log").read_text(errors="replace")

    def stop(self) -> None:
        """Kill the Store, to test an outage. Its confirmed messages remain."""
        if self._process is not None:
            with self._process as process:
                process.kill()
            self._process = None

    def start(self) -> None:
        """Start the Store again after `stop`, and wait until it is ready.

        Raises:
            StoreStartError: The Store exited, or was not ready within two minutes.
        """
        if self._process is not None:
            return
        manifest = self._path("store.yaml")
        manifest.write_text("\n---\n".join(map(json.dumps, self._resources())))
        command = [*_forebay_command(), "up", "--no-console", "-f", str(manifest), "--data", str(self._path("data"))]
        # The application's own settings, such as FOREBAY_REDIS or a tracing endpoint, are not meant for this Store.
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("FOREBAY_", "OTEL_"))}
        with self._path("log").open("wb") as log:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, env=environment)
        deadline = time.monotonic() + START_SECONDS
        while not self._is_ready():
            if self._process.poll() is not None or time.monotonic() > deadline:
                self.stop()
                raise StoreStartError(f"the temporary Store did not start:\n{self.log}")
            time.sleep(POLL_SECONDS)

    def _reserve_port(self) -> int:
        """Return a free port. While it is bound here, the Store can listen on it, but nobody else is assigned it."""
        reservation = self._reservations.enter_context(socket.socket())
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reservation.bind((HOST, 0))
        return int(reservation.getsockname()[1])

    def _port(self, listener: str) -> int:
        self._path()
        return self._ports[listener]

    def _path(self, name: str = "") -> Path:
        if self._directory is None:
            raise StoreStartError("the temporary Store is not open: use it within `with`")
        return Path(self._directory.name, name)

    def _resources(self) -> list[dict[str, Any]]:
        listeners = {name: {"port": port} for name, port in self._ports.items()}
        mqtt = {"anonymousUser": GUEST, **self._spec.get("mqtt", {})}
        return [
            _resource("Store", "test", self._spec | {"listeners": listeners, "mqtt": mqtt}),
            *_guest(self._spec.get("virtualHosts", ())),
            *(
                _resource("StoreQueue", name, {**spec, "storeRef": {"name": "test"}})
                for name, spec in self._queues.items()
            ),
        ]

    def _is_ready(self) -> bool:
        # Not over gRPC, after which the test's process could no longer fork.
        with (
            suppress(OSError, HTTPException),
            closing(HTTPConnection(HOST, self._port("health"), timeout=5)) as connection,
        ):
            connection.request("GET", "/readyz")
            return connection.getresponse().status == HTTPStatus.OK
        return False


def _resource(kind: str, name: str, spec: Mapping[str, Any]) -> dict[str, Any]:
    return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def _guest(virtual_hosts: Iterable[object]) -> list[dict[str, Any]]:
    """Return the user and its Secret. Invalid virtual hosts are left for the Store to report."""
    hosts = dict.fromkeys(["/", *(each.get("name", "/") for each in virtual_hosts if isinstance(each, Mapping))])
    spec = {
        "storeRef": {"name": "test"},
        "passwordFrom": {"secretRef": {"name": GUEST, "key": "password"}},
        "tags": ["administrator"],
        "permissions": [{"virtualHost": host, "configure": ".*", "write": ".*", "read": ".*"} for host in hosts],
    }
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": GUEST}, "stringData": {"password": GUEST}}
    return [_resource("StoreUser", GUEST, spec), secret]


def _forebay_command() -> list[str]:
    if find_spec("forebay.cli") is not None:
        return [sys.executable, "-P", "-m", "forebay.testing.supervised"]
    if path := shutil.which("forebay"):
        return [path]
    raise StoreStartError(
        "forebay-client has no server: install Forebay in an environment of its own, e.g. with pipx or uv tool, "
        "so that the forebay command is on PATH"
    )
