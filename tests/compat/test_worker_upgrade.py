"""Today's worker on a Store of the last release, and through its upgrade."""

import asyncio

import pytest

from compat.upgraded_server import UpgradedServer
from forebay.client import Store
from support.client.job_queues import fill, until_empty
from support.client.long_jobs import SETTINGS, LongJobs, cut_and_reconnect
from support.common.eventually import eventually
from support.common.link_model import duplex
from support.common.lossy_proxy import TcpProxy
from support.common.releases import LAST_RELEASE
from support.store.pods import StorePods

pytestmark = pytest.mark.slow


async def test_jobs_outlast_a_cut_and_the_upgrade_of_their_store(tmp_path, code_of):
    released = code_of(LAST_RELEASE)
    pods, handler = StorePods(tmp_path, mirrors=1, server=UpgradedServer), LongJobs()
    old, new = pods.pods.values()
    old.code = released
    pods.queue("jobs")
    forward, backward = duplex()
    try:
        await pods.start()
        await pods.wait_in_sync()
        assert pods.primary is old
        proxy = TcpProxy(("127.0.0.1", old.grpc_port), forward=forward, backward=backward)
        async with proxy, Store.connect(proxy.address) as store, new.client() as observer:
            await fill(store, 3)
            async with store.worker("jobs", handler, concurrency=3, shutdown_timeout=1, settings=SETTINGS) as worker:
                await eventually(lambda: len(handler.jobs) == 3)
                await cut_and_reconnect(proxy, worker)
                await eventually(lambda: not any(job.lost for job in handler.jobs))
                proxy.target = "127.0.0.1", new.grpc_port
                await old.stop()
                await pods.wait_for_failover(pods.names[0])
                handler.finish.set()
                await until_empty(observer)
    finally:
        await pods.close()
    assert len(handler.jobs) == 3


async def test_hung_job_is_cancelled_on_a_store_of_the_last_release(tmp_path, code_of):
    async def handle(job):
        try:
            if job.body == b"hang":
                await asyncio.Event().wait()
        finally:
            ended.append(job.body)

    ended, pods = [], StorePods(tmp_path, mirrors=1, server=UpgradedServer)
    old, _ = pods.pods.values()
    old.code = code_of(LAST_RELEASE)
    pods.queue("jobs", ackTimeout="1s", deliveryLimit=2)
    try:
        await pods.start()
        await pods.wait_in_sync()
        assert pods.primary is old
        async with old.client() as store, store.worker("jobs", handle):
            await store.publish("jobs", "hang")
            await store.publish("jobs", "fine")
            await eventually(lambda: sorted(ended) == [b"fine", b"hang", b"hang"], within=30)
            await until_empty(store)
    finally:
        await pods.close()
