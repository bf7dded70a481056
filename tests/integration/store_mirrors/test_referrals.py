"""A Python client that starts at a mirror moves its streams to the primary, if it can reach and trust that pod."""

import asyncio
from ipaddress import ip_address

import pytest
from cryptography.x509 import DNSName, IPAddress

from forebay.client import Store, make_message
from forebay.client.store import primary_discovery
from forebay.common.clock import SystemClock
from forebay.common.errors import UnavailableError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.referrals import WATCH
from forebay.shovel.store_source import QueueReader, StreamingStore
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.forwarder import forwarder
from support.peers.reverse_proxies import run_proxy
from support.store.pods import StorePods
from support.store.server import POD_NAME

pytestmark = pytest.mark.slow

BEFORE_KEEPALIVE = 30
"""Seconds within which a client cannot notice a frozen primary by itself."""


@pytest.fixture(autouse=True)
def patient_client(monkeypatch):
    monkeypatch.setattr(primary_discovery, "CONNECT_SECONDS", 60)


async def open_streams(pod):
    """Return the number of Publish and Consume streams that a pod serves or forwards."""
    metrics = await pod.metrics()
    methods = (f"forebay.store.v1.StoreService/{name}" for name in ("Publish", "Consume"))
    return sum(metrics.get(("forebay_grpc_open_calls", method), 0) for method in methods)


async def wait_for_streams(pod, count):
    async def has_count():
        return await open_streams(pod) == count

    await eventually(has_count)


async def open_watches(pod):
    return (await pod.metrics()).get(("forebay_grpc_open_calls", WATCH.removeprefix("/")), 0)


async def wait_for_watches(pod, count):
    async def has_count():
        return await open_watches(pod) == count

    await eventually(has_count)


async def exchange_message(store, orders, body):
    await store.publish("orders", body)
    async for delivery in orders:
        delivery.ack()
        if delivery.body == body:
            return


async def check_forwarded_streams(store, mirror, count):
    async with store, store.consume("orders") as orders:
        await exchange_message(store, orders, b"order")
        await wait_for_streams(mirror, count)
    await wait_for_streams(mirror, 0)


async def test_streams_bypass_the_mirror_unless_a_password_would_leave_unencrypted(pods):
    mirror = pods.mirrors()[0]
    pods.user("app", "secret")
    for pod in pods.pods.values():
        await pod.applied()
    await check_forwarded_streams(Store.connect(mirror.address), mirror, 0)
    await check_forwarded_streams(Store.connect(mirror.address, username="app", password="secret"), mirror, 2)


async def test_primary_has_to_prove_the_name_that_the_client_was_given(tmp_path):
    authority, pods = CertificateAuthority(), StorePods(tmp_path, mirrors=1)
    client = authority.write(tmp_path / "client", "operator")
    pods.queue("orders")
    for user in ("limited", "direct"):
        pods.user(user, "secret", limits={"maxConnections": 1})
    for name, pod in pods.pods.items():
        names = DNSName(POD_NAME), DNSName(f"{name}.example"), IPAddress(ip_address("127.0.0.1"))
        pod.server_tls, pod.operator_tls = authority.write(pod.directory / "tls", "store", *names), client
    try:
        await pods.start()
        await pods.wait_in_sync()
        [mirror] = pods.mirrors()
        for prefix, forwarded in ("", 0), (f"{POD_NAME}@", 0), (f"{mirror.directory.name}.example@", 2):
            await check_forwarded_streams(Store.connect(prefix + mirror.address, client), mirror, forwarded)
        limited = Store.connect(mirror.address, client, username="limited", password="secret")
        async with limited, limited.consume("orders") as orders:
            await exchange_message(limited, orders, b"order")
            assert await limited.queue("orders"), "a unary call needs no second connection"
        limited = Store.connect(pods.primary.address, client, username="direct", password="secret")
        await wait_for_watches(mirror, 0)
        async with limited, limited.consume("orders") as orders:
            await wait_for_watches(mirror, 1)
            await exchange_message(limited, orders, b"watched")
    finally:
        await pods.close()


async def test_streams_stay_with_nginx_through_a_failover(pods, tmp_path):
    old, entry = pods.holder, pods.mirrors()[1]
    async with (
        run_proxy("nginx", tmp_path, entry.address) as proxy,
        Store.connect(proxy.address, proxy.tls) as store,
        store.consume("orders") as orders,
    ):
        await exchange_message(store, orders, b"before")
        await wait_for_streams(entry, 2)
        await pods.primary.kill()
        await pods.wait_for_failover(old)
        await exchange_message(store, orders, b"after")


