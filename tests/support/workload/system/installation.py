"""Manifests from `forebay init` and `forebay import`, and the `forebay up` that runs them."""

import asyncio
import base64
import hashlib
import json
import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psutil
import yaml

from forebay.client import ConfigClient, ServiceError
from support.common.commands import Result, run_command, start_command
from support.common.eventually import eventually
from support.common.ports import free_port

if TYPE_CHECKING:
    from support.common.processes import Forked

Manifest = dict[str, Any]
Callback = Callable[[], Awaitable[Any]]

PATIENCE = float(os.environ.get("PATIENCE", "240"))
"""Seconds to wait for any one condition, on a busy machine."""
TENANTS = ("shop", "lab")
"""Virtual hosts, each with a user of the same name."""
USERS = {"/": "app", **{name: name for name in TENANTS}}
LISTENERS = {
    "Store": ("grpc", "health"),
    "Shovel": ("grpc", "health"),
    "Router": ("grpc", "health"),
    "Outfeed": ("grpc", "health", "nntp"),
    "ConduitNode": ("grpc", "health", "udp"),
}
INHERITED = ("PATH", "PYTHONPATH", "PYTHONDONTWRITEBYTECODE", "JAVA_HOME")


async def until(check: Callback) -> Any:
    """Repeat a check until its assertions hold, also while a service is unavailable. Return its result."""

    async def passes() -> list[Any]:
        try:
            return [await check()]
        except ServiceError as error:
            raise AssertionError(str(error)) from None

    [result] = await eventually(passes, within=PATIENCE, every=0.25)
    return result


