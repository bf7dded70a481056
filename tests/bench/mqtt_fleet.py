"""What many MQTT devices with persistent sessions cost a Store: memory, syncs per broadcast, and time to fail over."""

import asyncio
import ssl
import time
from asyncio import sslproto
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from ipaddress import ip_address
from itertools import islice
from pathlib import Path
from random import Random
from unittest.mock import patch

from cryptography import x509

from bench.common import MIB, cost, scratch_directory
from forebay.hosting.replicas import LEASE_SECONDS
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.peers.mosquitto import run_mosquitto
from support.peers.mqtt_client import PUBACK, connect_mqtt
from support.store.pods import StorePods
from support.store.server import StoreServer

TOPIC = "commands/all"
SYNCS = "forebay_store_io_sync_ops_total"
RETRY_SECONDS = (1, 10)
"""The range of a device's delay before each attempt to reconnect."""
JOINING = 100
"""Devices that make their first connection at the same time."""
TIMEOUT = 300
CONNECTED_SHARE, VALUES = 0.15, 5
"""The part of a large fleet that is connected, and the retained values of each device."""
WINDOW = 500


class Fleet:
    """Devices that subscribe to `TOPIC`, and reconnect to any of `ports`."""

    def __init__(self, ports: Sequence[int], tls: ssl.SSLContext | None) -> None:
        self.ports, self._tls = ports, tls
        self.subscribed = self.received = self.errors = 0
        self.returned: set[int] = set()
        self.last_error = ""
        self._joining, self._random = asyncio.Semaphore(JOINING), Random(0)

    async def run_device(self, number: int) -> None:
        subscribed = False
        await self._joining.acquire()
        while True:
            try:
                async with connect_mqtt(self._random.choice(self.ports), f"oven-{number}", self._tls) as client:
                    if subscribed:
                        assert client.session_present, f"device {number} has lost its session"
                        self.returned.add(number)
                    else:
                        await client.subscribe(TOPIC, 1)
                        subscribed = True
                        self.subscribed += 1
                        self._joining.release()
                    while message := await client.read():
                        client.acknowledge(PUBACK, message.id)
                        self.received += 1
            except OSError as error:
                self.returned.discard(number)
                self.errors, self.last_error = self.errors + 1, repr(error)
            await asyncio.sleep(self._random.uniform(*RETRY_SECONDS))

    async def broadcast(self) -> float:
        """Publish one message, and return the seconds until all devices have it."""
        async with connect_mqtt(self.ports[0], tls=self._tls) as client:
            began, self.received = time.perf_counter(), 0
            client.publish(1, TOPIC, bytes(100), 1)
            await eventually(lambda: self.received >= self.subscribed, within=TIMEOUT)
            return time.perf_counter() - began


@asynccontextmanager
async def run_fleet(devices: int, port: int, tls: ssl.SSLContext | None = None) -> AsyncIterator[Fleet]:
    """Yield a fleet once all its devices have subscribed."""

    def has_joined() -> bool:
        assert fleet.subscribed == devices, f"only {fleet.subscribed} devices have subscribed: {fleet.last_error}"
        return True

    fleet = Fleet([port], tls)
    # By default, asyncio allocates 256 KiB for each TLS connection.
    with patch.object(sslproto.SSLProtocol, "max_size", 4096):
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(fleet.run_device(number)) for number in range(devices)]
            await eventually(has_joined, within=TIMEOUT)
            yield fleet
            for task in tasks:
                task.cancel()


@asynccontextmanager
async def run_mqtt_store(parent: Path, *, with_queue: bool = True) -> AsyncIterator[StoreServer]:
    """Run a Store with an MQTT listener, and the queue `readings` for the topics `plant/#`."""
    with scratch_directory(parent) as directory:
        server = StoreServer(directory, command=True)
        server.enable_mqtt()
        if with_queue:
            server.queue("readings", bindings=["plant.#"])
        try:
            await server.start()
            yield server
        finally:
            await server.kill()


async def memory(directory: Path, devices: int) -> None:
    """Print the resident memory of a Store and of Mosquitto, after one broadcast without TLS."""

    async def measure(name: str, pid: int, port: int) -> None:
        before = cost(pid).rss / MIB
        async with run_fleet(devices, port) as fleet:
            await fleet.broadcast()
            after = cost(pid).rss / MIB
        print(f"mqtt-memory: {name} has {after:.0f} MiB resident with {devices:,} devices, {before:.0f} MiB with none")

    async with run_mqtt_store(directory) as server:
        await measure("the Store", server.pid, server.mqtt_port)
    async with run_mosquitto() as mosquitto:
        await measure("Mosquitto", mosquitto.pid, mosquitto.port)


async def capacity(directory: Path, sessions: int) -> None:
    """Print the resident memory of a default Store and of Mosquitto, which must hold and serve the same large fleet."""
    async with (
        run_mqtt_store(directory, with_queue=False) as server,
        _large_fleet("the Store", server.pid, server.mqtt_port, sessions),
    ):
        problems = [each.message for each in (await server.status()).degradations]
        assert not problems, problems
    async with run_mosquitto() as mosquitto, _large_fleet("Mosquitto", mosquitto.pid, mosquitto.port, sessions):
        pass


