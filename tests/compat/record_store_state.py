"""Records the fixture that `compat.store_state` describes. It needs Java."""

import asyncio
import subprocess
from contextlib import ExitStack, closing
from pathlib import Path

from compat import store_state as state
from compat.channels import amqp_channel, publish
from compat.volumes import kill_pods, pack_volumes, restart_pods
from forebay.client import LifecycleClient
from forebay.msgstore import RealDisk
from forebay.msgstore.wal.synced_size import read_synced_size
from integration.store_mqtt.clients import CONNACK, PUBACK, Paho, Raw, string
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.store.pods import StorePods
from support.store.server import StoreServer

STORED = (b"set-aside", b"imported/", b"hash-exchange/", b"delayed-bytes", b"presence/", b"interrupted/", b"host/till")
"""Marks and keys that must be on both volumes before the kill. The Store writes some of them lazily."""
MEASURED_ALLOWANCE = b"workers/work\x12\x06%d " % state.ALLOWANCE
"""The start of a record that the Store writes shortly after it has started. Earlier messages would count for it."""
CONNECT = 0x10
CLEAN_WITH_RETAINED_WILL = 0b0010_1110


def fill_table(server: StoreServer, table: Path) -> None:
    def send(readings: list[bytes]) -> None:
        with closing(Paho(server.mqtt_port, "meter")) as meter:
            for body in readings:
                meter.publish("meters/oven", body, UserProperty=("site", "north"))

    send(state.READINGS[: state.ARCHIVED])
    archive = ["archive", "--store", server.address, "--queue", "readings", "--format", "delta"]
    times = ["--event-time", "at", "--source-time-zone", "Europe/Berlin", "--max-event-age", "36500d"]
    for job in ([*archive, *times, "--schema", state.SCHEMA], ["backfill", "--schema", state.BACKFILLED]):
        subprocess.run([FOREBAY, "spark", *job, "--output", table], check=True)
    send(state.READINGS[state.ARCHIVED :])


def fill_first_run(server: StoreServer, connections: ExitStack) -> None:
    port = server.mqtt_port
    with closing(Raw(port, "member")) as member:
        member.subscribe("$share/workers/work").leave()
    with closing(Raw(port)) as sender:
        sender.publish_all("work", state.SHARED[: state.ALLOWANCE])
    for name in ("replaced", "silent"):
        device = connections.enter_context(closing(Raw(port, connect=False)))
        will = string(f"status/{name}") + string("offline")
        device.send(CONNECT, string("MQTT") + bytes([4, CLEAN_WITH_RETAINED_WILL, 0, 0]) + string(name) + will)
        device.expect(CONNACK)
    with amqp_channel(server) as channel:
        channel.queue_declare("orders", durable=True)
        publish(channel, "orders", *state.ORDERS[: state.INDEXED])


def fill_queues(channel) -> None:
    publish(channel, "orders", *state.ORDERS[state.INDEXED : -1])
    tags = [channel.basic_get("orders")[0].delivery_tag for _ in state.ORDERS[:-1]]
    for number in state.ACKNOWLEDGED:
        channel.basic_ack(tags[number])
    channel.queue_declare("quorum", durable=True, arguments={"x-queue-type": "quorum"})
    for priority in (4, 5):
        publish(channel, "quorum", b"stored %d" % priority, priority=priority)
    publish(channel, "recreated", b"erased", b"erased too")
    publish(channel, "removed", b"detached")
    publish(channel, "imported.kept", b"stored")


def fill_dead_letters(channel) -> None:
    channel.queue_declare("jobs", durable=True)
    publish(channel, "jobs", b"expired", expiration="0")
    publish(channel, "jobs", b"unacknowledged", b"rejected", b"ready")
    assert channel.basic_get("jobs")[2] == b"unacknowledged"
    channel.basic_reject(channel.basic_get("jobs")[0].delivery_tag, requeue=False)


def delete_objects(channel) -> None:
    channel.queue_delete("imported.deleted")
    channel.exchange_delete("imported.deleted")
    channel.queue_unbind("imported.unbound", "events", "imported.unbound")
    channel.queue_declare("mistake", durable=True, arguments={"x-max-priority": 1})
    publish(channel, "mistake", b"low" * 2000)
    publish(channel, "mistake", b"high", priority=1)
    channel.queue_delete("mistake")


def fill_delayed(channel) -> None:
    channel.exchange_declare("front", "direct", durable=True)
    channel.exchange_declare("later", "x-delayed-message", durable=True, arguments={"x-delayed-type": "direct"})
    channel.exchange_bind("later", "front", "both")
    for queue, exchange in (("immediate", "front"), ("due", "later")):
        channel.queue_declare(queue, durable=True)
        channel.queue_bind(queue, exchange, "both")
    channel.queue_bind("removed", "later", "removed")
    for exchange, key in (("later", "nobody"), ("later", "removed"), ("front", "both")):
        publish(channel, key, key.encode(), exchange=exchange, headers={"x-delay": state.DELAY_SECONDS * 1000})


