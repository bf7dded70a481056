"""Runs the services of any manifests in a child process, with a temporary data directory and free ports."""

import asyncio
import os
import shutil
import socket
import subprocess
import sys
import time
from contextlib import ExitStack, closing, suppress
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from types import TracebackType
from typing import TYPE_CHECKING, ClassVar, Self

from forebay.common.cancellation import clean_up, open_in_thread
from forebay.common.errors import ArgumentError, ForebayError
from forebay.common.private_sockets import linked_address
from forebay.testing.errors import StartError
from forebay.testing.manifest_io import format_manifests, read_manifests
from forebay.testing.manifests import (
    Manifest,
    Resource,
    assign_ports,
    default_resources,
    name_of,
    port_of,
    provide_spills,
    services_in,
)

if TYPE_CHECKING:
    from forebay.client.sync import SyncAnnouncerClient, SyncConduitClient, SyncOutfeedClient, SyncProcess, SyncStore

HOST = "127.0.0.1"
START_SECONDS = 120.0
STOP_SECONDS = 30.0
"""Seconds to wait after SIGTERM for the temporary services' embedded Redis to save its data and exit."""
POLL_SECONDS = 0.02


class TemporaryServices:
    """Real services for one test. Use it with `with` or `async with`, which deletes their data on exit.

    Each listener gets a free port on 127.0.0.1, and each Spill an embedded Valkey. The methods that return a client
    take the service's name, which is needed only if there are several of its kind. Those clients are closed on exit.

    Example:
        ```python
        with TemporaryServices("deploy/forebay.yaml") as services:
            services.store().publish("jobs", b"one boat hook")
        ```
    """

    _start_error: ClassVar[type[ForebayError]] = StartError
    _subject: ClassVar[str] = "the temporary services"

    def __init__(self, *manifests: Manifest) -> None:
        """Choose the services to run. They start when the `with` block is entered.

        Args:
            *manifests: Files and directories, which are read as by `forebay validate`, or resources as mappings. By
                default, there is one service of each kind except Shovel.
        """
        self._manifest_sources = manifests
        self._running_resources: list[Resource] = []
        self._directory: TemporaryDirectory[str] | None = None
        self._process: subprocess.Popen[bytes] | None = None
        self._reservations = ExitStack()
        self._clients = ExitStack()

    def __enter__(self) -> Self:
        self._directory = TemporaryDirectory(prefix="forebay-")
        try:
            self._running_resources = self._resources()
            provide_spills(self._running_resources)
            assign_ports(self._running_resources, self._reserve_port)
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None = None,
        error: BaseException | None = None,
        trace: TracebackType | None = None,
    ) -> None:
        try:
            self._clients.__exit__(kind, error, trace)
        finally:
            self.stop()
            self._reservations.close()
            if self._directory is not None:
                self._directory.cleanup()
                self._directory = None

    async def __aenter__(self) -> Self:
        return await open_in_thread(self.__enter__, self.__exit__)

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await clean_up(asyncio.get_running_loop().run_in_executor(None, self.__exit__, kind, error, trace))

    @property
    def log(self) -> str:
        """The output of the services since their last start."""
        return self._path("log").read_text(errors="replace")

    def address_of(self, kind: str, name: str | None = None, *, listener: str | None = None) -> str:
        """Return the address of a service. A `host:port` stays the same across `stop` and `start`.

        Args:
            kind: `Store`, `Outfeed`, `Announcer`, `Router`, `ConduitNode` or `Shovel`.
            name: The service's name.
            listener: A key of its `spec.listeners`, for the `host:port` of that listener. By default, the result is the
                gRPC address that needs no login. If a Store requires one, that is its private `unix:` socket.

        Raises:
            ArgumentError: The manifests have no such service or listener, or several such services.
        """
        address = f"{HOST}:{self._port_of(self._service(kind, name), listener or 'grpc')}"
        return address if listener else linked_address(address, self._path("data"))

    def secret(self, kind: str, name: str | None = None) -> Path:
        """Return a directory that imitates the mounted Kubernetes Secret with a service's connection details.

        Pass it to a client's `from_secret`. The arguments are as in `address_of`.
        """
        address = self.address_of(kind, name)
        directory = self._path("secrets") / f"{name_of(self._service(kind, name))}-{kind.lower()}"
        if not directory.exists():
            directory.mkdir(parents=True)
            (directory / "FOREBAY_ADDRESS").write_text(address)
            (directory / "FOREBAY_URI").write_text(f"grpc://{self.address_of(kind, name, listener='grpc')}")
        return directory

    # The clients are imported late, because importing them registers hooks for the end of the program.
    # The quotes let `inspect.signature` work without them.

    def store(self, name: str | None = None) -> "SyncStore":  # noqa: UP037
        """Return a new blocking client of a Store."""
        from forebay.client.sync import SyncStore

        return self._clients.enter_context(SyncStore(self.address_of("Store", name)))

    def outfeed(self, name: str | None = None) -> "SyncOutfeedClient":  # noqa: UP037
        """Return a new blocking client of an Outfeed."""
        from forebay.client.sync import SyncOutfeedClient

        return self._clients.enter_context(SyncOutfeedClient(self.address_of("Outfeed", name)))

    def announcer(self, name: str | None = None) -> "SyncAnnouncerClient":  # noqa: UP037
        """Return a new blocking client of an Announcer."""
        from forebay.client.sync import SyncAnnouncerClient

        return self._clients.enter_context(SyncAnnouncerClient(self.address_of("Announcer", name)))

    def router(self, name: str | None = None) -> "SyncProcess":  # noqa: UP037
        """Return a new `SyncProcess`, the blocking client of a Router."""
        from forebay.client.sync import SyncProcess

        return self._clients.enter_context(SyncProcess(self.address_of("Router", name), "test"))

    def conduit(self, name: str | None = None) -> "SyncConduitClient":  # noqa: UP037
        """Return a new blocking client of a ConduitNode."""
        from forebay.client.sync import SyncConduitClient

        return self._clients.enter_context(SyncConduitClient(self.address_of("ConduitNode", name)))

    def stop(self) -> None:
        """Kill the services, to test an outage.

        Messages that they have confirmed are kept. If the manifests include a Spill, the services get SIGTERM first, so
        that its embedded Redis stops too.
        """
        if self._process is not None:
            with self._process as process:
                if any(item["kind"] == "Spill" for item in self._running_resources):
                    _stop_with_redis(process)
                process.kill()
            self._process = None

    def start(self) -> None:
        """Start the services again after `stop`, and wait until all but the Shovels are ready.

        An existing client takes up to three seconds to reconnect. Until then, its calls that are not retried fail.

        Raises:
            StartError: They exited, or were not ready within two minutes.
            StoreStartError: The same, in a `TemporaryStore`.
        """
        if self._process is not None:
            return
        manifest = self._path("manifests.yaml")
        manifest.write_text(format_manifests(self._running_resources))
        command = [*self._command(), "up", "--no-console", "-f", str(manifest), "--data", str(self._path("data"))]
        # The application's own settings, such as FOREBAY_REDIS or a tracing endpoint, are not meant for these services.
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("FOREBAY_", "OTEL_"))}
        with self._path("log").open("wb") as log:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log, env=environment)
        deadline = time.monotonic() + START_SECONDS
        while not self._is_ready():
            if self._process.poll() is not None or time.monotonic() > deadline:
                self.stop()
                raise self._start_error(f"{self._subject} did not start:\n{self.log}")
            time.sleep(POLL_SECONDS)

    def _resources(self) -> list[Resource]:
        resources = read_manifests(self._manifest_sources) if self._manifest_sources else default_resources()
        if not services_in(resources):
            raise StartError("the manifests have no service: add a Store, Outfeed, Announcer, Router or ConduitNode")
        return resources

    def _reserve_port(self) -> int:
        """Reserve a free port, and return its number.

        The port stays bound with `SO_REUSEADDR`, so a service can listen on it, but the OS does not assign it to anyone
        else.
        """
        while True:
            reservation = self._reservations.enter_context(socket.socket())
            reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reservation.bind((HOST, 0))
            # A UDP port cannot be held in that way, so it is only checked.
            with socket.socket(type=socket.SOCK_DGRAM) as datagrams, suppress(OSError):
                datagrams.bind(reservation.getsockname())
                return int(reservation.getsockname()[1])

    def _service(self, kind: str, name: str | None) -> Resource:
        self._path()
        services = services_in(self._running_resources)
        found = [service for service in services if service["kind"] == kind and name in (None, name_of(service))]
        if len(found) != 1:
            choices = ", ".join(f"{service['kind']} {name_of(service)}" for service in services)
            wanted = f"{kind} {name}" if name else kind
            raise ArgumentError("service", f"{wanted} matches {len(found)} services: name one of {choices}")
        return found[0]

    def _port_of(self, service: Resource, listener: str) -> int:
        if (port := port_of(service, listener)) is None:
            raise ArgumentError("listener", f"is {listener!r}: add it to `spec.listeners` of {name_of(service)}")
        return port

    def _path(self, name: str = "") -> Path:
        if self._directory is None:
            raise self._start_error(f"{type(self).__name__} is not open: use it within `with`")
        return Path(self._directory.name, name)

    def _is_ready(self) -> bool:
        # A Shovel is not awaited, because one of its ends may be outside the test.
        services = [item for item in services_in(self._running_resources) if item["kind"] != "Shovel"]
        return all(_answers(port_of(service, "health")) for service in services)

    def _command(self) -> list[str]:
        if find_spec("forebay.cli") is not None:
            return [sys.executable, "-P", "-m", "forebay.testing.supervised"]
        if path := shutil.which("forebay"):
            return [path]
        raise self._start_error(
            "forebay-client has no server: install Forebay in an environment of its own, e.g. with pipx or uv tool, "
            "so that the forebay command is on PATH"
        )


def _answers(health_port: int | None) -> bool:
    if health_port is None:
        return False
    # Not over gRPC, after which the test's process could no longer fork.
    with suppress(OSError, HTTPException), closing(HTTPConnection(HOST, health_port, timeout=5)) as connection:
        connection.request("GET", "/readyz")
        return connection.getresponse().status == HTTPStatus.OK
    return False


def _stop_with_redis(process: subprocess.Popen[bytes]) -> None:
    """Send SIGTERM to the process that runs the services, and wait for it to exit.

    SIGKILL would leave its embedded Valkey (Redis) server running.
    """
    process.terminate()
    with suppress(subprocess.TimeoutExpired):
        process.wait(STOP_SECONDS)
