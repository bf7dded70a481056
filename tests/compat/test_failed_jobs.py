"""Failed jobs and the rules of declared queues, as 0.13.0 first stored them, and beside a pod of the last release.

Never record the file again. A client rejected `a` and a large `b` in the StoreQueue `jobs`, and `c` reached the limit
of `declared`, which it had created over gRPC with `max_attempts=1`.
"""

import pytest

from compat.upgraded_server import UpgradedServer
from forebay.client import LifecycleClient, Selector
from forebay.pb.store.v1 import store_pb2 as pb
from support.common.eventually import eventually
from support.common.releases import LAST_RELEASE
from support.store.pods import StorePods
from support.store.recorded_data import extract
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

FAILED = Selector(failed=True)


async def failed(server, queue):
    async with server.client() as store:
        return [each.message.body async for each in store.browse(queue, select=FAILED)]


async def test_recorded_jobs_and_rules_are_read(tmp_path):
    server = StoreServer(tmp_path)
    extract("failed-jobs-v1.tar.xz", server.data)
    server.queue("jobs")
    try:
        await server.start()
        assert await failed(server, "jobs") == [b"a", b"b" * 10_000]
        async with server.client() as store:
            status = (await store.queue("declared")).status
            assert status.rules == pb.QUEUE_RULES_FOREBAY
            assert status.declaration.max_attempts == 1
            assert [group.error for group in await store.errors("declared")] == ["no stock"]
            assert await store.replay("declared", FAILED) == 1
    finally:
        await server.close()


@pytest.mark.long("three restarts of pods, two of them with the last release")
async def test_failed_jobs_outlast_a_failover_to_the_last_release_and_back(tmp_path, code_of):
    pods = StorePods(tmp_path, mirrors=1, server=UpgradedServer)
    pods.queue("jobs")
    new, old = pods.pods.values()
    old.code = code_of(LAST_RELEASE)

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
        if pods.primary is old:
            await replace(old, old.code)
        async with new.client() as store:
            for queue in ("jobs", "declared", "deleted"):
                await store.declare_queue(queue)
                await store.publish(queue, queue * 1000, exchange="")
                async with store.consume(queue) as consumer:
                    (await consumer.read())[0].reject()
                    assert await consumer.flush()

        await replace(new)
        assert pods.primary is old
        async with old.client() as store:
            await store.delete_queue("deleted")

        await replace(old)
        for queue in ("jobs", "declared"):
            assert await eventually(lambda queue=queue: failed(new, queue)) == [queue.encode() * 1000]
        async with LifecycleClient.connect(new.address) as lifecycle:
            assert [data.messages for data in await lifecycle.detached()] == [1]
    finally:
        await pods.close()
