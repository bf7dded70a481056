"""Offline MQTT sessions through a failover: their memory, and the time until a Store with a backlog admits clients."""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path

from bench.common import cost, scratch_directory
from support.common.eventually import eventually
from support.peers.mqtt_client import PUBACK, connect_mqtt
from support.store.pods import StorePods

BROADCASTS = [b"%100d" % number for number in range(1000)]
CONCURRENT = 50
"""Devices that are connected at the same time."""
COMMANDS = 50
"""Messages that wait for each device in `admission`."""


async def run(parent: Path, devices: int) -> None:
    """Print the primary's usage at each stage. In the end, every device checks every message."""

    def report(stage: str) -> None:
        pid = pods.primary.pid
        peak = int(re.findall(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) >> 10
        print(f"mqtt-offline: {stage}: {cost(pid)}, {peak} MiB at the peak", flush=True)

    async def subscribe(name: str) -> None:
        async with connect_mqtt(pods.primary.mqtt_port, name) as client:
            await client.subscribe(f"commands/{name}", 1)
            await client.subscribe("tariff", 1)

    async def catch_up(name: str) -> None:
        async with connect_mqtt(pods.primary.mqtt_port, name) as client:
            # They all fit in one window, so one write can acknowledge the broadcasts.
            command = await client.read()
            client.acknowledge(PUBACK, command.id)
            received = [await client.read() for _ in BROADCASTS]
            assert [each.payload for each in (command, *received)] == [name.encode(), *BROADCASTS], name
            client.writer.write(b"".join(bytes([PUBACK, 2]) + each.id.to_bytes(2) for each in received))
            await client.subscribe("tariff", 1)

    names = [f"oven-{number}" for number in range(devices)]
    with scratch_directory(parent) as directory:
        pods = StorePods(directory, benchmark=True)
        pods.enable_mqtt()
        try:
            await pods.start()
            await _for_each(names, subscribe)
            report(f"{devices:,} sessions")
            await _publish(pods.primary.mqtt_port, [(f"commands/{name}", name.encode()) for name in names])
            await _publish(pods.primary.mqtt_port, [("tariff", each) for each in BROADCASTS])
            await pods.wait_in_sync()
            report(f"with one command each and {len(BROADCASTS):,} broadcasts")
            await pods.primary.kill()
            await pods.wait_for_failover(pods.holder)
            await eventually(lambda: pods.primary.metric("forebay_store_mqtt_backlog_bytes"), within=120, every=0.5)
            report("the new primary")
            await _for_each(names, catch_up)
            report("every device has received all its messages")
        finally:
            await pods.close()


async def admission(parent: Path, devices: int) -> None:
    """Print the time from a kill to the first CONNACK at three stages. In the end, every device checks its messages."""

    def commands(name: str) -> list[bytes]:
        return [f"{name} {number}".encode().ljust(100) for number in range(COMMANDS)]

    async def subscribe(name: str) -> None:
        async with connect_mqtt(pods.primary.mqtt_port, name) as client:
            await client.subscribe(f"commands/{name}", 1)

    async def catch_up(name: str) -> None:
        async with connect_mqtt(pods.primary.mqtt_port, name) as client:
            received = [await client.read() for _ in range(COMMANDS)]
            assert [each.payload for each in received] == commands(name), name
            client.writer.write(b"".join(bytes([PUBACK, 2]) + each.id.to_bytes(2) for each in received))
            await client.subscribe(f"commands/{name}", 1)  # It fails if another message arrives.

    names = [f"oven-{number}" for number in range(devices)]
    with scratch_directory(parent) as directory:
        pods = StorePods(directory, benchmark=True)
        pods.enable_mqtt()
        try:
            await pods.start()
            await _publish(pods.primary.mqtt_port, [])
            empty = await _fail_over(pods, "an empty Store")
            await _for_each(names, subscribe)
            await _fail_over(pods, f"{devices:,} sessions")
            # In turns, so that the messages of one device are spread over the whole log.
            for of_turn in zip(*map(commands, names), strict=True):
                topics = (f"commands/{name}" for name in names)
                await _publish(pods.primary.mqtt_port, list(zip(topics, of_turn, strict=True)))
            full = await _fail_over(pods, f"{devices * COMMANDS:,} waiting messages")
            print(f"mqtt-admission: {full / empty:.2f} times as long as the empty Store; the goal is 2", flush=True)
            await _for_each(names, catch_up)
            print(f"mqtt-admission: every device has received its messages: {cost(pods.primary.pid)}", flush=True)
        finally:
            await pods.close()


async def _fail_over(pods: StorePods, stage: str) -> float:
    """Return the seconds until a client is admitted. They include one second for the lease."""

    async def admits() -> bool:
        with suppress(ConnectionError):
            async with connect_mqtt(pods.primary.mqtt_port):
                return True
        return False

    for pod in pods.pods.values():
        await pods.ensure_running(pod)
    await pods.wait_in_sync()
    holder = pods.holder
    await pods.primary.kill()
    killed = time.perf_counter()
    pods.shorten_lease()
    await eventually(lambda: pods.holder not in ("", holder), within=60, every=0.01)
    elected = time.perf_counter()
    await eventually(admits, within=300, every=0.01)
    admitted = time.perf_counter()
    times = f"{admitted - killed:.2f} s after the kill, {admitted - elected:.2f} s after the election"
    print(f"mqtt-admission: {stage}: admits clients {times}", flush=True)
    return admitted - killed


async def _for_each(names: Sequence[str], action: Callable[[str], Awaitable[None]]) -> None:
    async def work() -> None:
        for name in waiting:
            await action(name)

    waiting = iter(names)
    await asyncio.gather(*(work() for _ in range(CONCURRENT)))


async def _publish(port: int, messages: Sequence[tuple[str, bytes]]) -> None:
    async with connect_mqtt(port) as client:
        for start in range(0, len(messages), CONCURRENT):
            batch = messages[start : start + CONCURRENT]
            for packet_id, (topic, payload) in enumerate(batch, 1):
                client.publish(packet_id, topic, payload, 1)
            for _ in batch:
                assert not (await client.read()).refused
