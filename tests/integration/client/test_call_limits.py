"""Clients behind Traefik and Envoy, which limit the duration of a call. CI uses a fake of both."""

import asyncio

import pytest

from forebay.client import Store, stream_ages
from forebay.client.conduitservice import ConduitClient
from support.client import proxied_services
from support.client.job_queues import fill, until_empty
from support.client.proxied_services import URI, collect
from support.common.eventually import eventually
from support.peers.fake_ingress import run_fake_ingress
from support.peers.reverse_proxies import INGRESSES

pytestmark = pytest.mark.slow

LIMIT_SECONDS = 2
DEFAULT_SECONDS = {"traefik": 60, "envoy": 15}

services = proxied_services.services


@pytest.fixture(params=["fake", pytest.param("real", marks=pytest.mark.extended)])
def limited(request, services, monkeypatch):
    """A function that starts an ingress with a short limit. Clients name the age of the first stream that it ends."""
    monkeypatch.setattr(stream_ages, "REPEATS", 1)
    monkeypatch.setattr(stream_ages, "MIN_SECONDS", 0)

    async def start(name, server):
        if request.param == "real":
            return await services.proxy(name, server, timeouts=f"{LIMIT_SECONDS}s")
        return await services.enter(run_fake_ingress(name, server.address, LIMIT_SECONDS))

    return start


async def consumer_behind(services, proxy):
    """Return a consumer without acknowledgements, whose stream has open requests, and the list of its messages."""
    store = await services.enter(Store.connect(*proxy))
    consumer = await services.enter(store.consume("jobs", no_ack=True))
    services.background(collect(consumer, received := []))
    await eventually(lambda: consumer.connected_seconds is not None)
    return consumer, received


async def subscription_behind(services, proxy):
    """Return a subscription, whose stream has a single request, and the list of its deliveries."""
    client = await services.enter(ConduitClient.connect(*proxy))
    subscription = await (await services.enter(client.attach("test"))).subscribe(URI)
    services.background(collect(subscription, received := []))
    return subscription, received


def warnings_with_age(caplog, items):
    return [each for each in caplog.messages if f"{items} may have been missed" in each and "keeps ending" in each]


async def test_traefik_interrupts_a_consumer_which_reports_it_and_continues(services, limited, caplog):
    store, conduit = await services.store(), await services.conduit()
    subscription, _ = await subscription_behind(services, await limited("traefik", conduit))
    consumer, received = await consumer_behind(services, await limited("traefik", store))
    direct = await services.enter(store.client())
    await eventually(lambda: warnings_with_age(caplog, "messages"))
    assert (consumer.interruptions > 0, subscription.interruptions) == (True, 0)
    while not received:
        await direct.publish("jobs", "later", exchange="")


async def test_envoy_interrupts_a_subscription_which_reports_it_and_continues(services, limited, caplog):
    store, conduit = await services.store(), await services.conduit()
    consumer, _ = await consumer_behind(services, await limited("envoy", store))
    subscription, received = await subscription_behind(services, await limited("envoy", conduit))
    direct = await services.enter(conduit.client())
    publisher = await (await services.enter(direct.attach("test"))).publisher(URI)
    await eventually(lambda: warnings_with_age(caplog, "samples"))
    assert (subscription.interruptions > 0, consumer.interruptions) == (True, 0)
    while not received:
        await publisher.publish([b"later"])


async def test_job_that_outlasts_the_limit_of_traefik_runs_once(services, limited):
    server, runs = await services.store(), []
    proxy = await limited("traefik", server)
    direct = await services.enter(server.client())
    store = await services.enter(Store.connect(*proxy))

    async def work(job):
        runs.append(job.body)
        await asyncio.sleep(1.5 * LIMIT_SECONDS)

    await fill(direct, 1)
    async with store.worker("jobs", work):
        await until_empty(direct)
    assert len(runs) == 1


@pytest.mark.extended
@pytest.mark.timeout(300)
@pytest.mark.parametrize("name", INGRESSES)
async def test_setting_of_the_manual_keeps_the_streams_that_the_default_ends(services, name):
    start, behind = (services.store, consumer_behind) if name == "traefik" else (services.conduit, subscription_behind)
    server = await start()
    spared, _ = await behind(services, await services.proxy(name, server))
    ended, _ = await behind(services, await services.proxy(name, server, has_default_limit=True))
    await asyncio.sleep(DEFAULT_SECONDS[name] - 5)
    await eventually(lambda: ended.interruptions)
    assert spared.interruptions == 0
