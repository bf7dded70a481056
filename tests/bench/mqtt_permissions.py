"""The CPU time of a message from a large fleet with passwords and per-device permissions, against a small fleet."""

import asyncio
import os
import resource
import socket
import tempfile
from collections.abc import Callable
from contextlib import AsyncExitStack
from functools import partial
from itertools import cycle, islice
from pathlib import Path
from statistics import median

import psutil

from support.peers.mosquitto import password_line
from support.peers.mqtt_client import CONNECT, PUBLISH, encode, string
from support.store.server import StoreServer

SMALL_FLEET = 200
"""Also the number of messages in flight, so that both fleets have commits of the same size."""
LOGINS = 100
MESSAGES = 40_000
SENSORS = ("temperature", "humidity")
PERMISSIONS = {
    "filters": {"mqtt": [{"publish": ["plant/{username}/#"]}]},
    "patterns": {"write": ".*", "topics": [{"exchange": "amq.topic", "write": "^plant[.]{device}[.]"}]},
}


def _exchange(packets: list[tuple[socket.socket, bytes]], reply: bytes) -> None:
    for connection, packet in packets:
        connection.sendall(packet)
    for connection, _ in packets:
        assert connection.recv(len(reply), socket.MSG_WAITALL) == reply


def _cost(process: psutil.Process, devices: dict[str, socket.socket]) -> float:
    """Return the microseconds per message. The devices take turns, and change their topic each time."""
    packets = cycle(
        (connection, encode(PUBLISH | 2, string(f"plant/{name}/{sensor}") + b"\0\1" + bytes(100)))
        for sensor in SENSORS
        for name, connection in devices.items()
    )
    before = sum(process.cpu_times()[:2])
    for _ in range(MESSAGES // SMALL_FLEET):
        _exchange(list(islice(packets, SMALL_FLEET)), b"\x40\2\0\1")
    return (sum(process.cpu_times()[:2]) - before) / MESSAGES * 1e6


async def _start_fleet(stack: AsyncExitStack, directory: Path, size: int, permission: dict) -> Callable[[], float]:
    server = StoreServer(Path(stack.enter_context(tempfile.TemporaryDirectory(dir=directory))), command=True)
    stack.push_async_callback(server.kill)
    names = [f"oven-{number:05}" for number in range(size)]
    server.secrets["fleet"] = {"passwords": "".join(password_line(name, name) for name in names)}
    source = {"secretRef": {"name": "fleet", "key": "passwords"}}
    server.user("fleet", devices={"passwordsFrom": [source]}, permissions=[permission])
    server.queue("readings", bindings=["plant.#"])
    port = server.listen("mqtt")
    await server.start()
    devices = {}
    for start in range(0, size, LOGINS):
        logins = []
        for name in names[start : start + LOGINS]:
            devices[name] = stack.enter_context(socket.create_connection(("127.0.0.1", port)))
            logins.append((devices[name], encode(CONNECT, string("MQTT") + b"\4\xc2\0\0" + string(name) * 3)))
        _exchange(logins, b"\x20\2\0\0")
    return partial(_cost, psutil.Process(server.pid), devices)


async def compare(directory: Path, devices: int, rounds: int) -> None:
    """Measure both fleets in turns, for each kind of permission."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    for kind, permission in PERMISSIONS.items():
        async with AsyncExitStack() as stack:
            fleets = [await _start_fleet(stack, directory, size, permission) for size in (SMALL_FLEET, devices)]
            costs = [[await asyncio.to_thread(each) for each in fleets] for _ in range(rounds)]
        small, large = map(median, zip(*costs, strict=True))
        result = f"{large:.1f} µs with {devices:,} devices, {small:.1f} µs with {SMALL_FLEET}: {large / small:.2f} x"
        print(f"mqtt-permissions, {kind}: {result}, load average {os.getloadavg()[0]:.1f}", flush=True)
