"""The operator with one Store that many teams share, each from its own namespace."""

import asyncio
import hashlib
import os
import re
import time
from base64 import b64encode
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from bench.common import MIB, cost
from support.common.eventually import eventually
from support.kube.client import Body
from support.kube.operator_namespace import (
    NAMESPACE_PLACEHOLDER,
    OperatorNamespace,
    is_ready,
    resource,
    secret,
    store_manifest,
)
from support.peers.mqtt_client import MqttClient

GOAL_MIB, GOAL_REVOCATION_SECONDS = 512, 10
FEW_QUEUES = 100
DEVICES_PER_FILE = 4000
"""About as many as a Secret holds."""
WRITERS = 16
REVOKED_IN_BULK = [f"probe{number}" for number in range(8)]
MQTT_PORT = 1883
PATIENCE = 1800.0

Line = Callable[[str, float, float], None]
Placed = tuple[str, Body]
"""A namespace, and an object for it."""


@dataclass(frozen=True)
class Population:
    """The numbers of objects."""

    namespaces: int
    queues: int
    users: int
    devices: int

    @classmethod
    def of(cls, size: float) -> Population:
        """Return a fraction of the full population."""
        return cls(*(max(1, round(size * full)) for full in (200, 10_000, 1000, 100_000)))


class SharedStore:
    """Fills the Store, and prints one line per measurement."""

    def __init__(self, cluster: OperatorNamespace, population: Population, line: Line) -> None:
        self._cluster = cluster
        self._population = population
        self._line = line
        self._teams = [f"team-{number}" for number in range(population.namespaces)]
        self._queues = 0
        self._address = ""

    async def measure(self, *, cluster_wide: bool) -> None:
        cluster = self._cluster
        await self._create_all(("", {"kind": "Namespace", "metadata": {"name": team}}) for team in self._teams)
        cluster.values = {"namespaces": [NAMESPACE_PLACEHOLDER, *self._teams], "clusterWide": cluster_wide}
        cluster.install()
        cluster.operator.start()
        try:
            await self._start_store()
            await self._measure_running()
        finally:
            cluster.operator.kill()

    async def _start_store(self) -> None:
        cluster = self._cluster
        grants = [{"namespace": team, "names": [f"{team}.*"], "maxResources": 5000} for team in self._teams]
        await cluster.apply(store_manifest(grants=grants, listeners={"mqtt": {}}, memory={"limit": "4GiB"}))
        await self._create_all(self._new_queues(FEW_QUEUES))
        await self._until_ready("Store", "StoreQueue")
        self._address = (await cluster.client.get("Pod", cluster.namespace, "shop-store-0"))["status"]["podIP"]

    async def _measure_running(self) -> None:
        await self._create_all(self._probes())
        await self._until_ready("StoreUser")
        started = time.perf_counter()
        during = await self._apply_in_bulk()
        print(f"  all were Ready after {time.perf_counter() - started:.0f} s", flush=True)
        self._line("operator_revocation_in_bulk_seconds", during, GOAL_REVOCATION_SECONDS)
        self._line("operator_revocation_seconds", await self._revoke("late"), GOAL_REVOCATION_SECONDS)
        print(f"  at rest: {await self._share_at_rest():.0%} of a core")
        self._line("operator_peak_mib", self._peak() / MIB, GOAL_MIB)

    async def _apply_in_bulk(self) -> float:
        """Create the population, and return the longest of the revocations that start after a tenth of it."""
        objects = [*self._fleets(), *self._users(), *self._new_queues(self._population.queues - self._queues)]
        tenth = len(objects) // 10
        await self._create_all(objects[:tenth])
        seconds, _ = await asyncio.gather(self._revoke_in_turn(), self._create_all(objects[tenth:]))
        await self._until_ready("StoreQueue", "StoreUser", "Store")
        return max(seconds)

    async def _revoke_in_turn(self) -> list[float]:
        seconds = []
        for number, name in enumerate(REVOKED_IN_BULK):
            seconds.append(await self._revoke(name))
            # Pauses of different lengths meet a reconcile in each of its phases.
            await asyncio.sleep(5 + number)
        return seconds

    async def _revoke(self, name: str) -> float:
        """Delete a user and remove a device, and return the seconds until neither can log in."""
        cluster = self._cluster
        logins = f"{name}-user", f"{name}-device"
        assert all([await self._logs_in(each) for each in logins]), "they could not log in before"
        cpu = self._cpu()
        started = time.perf_counter()
        await cluster.client.delete("StoreUser", cluster.namespace, logins[0])
        await cluster.apply(secret(f"{name}-devices", passwords=password_file([f"{name}-kept"])))
        for login in logins:
            await eventually(partial(self._is_refused, login), within=PATIENCE, every=0.2)
            print(f"  {login} was refused after {time.perf_counter() - started:.1f} s", flush=True)
        seconds = time.perf_counter() - started
        print(f"  meanwhile the operator used {self._cpu() - cpu:.1f} s of CPU time", flush=True)
        assert await self._logs_in(f"{name}-kept"), "another device lost its access"
        return seconds

    async def _is_refused(self, login: str) -> bool:
        return not await self._logs_in(login)

    async def _logs_in(self, login: str) -> bool:
        client = MqttClient(*await asyncio.open_connection(self._address, MQTT_PORT))
        try:
            with suppress(ConnectionError):
                await client.log_in("", login)
                return True
            return False
        finally:
            client.writer.transport.abort()

    async def _share_at_rest(self) -> float:
        """Measure for the period of the verification."""
        before = self._cpu()
        await asyncio.sleep(30)
        return (self._cpu() - before) / 30

    def _cpu(self) -> float:
        return cost(self._pid).cpu

    def _peak(self) -> int:
        found = re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{self._pid}/status").read_text())
        assert found
        return int(found[1]) * 1024

    @property
    def _pid(self) -> int:
        running = self._cluster.operator.running
        assert running
        assert running.process.pid
        return running.process.pid

    async def _until_ready(self, *kinds: str) -> None:
        """Ask for one namespace at a time, because long lists would slow the API server down."""

        async def are_ready(kind: str, namespace: str) -> bool:
            for body in await self._cluster.client.list(kind, namespace):
                assert is_ready(body), f"{kind} {namespace}/{body['metadata']['name']}: {body.get('status')}"
            return True

        for kind in kinds:
            for namespace in (self._cluster.namespace, *self._teams):
                await eventually(partial(are_ready, kind, namespace), within=PATIENCE, every=1)

    async def _create_all(self, objects: Iterable[Placed]) -> None:
        remaining = iter(objects)

        async def write() -> None:
            for namespace, body in remaining:
                await self._cluster.client.create(body["kind"], namespace, body)

        await asyncio.gather(*(write() for _ in range(WRITERS)))

    def _new_queues(self, count: int) -> list[Placed]:
        numbers = range(self._queues, self._queues + count)
        self._queues += len(numbers)
        return [self._of_team("StoreQueue", number) for number in numbers]

    def _users(self) -> list[Placed]:
        permissions = [{"configure": ".*", "write": ".*", "read": ".*"}]
        return [self._of_team("StoreUser", number, permissions=permissions) for number in range(self._population.users)]

    def _of_team(self, kind: str, number: int, **spec: object) -> Placed:
        team = self._teams[number % len(self._teams)]
        store = {"name": "shop", "namespace": self._cluster.namespace}
        return team, resource(kind, f"{team}.item-{number}", storeRef=store, **spec)

    def _fleets(self) -> list[Placed]:
        objects = []
        for first in range(0, self._population.devices, DEVICES_PER_FILE):
            numbers = range(first, min(first + DEVICES_PER_FILE, self._population.devices))
            # These never log in, so their digests need not be computed.
            lines = (password_line(f"meter-{number}", os.urandom(64), os.urandom(64)) for number in numbers)
            objects += fleet(f"meters-{first}", "".join(lines))
        return [(self._cluster.namespace, body) for body in objects]

    def _probes(self) -> list[Placed]:
        """Return the users and devices whose access is revoked."""
        objects = []
        for name in (*REVOKED_IN_BULK, "late"):
            user = f"{name}-user"
            objects += fleet(f"{name}-devices", password_file([f"{name}-device", f"{name}-kept"]))
            objects += [secret(user, password=user), own_user(user, passwordFrom=source(user, "password"))]
        return [(self._cluster.namespace, body) for body in objects]


def fleet(name: str, passwords: str) -> list[Body]:
    return [secret(name, passwords=passwords), own_user(name, devices={"passwordsFrom": [source(name, "passwords")]})]


def own_user(name: str, **spec: object) -> Body:
    permissions = [{"mqtt": [{"publish": ["plant/{username}"]}]}]
    return resource("StoreUser", name, storeRef={"name": "shop"}, permissions=permissions, **spec)


def source(name: str, key: str) -> Body:
    return {"secretRef": {"name": name, "key": key}}


def password_file(names: Sequence[str]) -> str:
    """Return a file in which each name is its own password."""
    salt = bytes(12)
    return "".join(password_line(name, salt, hashlib.pbkdf2_hmac("sha512", name.encode(), salt, 101)) for name in names)


def password_line(name: str, salt: bytes, digest: bytes) -> str:
    return f"{name}:$7$101${b64encode(salt).decode()}${b64encode(digest).decode()}\n"