@asynccontextmanager
async def _large_fleet(name: str, pid: int, port: int, sessions: int) -> AsyncIterator[None]:
    """Create the sessions and their retained values, and keep some of the devices connected."""

    def report(stage: str) -> None:
        print(f"mqtt-capacity: {name} with {stage}: {cost(pid)}", flush=True)

    async def register(number: int) -> None:
        async with connect_mqtt(port, f"meter-{number:06}") as client:
            await client.subscribe(f"commands/meter-{number:06}", 1)

    async def resume(number: int) -> None:
        client = await connections.enter_async_context(connect_mqtt(port, f"meter-{number:06}"))
        assert client.session_present, f"device {number} has lost its session"
        command = await client.read()
        assert command.payload == b"%8d" % number, command
        client.acknowledge(PUBACK, command.id)

    connected = int(sessions * CONNECTED_SHARE)
    report("nothing")
    await _for_devices(sessions, register)
    report(f"{sessions:,} sessions")
    values = (f"meters/meter-{number:06}/value-{value}" for number in range(sessions) for value in range(VALUES))
    await _publish_all(port, values, retain=True)
    report(f"also {sessions * VALUES:,} retained values")
    await _publish_all(port, (f"commands/meter-{number:06}" for number in range(connected)), retain=False)
    async with AsyncExitStack() as connections:
        await _for_devices(connected, resume)
        report(f"also {connected:,} connections")
        yield


async def _for_devices(count: int, action: Callable[[int], Awaitable[None]]) -> None:
    async def work() -> None:
        for number in numbers:
            async with asyncio.timeout(TIMEOUT):
                await action(number)

    numbers = iter(range(count))
    await asyncio.gather(*(work() for _ in range(JOINING)))


async def _publish_all(port: int, topics: Iterable[str], *, retain: bool) -> None:
    """Publish its number to each topic. Every message must be accepted."""
    messages = enumerate(topics)
    async with connect_mqtt(port) as client:
        while batch := list(islice(messages, WINDOW)):
            for packet_id, (number, topic) in enumerate(batch, 1):
                client.publish(packet_id, topic, b"%8d" % number, 1, retain=retain)
            async with asyncio.timeout(TIMEOUT):
                for _, topic in batch:
                    assert not (await client.read()).refused, f"the message to {topic} was refused"


async def broadcast(directory: Path, devices: int) -> None:
    """Print the syncs for one QoS 1 message to fleets of three sizes, including those for the acknowledgements."""
    for count in (devices // 100, devices // 10, devices):
        async with run_mqtt_store(directory) as server, run_fleet(count, server.mqtt_port) as fleet:
            before = await _syncs_when_idle(server)
            seconds = await fleet.broadcast()
            syncs = await _syncs_when_idle(server) - before
        print(f"mqtt-broadcast: {syncs:.0f} syncs and {seconds:.2f} s for {count:,} devices", flush=True)


async def _syncs_when_idle(server: StoreServer) -> float:
    earlier = -1.0
    while (syncs := await server.metric(SYNCS)) != earlier:
        earlier = syncs
        await asyncio.sleep(2)
    return syncs


async def failover(parent: Path, devices: int) -> None:
    """Print the time from SIGKILL of the primary until all devices have resumed their sessions over TLS.

    As behind a Service, they return to both remaining pods, so the mirror relays half of them.
    """
    with scratch_directory(parent) as directory:
        pods = StorePods(directory, benchmark=True, lease=LEASE_SECONDS)
        tls = _enable_tls(pods)
        try:
            await pods.start()
            await pods.wait_in_sync()
            async with run_fleet(devices, pods.primary.listeners["mqtts"], tls) as fleet:
                await pods.wait_in_sync()
                fleet.ports = [each.listeners["mqtts"] for each in pods.mirrors()]
                fleet.returned.clear()
                began, cpu, errors = time.perf_counter(), time.process_time(), fleet.errors + devices
                await pods.primary.kill()
                await eventually(lambda: fleet.returned, within=TIMEOUT)
                first = time.perf_counter() - began
                await eventually(lambda: len(fleet.returned) == devices, within=TIMEOUT)
                seconds, cpu = time.perf_counter() - began, time.process_time() - cpu
                await fleet.broadcast()
                print(f"mqtt-failover: {devices:,} devices are back after {seconds:.1f} s, the first after {first:.1f}")
                print(f"  devices: {cpu:.2f} s of CPU, {fleet.errors - errors:,} failed attempts")
                print(f"  new primary: {cost(pods.primary.pid)}", flush=True)
        finally:
            await pods.close()


def _enable_tls(pods: StorePods) -> ssl.SSLContext:
    """Give the pods an MQTTS listener with a P-256 certificate, and return the context for its clients."""
    authority = CertificateAuthority()
    certificate, key = authority.issue("store", x509.IPAddress(ip_address("127.0.0.1")))
    files = {"tls.crt": certificate, "tls.key": key, "ca.crt": authority.pem}
    pods.enable_mqtt()
    for server in pods.pods.values():
        server.listen("mqtts")
        server.spec["listeners"] = {"mqtts": {"tls": {"secretRef": {"name": "tls"}}}}
        server.secrets["tls"] = {name: content.decode() for name, content in files.items()}
    return ssl.create_default_context(cadata=authority.pem.decode())