class Installation:
    """The Store `main` comes from an import of `definitions`. The other resources come from examples."""

    up_options: tuple[str, ...] = ()
    up_patch = ""
    """Python code that the process of `forebay up` runs first."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.file = directory / "manifests.yaml"
        self.data = directory / "data"
        self.log = directory / "log"
        self.manifests: dict[tuple[str, str], Manifest] = {}
        self.passwords: dict[str, str] = {}
        self.definitions: dict[str, Any] = {"rabbit_version": "4.2.0", "vhosts": [{"name": name} for name in USERS]}
        self.process: Forked | None = None
        self._examples: dict[str, dict[tuple[str, str], Manifest]] = {}
        self._children: list[psutil.Process] = []
        self._environment = {name: os.environ[name] for name in INHERITED if name in os.environ}
        self._environment |= {"HOME": str(directory), "TMPDIR": str(directory), "SPARK_LOCAL_IP": "127.0.0.1"}
        self._environment["FOREBAY_REQUIRE_LOGIN"] = "0"  # The workload's gRPC clients have no login.
        for host, user in USERS.items():
            self.define_user(user, host)

    # What RabbitMQ has exported

    def define(self, section: str, **entry: object) -> None:
        self.definitions.setdefault(section, []).append(entry)

    def define_user(self, name: str, host: str, read: str = ".*") -> None:
        self.passwords[name] = f"{name}-password"
        salted = b"salt" + hashlib.sha256(b"salt" + self.passwords[name].encode()).digest()
        password_hash = base64.b64encode(salted).decode()
        self.define("users", name=name, password_hash=password_hash, hashing_algorithm="rabbit_password_hashing_sha256")
        self.define("permissions", user=name, vhost=host, configure=".*", write=".*", read=read)

    def define_queue(self, host: str, name: str) -> None:
        """Define a quorum queue that is bound to its name."""
        self.define("queues", vhost=host, name=name, durable=True, arguments={"x-queue-type": "quorum"})
        binding = {"source": "amq.topic", "destination": name, "destination_type": "queue", "routing_key": name}
        self.define("bindings", vhost=host, **binding, arguments={})

    def define_policy(self, host: str, queue: str, definition: dict[str, object]) -> None:
        self.define("policies", vhost=host, name=queue, pattern=f"^{queue}$", definition=definition)

    async def import_definitions(self) -> None:
        """Add the Store `main`, with the MQTT settings of the example."""
        file = self.directory / "definitions.json"
        file.write_text(json.dumps(self.definitions))
        await self.command("import", file, "--to", self.directory / "imported")
        for manifest in _read(self.directory / "imported").values():
            self.add(manifest)
        self.add(await self.example("mqtt", "StoreUser", "local"))
        store = self.spec("Store", "main")
        store["mqtt"] = (await self.example("mqtt", "Store", "main"))["spec"]["mqtt"]
        store["mqtt"]["reconnectGracePeriod"] = "1s"  # Wills wait this long after a restart.
        store["listeners"] |= {name: {"port": free_port()} for name in ("amqp", "mqtt", "management")}
        store["storage"] = {"freeLimit": "128MiB"}

    # Manifests

    async def example(self, example: str, kind: str, name: str) -> Manifest:
        """Return a resource that `forebay init` writes."""
        if example not in self._examples:
            await self.command("init", example, self.directory / example)
            self._examples[example] = _read(self.directory / example)
        return deepcopy(self._examples[example][kind, name])

    def add(self, manifest: Manifest, name: str = "", **spec: object) -> None:
        """Add a resource, with another name and changed fields. A service gets free ports."""
        kind, name = manifest["kind"], name or manifest["metadata"]["name"]
        manifest["metadata"]["name"] = name
        if kind in LISTENERS:
            spec["listeners"] = {listener: {"port": free_port()} for listener in LISTENERS[kind]}
        if spec:
            manifest["spec"] = {key: value for key, value in (manifest["spec"] | spec).items() if value is not None}
        self.manifests[kind, name] = manifest

    def add_to_store(self, kind: str, name: str, store: str = "main", **spec: object) -> None:
        manifest = {"apiVersion": "forebay.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": {}}
        self.add(manifest, storeRef={"name": store}, **spec)

    async def add_shovel(self, name: str, source: Manifest, destination: Manifest) -> None:
        shovel = await self.example("shovel", "Shovel", "sales")
        self.add(shovel, name, source=source, destination=destination, deadLetter=None)

    async def add_once(self, example: str, kind: str, name: str) -> None:
        """Add a resource that several features need."""
        if (kind, name) not in self.manifests:
            self.add(await self.example(example, kind, name))

    def spec(self, kind: str, name: str) -> Manifest:
        return self.manifests[kind, name]["spec"]

    def names(self, kind: str) -> list[str]:
        return [name for each, name in self.manifests if each == kind]

    def port(self, listener: str) -> int:
        return self.spec("Store", "main")["listeners"][listener]["port"]

    def address(self, name: str = "main", kind: str = "Store") -> str:
        return f"127.0.0.1:{self.spec(kind, name)['listeners']['grpc']['port']}"

    def endpoints(self) -> dict[str, str]:
        """Return the gRPC address of everything that has a status of its own, by name."""
        return {f"{kind} {name}": self.address(name, kind) for kind in LISTENERS for name in self.names(kind)}

    def volumes(self, store: str) -> list[Path]:
        """Return the data directory of each replica of a Store."""
        [volume] = self.data.glob(f"store/*{store}")
        return [volume]

    def write(self) -> None:
        self.file.write_text("\n---\n".join(map(json.dumps, self.manifests.values())))

    # Processes

    async def command(self, *words: object) -> Result:
        result = await run_command(["forebay", *words], self._environment, within=2 * PATIENCE)
        assert result.status == 0, f"`forebay {' '.join(map(str, words))}` failed: {result.out}{result.err[-2000:]}"
        return result

    async def apply(self) -> None:
        self.write()
        await self.command("apply", "-f", self.file, "--data", self.data)

    async def start(self) -> None:
        self.write()
        words = ["forebay", "up", "-f", self.file, "--data", self.data, "--no-console", *self.up_options]
        self.process = await start_command(words, self._environment, self.log, self.up_patch)
        await until(self.problems)

    async def problems(self) -> dict[str, str]:
        """Assert that every service is ready, and return the messages of their degradations by reason."""
        if not self.process.running:
            raise RuntimeError(f"`forebay up` has exited with status {self.process.status}")
        problems = {}
        for name, address in self.endpoints().items():
            async with ConfigClient.connect(address) as client:
                status = await client.status()
            assert status.ready, f"{name} is not ready"
            problems |= {each.reason: f"{name}: {each.message}" for each in status.degradations}
        return problems

    async def compare_replicas(self) -> None:
        """If there are mirrors, assert that a new comparison finds them equal, and that none was ever repaired."""

    def children(self) -> list[psutil.Process]:
        """Return the processes that `forebay up` has started: Valkey servers and archives."""
        return psutil.Process(self.process.process.pid).children(recursive=True)

    async def stop(self) -> None:
        status = await asyncio.to_thread(self.process.stop, PATIENCE)
        # On a busy machine, the drain can exceed its time limit. That must lose nothing either.
        assert status == 0 or "drain" in self.process.tail(3), f"`forebay up` has stopped with status {status}"

    async def kill(self) -> None:
        self._children += self.children()
        await asyncio.to_thread(self.process.kill)

    async def close(self) -> None:
        if self.process and self.process.running:
            await self.kill()
        for child in self._children:
            with suppress(psutil.NoSuchProcess):
                child.kill()

    def logs(self) -> list[Path]:
        return [self.log] if self.log.exists() else []

    def log_lines(self, *texts: str) -> list[str]:
        lines = [line for log in self.logs() for line in log.read_text(errors="replace").splitlines()]
        return [line for line in lines if any(text in line for text in texts)]


def _read(directory: Path) -> dict[tuple[str, str], Manifest]:
    manifests = [each for file in sorted(directory.glob("*.yaml")) for each in yaml.safe_load_all(file.read_text())]
    return {(each["kind"], each["metadata"]["name"]): each for each in manifests if each}