async def test_direct_streams_leave_a_frozen_primary_when_the_mirror_does(short_leased):
    pods, old = short_leased, short_leased.primary
    entry = pods.mirrors()[1]
    async with Store.connect(entry.address) as store, store.consume("orders") as orders:
        await exchange_message(store, orders, b"before")
        await wait_for_streams(entry, 0)
        old.freeze()
        try:
            async with asyncio.timeout(BEFORE_KEEPALIVE):
                await exchange_message(store, orders, b"after")
        finally:
            await old.kill()


async def test_streams_move_to_the_next_primary_after_a_handover(pods):
    old, entry = pods.primary, pods.mirrors()[1]
    async with Store.connect(entry.address) as store, store.consume("orders") as orders:
        await exchange_message(store, orders, b"before")
        await old.stop()
        await exchange_message(store, orders, b"after")
        await wait_for_streams(pods.primary, 2)
        await wait_for_streams(entry, 2 if entry is pods.primary else 0)


async def test_clients_that_reached_the_primary_leave_it_when_a_mirror_reports_a_successor(short_leased):
    pods, old = short_leased, short_leased.primary
    entry = pods.mirrors()[1]
    pods.user("app", "secret")
    for pod in pods.pods.values():
        await pod.applied()
    async with (
        forwarder(old.address) as service,
        Store.connect(old.address) as direct,
        Store.connect(old.address) as batches,
        Store.connect(service.address, username="app", password="secret") as confined,
        direct.consume("orders") as orders,
    ):
        await exchange_message(direct, orders, b"before")
        await confined.publish("orders", "a password without TLS goes only to the given address")
        await batches.publish_many([make_message("orders", "no stream stays open")])
        service.target = entry.address
        old.freeze()
        try:
            async with asyncio.timeout(BEFORE_KEEPALIVE):
                await batches.publish_many([make_message("orders", "batch")])
                await exchange_message(confined, orders, b"after")
        finally:
            await old.kill()


async def test_single_calls_and_a_shovels_source_leave_a_silent_primary(short_leased):
    old = short_leased.primary
    async with (
        Store.connect(old.address) as reading,
        Store.connect(old.address) as declaring,
        StreamingStore.connect(old.address) as shovel,
    ):
        await reading.get("orders")
        await declaring.declare_queue("before")
        await shovel.publish_many([make_message("orders", "order")])
        source = QueueReader(shovel, await shovel.queue("orders"), "mover", SystemClock())
        await source.read()
        old.freeze()
        getting = asyncio.create_task(reading.get("orders"))
        try:
            async with asyncio.timeout(BEFORE_KEEPALIVE):
                await asyncio.gather(reading.queue("orders"), declaring.declare_queue("after"))
                with pytest.raises(UnavailableError, match="another pod has become the primary"):
                    await source.read()
        finally:
            await old.kill()
            await source.close()
            [outcome] = await asyncio.gather(getting, return_exceptions=True)
        assert isinstance(outcome, UnavailableError), "a call that removes messages is not repeated"


async def test_occasional_publishers_and_a_commit_leave_a_silent_primary(short_leased):
    async def publish_batch(number):
        origin = pb.Origin(publisher="mover", numbers=[number])
        await batching.publish_batch([make_message("orders", "batch")], origin)

    async def publish_under_a_name():
        async with naming.publisher("till", 0) as publisher:
            await publisher.publish(make_message("orders", "named"))

    old = short_leased.primary
    async with (
        Store.connect(old.address) as batching,
        Store.connect(old.address) as naming,
        Store.connect(old.address) as plain,
        Store.connect(old.address) as committing,
    ):
        await publish_batch(0)
        await naming.status()
        await plain.status()
        token = await committing.claim("orders", "reader")
        ends = [level.next for level in (await committing.positions("orders", token)).levels]
        old.freeze()
        calls = [
            publish_batch(1),
            publish_under_a_name(),
            plain.publish("orders", "plain"),
            committing.commit("orders", token, ends),
        ]
        try:
            async with asyncio.timeout(BEFORE_KEEPALIVE):
                await asyncio.gather(*calls)
        finally:
            await old.kill()
        assert (await plain.queue("orders")).status.messages == 3


async def test_lost_watch_ends_no_stream_and_moves_to_another_mirror(confirming_alone, caplog):
    pods = confirming_alone

    async def find_watched():
        return [pod for pod in pods.mirrors() if await open_watches(pod)]

    async with Store.connect(pods.primary.address) as store, store.consume("orders") as orders:
        first, *_ = await eventually(find_watched)
        [second] = [pod for pod in pods.mirrors() if pod is not first]
        await first.stop()
        await wait_for_watches(second, 1)
        await second.kill()
        await exchange_message(store, orders, b"alone")
    assert "will be retried" not in caplog.text
