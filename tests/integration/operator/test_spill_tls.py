"""A managed Spill with TLS, from the manifest to the real Valkey and its services."""

import asyncio
import ssl
from contextlib import asynccontextmanager

import pytest

from forebay.client.conduitservice import ConduitClient
from support.common.eventually import eventually
from support.kube.operator_namespace import (
    announcer_manifest,
    conduitnode_manifest,
    outfeed_with_spill,
    peerfeed,
    router_manifest,
)
from support.kube.service_calls import answer, offer_one
from support.peers.login_peer import LoginPeer

pytestmark = pytest.mark.slow
MAIN = {"name": "main"}
SAMPLES = [b"%d" % number for number in range(500)]


async def valkey_host(cluster):
    return (await cluster.client.get("Pod", cluster.namespace, "main-valkey-0"))["status"]["podIP"]


async def presents_stored_certificate(cluster):
    served = await asyncio.to_thread(ssl.get_server_certificate, (await valkey_host(cluster), 6380), timeout=30)
    return served.encode() == (await cluster.secret("main-valkey"))["tls.crt"]


@asynccontextmanager
async def conduit(cluster):
    certificate = await cluster.client_certificate("press", kind="ConduitNode")
    pod = await cluster.client.get("Pod", cluster.namespace, "press-conduitnode-0")
    address = f"press-conduitnode.{cluster.namespace}.svc@{pod['status']['podIP']}:7449"
    async with asyncio.timeout(120), ConduitClient.connect(address, tls=certificate) as client:
        yield client


async def deliver_backlog(cluster, articles):
    peer = LoginPeer(await cluster.gateway())
    await peer.start()
    try:
        await cluster.edit("Peerfeed", "east", hosts=[peer.address], port=peer.port, pause=False)
        await eventually(lambda: peer.articles == articles, within=120)
    finally:
        await peer.stop()


async def test_backlog_survives_a_renewal_which_restarts_nothing(cluster):
    await cluster.apply(*outfeed_with_spill(), peerfeed("east", pause=True))
    await cluster.until_ready()
    articles = {await offer_one(cluster) for _ in range(3)}
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection(await valkey_host(cluster), 6379)
    for name, expected in (("hub-outfeed-client-kubectl", "OK"), ("main-valkey", "UNAVAILABLE")):
        assert await answer(cluster, "hub-outfeed", await cluster.secret(name)) == expected
    pods = await cluster.pods()
    await cluster.client.patch("Secret", cluster.namespace, "main-valkey", {"stringData": {"tls.crt": "damaged"}})
    await cluster.edit("Spill", "main", detachedRetention="1d")
    await eventually(lambda: presents_stored_certificate(cluster), within=120, every=0.2)
    await deliver_backlog(cluster, articles)
    assert await cluster.pods() == pods


@pytest.mark.long("restarts of all four services and their server, in real time")
async def test_turning_tls_on_and_replacing_the_ca_keep_the_backlogs(cluster):
    others = (make(spillRef=MAIN) for make in (router_manifest, conduitnode_manifest, announcer_manifest))
    spill, outfeed = outfeed_with_spill()
    spill["spec"]["managed"]["tls"] = False
    await cluster.apply(spill, outfeed, *others, peerfeed("east", pause=True))
    await cluster.until_ready(within=240)
    articles = {await offer_one(cluster) for _ in range(3)}
    # Unlike the articles, these exist only in the Spill.
    async with conduit(cluster) as client, client.attach("oven") as attachment:
        await client.create_subscription("archive", "/plant/**")
        publisher = await attachment.publisher("/plant/oven")
        await publisher.deliver(SAMPLES, durable=True)
    await cluster.edit("Spill", "main", managed={"tls": None})  # as for a Spill of a release whose default was false
    await cluster.until_ready(within=480)
    with pytest.raises(ConnectionRefusedError):
        await asyncio.open_connection(await valkey_host(cluster), 6379)

    url = (await cluster.secret("main-valkey"))["url"]
    await asyncio.to_thread(cluster.operator.kill)
    await cluster.client.delete("Secret", cluster.system, f"forebay-ca-{cluster.namespace}")
    cluster.operator.start()

    async def has_new_ca():
        return (await cluster.secret("main-valkey"))["url"] != url

    await eventually(has_new_ca, within=240, every=0.2)
    server = (await cluster.pods())["main-valkey-0"]
    await cluster.client.delete("Pod", cluster.namespace, "main-valkey-0")  # so that all services connect again

    async def is_replaced():
        return (await cluster.pods()).get("main-valkey-0", server) != server

    await eventually(is_replaced, within=120, every=0.2)
    await deliver_backlog(cluster, articles)
    await cluster.until_ready(within=240)
    received = []
    async with conduit(cluster) as client, client.consume("archive") as consumer:
        while len(received) < len(SAMPLES):
            received += [sample for delivery in await consumer.read() for sample in delivery.samples]
    assert received == SAMPLES

    async def is_purged():
        spill = await cluster.client.get("Spill", cluster.namespace, "main")
        return "Router" not in [each["kind"] for each in spill["status"]["services"]]

    await cluster.edit("Spill", "main", detachedRetention="0s")
    await cluster.client.delete("Router", cluster.namespace, "chat")
    await eventually(is_purged, within=240, every=0.2)