def fill_shards(channel) -> dict[str, list[int]]:
    channel.exchange_declare("shards", "x-consistent-hash", durable=True, arguments={"hash-header": "customer"})
    for queue, weight in state.SHARDS.items():
        channel.queue_declare(queue, durable=True)
        channel.queue_bind(queue, "shards", weight)
    shards = state.shard_customers(channel)
    assert all(shards.values())
    channel.basic_ack(multiple=True)
    return shards


def fill_tenants(server: StoreServer) -> None:
    for user in ("guest", "app", "former"):
        with amqp_channel(server, user) as channel:
            channel.queue_declare(f"{user}.bound", durable=True)
            channel.queue_bind(f"{user}.bound", "events")
    with amqp_channel(server, host="shop") as channel:
        channel.queue_declare("reminders", durable=True)
        publish(channel, "reminders", bytes(state.TENANT_BYTES), headers={"x-forebay-delay": 86_400_000})
    with closing(Paho(server.mqtt_port, "till", version=4, persistent=True, login=("till", "till"))) as till:
        till.subscribe("prices")
    with closing(Paho(server.mqtt_port, login=("till", "till"))) as sender:
        sender.publish("prices", b"price")


def fill_sessions(port: int) -> None:
    def subscribe(client: str, pattern: str) -> None:
        with closing(Raw(port, client)) as session:
            session.subscribe(pattern).leave()

    subscribe("behind", "commands/#")
    subscribe("observer", "$presence/guest/connected")
    with closing(Raw(port)) as sender, closing(Raw(port, "ahead")) as ahead:
        ahead.subscribe("commands/#")
        sender.publish_all("commands/oven", state.COMMANDS[: state.RECEIVED])
        for _ in range(state.RECEIVED):
            ahead.send(PUBACK, ahead.receive().packet_id)
        ahead.leave()
        subscribe("late", "commands/#")
        sender.publish_all("commands/oven", state.COMMANDS[state.RECEIVED :])
        sender.publish_all("work", state.SHARED[state.ALLOWANCE :])
        sender.publish_all("status/replaced", [b"online"], flags=1)


def fill_second_run(server: StoreServer, connections: ExitStack) -> dict[str, list[int]]:
    """Return the customers of each shard."""
    with amqp_channel(server) as channel:
        shards = fill_shards(channel)
        fill_queues(channel)
        fill_dead_letters(channel)
        fill_delayed(channel)
        delete_objects(channel)
    fill_tenants(server)
    fill_sessions(server.mqtt_port)
    connections.enter_context(closing(Raw(server.mqtt_port, "connected")))
    return shards


async def change_resources(server: StoreServer) -> None:
    del server.queues["recreated"]  # It keeps its UID, and therefore its directory.
    state.permit(server, "former", read="^$")
    await server.applied()
    async with LifecycleClient.connect(server.address) as client:
        await client.purge("recreated")
    server.queue("recreated")
    server.forget("removed")
    del server.users["former"]
    await server.applied()
    with amqp_channel(server) as channel:
        publish(channel, "recreated", b"new")


def files_with(server: StoreServer, content: bytes) -> set[str]:
    """Return the suffixes of the files that contain something."""
    return {file.suffix for file in server.data.rglob("*") if file.is_file() and content in file.read_bytes()}


def log_file(server: StoreServer) -> Path:
    files = list(server.data.rglob("*.wal"))
    assert len(files) == 1
    return files[0]


def is_settled(server: StoreServer) -> bool:
    """Return whether a volume has everything, and its state depends on no boot of this machine."""
    assert [key for key in STORED if not files_with(server, key)] == []
    replica = (server.data / "replica.state").read_text()
    log = log_file(server)
    synced = read_synced_size(RealDisk(log.parent), log.with_suffix(".synced").name)
    return synced == log.stat().st_size and "unsyncedBoot" not in replica


async def record_store_state(directory: Path, target: Path) -> None:
    pods = StorePods(directory, mirrors=1, minInSyncReplicas=2, queueDefaults={"quorumPriorities": True})
    both = primary, _ = list(pods.pods.values())
    for pod in both:
        state.configure(pod)
    primary.queue("removed")
    state.permit(primary, "former", read="^events$")
    with ExitStack() as connections:
        try:
            await pods.start()
            await pods.wait_in_sync()
            await asyncio.to_thread(fill_table, primary, directory / "table")
            await asyncio.to_thread(fill_first_run, primary, connections)
            kill_pods(pods)
            await restart_pods(pods)
            await eventually(lambda: all(map(log_file, both)))
            await eventually(lambda: files_with(primary, MEASURED_ALLOWANCE))
            shards = await asyncio.to_thread(fill_second_run, primary, connections)
            await change_resources(primary)
            await eventually(lambda: all(map(is_settled, both)))
            before_last_order = log_file(primary).stat().st_size
            with amqp_channel(primary) as channel:
                publish(channel, "orders", state.ORDERS[-1])
            await eventually(lambda: all(map(is_settled, both)))
            kill_pods(pods)
        finally:
            await pods.close()
    for pod in both:
        assert all(".wal" not in files_with(pod, body) for body in state.ORDERS[: state.INDEXED])
        assert all(files_with(pod, body) == {".wal"} for body in state.ORDERS[state.INDEXED :])
    facts = {"shards": shards, "log_bytes_before_last_order": before_last_order}
    pack_volumes(target / "store-state.tar.xz", pods, directory / "table", **facts)
