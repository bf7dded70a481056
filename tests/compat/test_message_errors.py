"""The errors of failed messages, as 0.12.0 first stored them, and beside a pod of the last release.

Never record the file again. In `jobs`, `billing-0:1` requeued `a` (priority 1) and `c` with one error, and `b` without
one. It rejected `d` with another error.
"""

import pytest

from compat.upgraded_server import UpgradedServer
from support.common.eventually import eventually
from support.common.releases import LAST_RELEASE
from support.store.pods import StorePods
from support.store.recorded_data import extract
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


async def summary(server, queue):
    async with server.client() as store:
        return [(group.count, group.error, group.consumer) for group in await store.errors(queue)]


async def test_recorded_errors_are_read(tmp_path):
    server = StoreServer(tmp_path)
    extract("message-errors-v1.tar.xz", server.data)
    server.queue("jobs", maxPriority=1, deadLetter={"address": "failed"})
    server.queue("failed")
    try:
        await server.start()
        async with server.client() as store:
            found = [(each.message.body, each.error) async for each in store.browse("jobs")]
        assert found == [(b"a", "no stöck"), (b"b", ""), (b"c", "no stöck")]
        assert await summary(server, "jobs") == [(2, "no stöck", "billing-0:1")]
        assert await summary(server, "failed") == [(1, "no card", "billing-0:1")]
    finally:
        await server.close()


@pytest.mark.long("four restarts of pods, two of them with the last release")
async def test_errors_outlast_a_failover_to_the_last_release_and_back(tmp_path, code_of):
    pods = StorePods(tmp_path, mirrors=1, server=UpgradedServer)
    pods.queue("jobs", deadLetter={"address": "failed"})
    pods.queue("failed")
    released = code_of(LAST_RELEASE)
    for server in pods.pods.values():
        server.code = released

    async def replace(server, code=None):
        await server.stop()
        await pods.wait_for_failover(server._pods.name)
        await pods.wait_out_of_sync(server._pods.name)
        server.code = code
        await pods.ensure_running(server)
        await pods.wait_in_sync()

    try:
        await pods.start()
        await pods.wait_in_sync()
        old, [new] = pods.primary, pods.mirrors()
        await replace(new)
        await replace(old, released)
        async with new.client() as store, store.consume("jobs", consumer="billing") as consumer:
            for body in ("rejected", "requeued"):
                await store.publish("jobs", body)
                [job] = await consumer.read()
                job.reject(error="no card") if body == "rejected" else job.requeue(delay=3600, error="no stock")
                assert await consumer.flush()

        await replace(new)
        assert pods.primary is old
        assert await eventually(lambda: summary(old, "failed")) == [(1, "no card", "billing")]

        await replace(old)
        assert await eventually(lambda: summary(new, "jobs")) == [(1, "no stock", "billing")]
    finally:
        await pods.close()
