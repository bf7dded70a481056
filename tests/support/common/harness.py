"""The harness for a service under test: its manifests, its process, and its status endpoints.

A subclass per service adds that service's resources and clients. A service runs in one of three ways: as
`forebay serve` (`command=True`), forked from a preloaded process (the default, much faster to start), or on the test's
own event loop (`InProcessHarness`).
"""

import asyncio
import json
import os
import signal
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any, ClassVar
from uuid import uuid4

import aiohttp
import uvloop
from grpc.aio import Channel
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from forebay.client import ConfigClient, LifecycleClient
from forebay.common.security.certificates import load
from forebay.common.security.tls import channel_credentials
from forebay.pb.config.v1 import config_pb2
from forebay.runtime import DrainSettings, GrpcSettings, Host, HostSettings, Service, configure_logs, run
from forebay.runtime.config.document import ConfigDocument, decode, encode
from forebay.runtime.grpc.server import MESSAGE_LIMIT
from forebay.runtime.security.secret import Secret
from support.common.direct import insecure_channel, secure_channel
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Forked, Running

NAMESPACE = "default"
Spec = dict[str, Any]
Factory = Callable[[], Service]


class ServiceHarness:
    """One service. Between `start` and `close` it may be stopped, killed and started again."""

    kind: ClassVar[str]
    child_kind: ClassVar[str] = ""
    message_limit: ClassVar[int] = MESSAGE_LIMIT
    drain_seconds: ClassVar[float] = 5.0
    server_tls: Path | None = None
    """Directory of the server's certificate. The harness then calls it with `operator_tls`, which names `operator`."""
    operator_tls: Path | None = None

    def __init__(self, directory: Path, name: str, redis: str, spec: Spec, *, command: bool = False) -> None:
        """`redis` is the URL of its Spill, or empty for none."""
        self.directory = directory
        self.data = directory / "data"
        self.name = name
        self.spec = spec | ({"spillRef": {"name": "spill"}} if redis else {})
        self.spill: Spec = {"url": redis} if redis else {}
        self.children: dict[str, Spec] = {}
        self.uids: defaultdict[str, str] = defaultdict(lambda: str(uuid4()))
        self.grpc_port, self.health_port = free_port(), free_port()
        self.running: Running | None = None
        """The latest process."""
        self.environment: dict[str, str] = {}
        """Variables that `forebay serve` gets in addition to those that this process has when it starts the command."""
        self._command = command
        self._log = directory / "log"
        self._revisions = count(1)

    def factory(self) -> Factory:
        """Return a picklable function that creates the service."""
        raise NotImplementedError

    def ports(self) -> dict[str, int]:
        """Return the port of each listener."""
        return {"grpc": self.grpc_port, "health": self.health_port}

    def secret_data(self) -> dict[str, dict[str, str]]:
        """Return the keys and values of each Secret."""
        return {}

    # Configuration

    def manifests(self) -> list[Spec]:
        given = self.spec.get("listeners", {})
        listeners = given | {name: {"port": port} | given.get(name, {}) for name, port in self.ports().items()}
        return [
            *([self._manifest("Spill", "spill", self.spill)] if self.spill else []),
            self._manifest(self.kind, self.name, self.spec | {"listeners": listeners}),
            *(self._manifest(self.child_kind, name, spec) for name, spec in self.children.items()),
        ]

    def _manifest(self, kind: str, name: str, spec: Spec) -> Spec:
        metadata = {"name": name, "namespace": NAMESPACE, "uid": self.uids[f"{kind}/{name}"]}
        return {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": dict(spec)}

    def _document(self, above: int = 0) -> ConfigDocument:
        secrets = {
            f"{NAMESPACE}/{name}": {key: Secret(value) for key, value in data.items()}
            for name, data in self.secret_data().items()
        }
        return ConfigDocument(max(next(self._revisions), above + 1), tuple(self.manifests()), secrets)

    async def apply(self) -> dict[str, config_pb2.ResourceResult]:
        """Send the current configuration, and return the results by `Kind/name`."""
        async with ConfigClient.connect(self.address, tls=self.operator_tls) as client:
            response = await client.apply(self._document((await client.status()).revision))
        return {f"{result.kind}/{result.name}": result for result in response.results}

    async def applied(self) -> None:
        """Send the current configuration, and assert that all of it was applied."""
        results = await self.apply()
        assert all(result.applied for result in results.values()), results

    async def purge_detached(self) -> None:
        """Delete the data of all removed queues or peers."""
        async with LifecycleClient.connect(self.address) as client:
            for data in await client.detached():
                await client.purge(data.id)

    # Process

    async def start(self, within: float = 60.0) -> None:
        """Start the process with the current configuration, and wait until it is ready."""
        if self._command:
            file = self.directory / "manifests.yaml"
            secrets = [
                {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data}
                for name, data in self.secret_data().items()
            ]
            file.write_text("\n---\n".join(map(json.dumps, [*self.manifests(), *secrets])))
            command = [FOREBAY, "serve", self.kind.lower(), "-f", file, "--data", self.data]
            # The harness calls the service over TCP without a login, as it does a fork.
            environment = {**os.environ, "FOREBAY_REQUIRE_LOGIN": "0", **self.environment}
            self.running = Running(command, self._log, environment)
        else:
            document = self._document()
            main = partial(_serve, self.factory(), self._settings(), document.revision, encode(document))
            self.running = await asyncio.to_thread(Forked, main, self._log)
        await eventually(self._is_ready, within=within)

    def _settings(self) -> HostSettings:
        grpc = GrpcSettings(
            self.address, self.server_tls, receive_limit=self.message_limit, send_limit=self.message_limit
        )
        drain = DrainSettings(calls=self.drain_seconds)
        return HostSettings(grpc=grpc, http=f"127.0.0.1:{self.health_port}", drain=drain, operator="operator")

    async def _is_ready(self) -> bool:
        if not self.is_running:
            raise RuntimeError(f"the {self.kind} exited with {self.running.status}: {self.running.tail()}")
        with suppress(aiohttp.ClientError):
            return (await self.page("readyz"))[0] == 200
        return False

    @property
    def is_running(self) -> bool:
        return self.running is not None and self.running.running

    @property
    def pid(self) -> int:
        return self.running.process.pid

    def freeze(self) -> None:
        self.running.freeze()

    def thaw(self) -> None:
        self.running.thaw()

    def kill_now(self) -> None:
        """Send SIGKILL without waiting."""
        self.running.send(signal.SIGKILL)

    def terminate(self) -> None:
        """Send SIGTERM without waiting."""
        self.running.send(signal.SIGTERM)

    async def ended(self) -> int:
        """Wait for the process to exit, and return its status."""
        process = self.running
        await eventually(lambda: not process.running, every=0.005)
        return process.status

    async def kill(self) -> None:
        self.kill_now()
        await self.ended()

    async def stop(self) -> None:
        """Stop the process by SIGTERM, and assert that it exits cleanly."""
        self.terminate()
        assert await self.ended() == 0, self.running.tail()

    async def close(self) -> None:
        if self.is_running:
            self.thaw()
            await self.stop()

    # Status

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.grpc_port}"

    def open_channel(self, tls: Path | None = None) -> Channel:
        """Return a gRPC channel with a client certificate, by default the operator's if the service has TLS."""
        tls = tls or self.operator_tls
        return secure_channel(self.address, channel_credentials(load(tls))) if tls else insecure_channel(self.address)

    async def status(self) -> config_pb2.GetStatusResponse:
        async with ConfigClient.connect(self.address, tls=self.operator_tls) as client:
            return await client.status()

    async def degradations(self) -> list[config_pb2.Degradation]:
        return list((await self.status()).degradations)

    def page_url(self, name: str) -> str:
        return f"http://127.0.0.1:{self.health_port}/{name}"

    async def page(self, name: str) -> tuple[int, str]:
        """Return the status and text of a page on the health port."""
        async with aiohttp.ClientSession() as http, http.get(self.page_url(name)) as response:
            return response.status, await response.text()

    async def scrape(self) -> list[Sample]:
        _, text = await self.page("metrics")
        return [sample for family in text_string_to_metric_families(text) for sample in family.samples]

    async def metrics(self) -> dict[tuple[str, ...], float]:
        """Return the values by metric name and label values."""
        return {(sample.name, *sample.labels.values()): sample.value for sample in await self.scrape()}

    async def metric(self, name: str) -> float:
        """Return the value of a metric without labels."""
        return (await self.metrics())[name,]

    def log_text(self) -> str:
        return self._log.read_text() if self._log.exists() else ""

    def logged(self, event: str) -> list[dict[str, Any]]:
        """Return the log entries of an event."""
        # The last line may be half written.
        entries = (json.loads(line) for line in self.log_text().splitlines() if line.endswith("}"))
        return [entry for entry in entries if entry["event"] == event]


class InProcessHarness(ServiceHarness):
    """Runs the service on the test's event loop, where the test can inspect `service` and `host`."""

    drain_seconds = 1.0
    host: Host | None = None

    async def start(self) -> None:
        self.service = self.factory()()
        self.host = Host(self.service, self._settings(), self._document())
        await self.host.start()

    async def stop(self) -> None:
        host, self.host = self.host, None
        await host.stop()

    async def close(self) -> None:
        if self.host:
            await self.stop()


def _serve(factory: Factory, settings: HostSettings, revision: int, document: bytes) -> None:
    async def main() -> None:
        await run(factory(), settings, decode(revision, document))

    configure_logs("info", "json")
    uvloop.run(main())
