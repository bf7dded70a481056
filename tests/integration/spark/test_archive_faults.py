"""The job `archive` on S3 while processes are killed. Starting them takes long, so one run suffers every fault."""

import asyncio
import json
import os
import sys
from contextlib import suppress

import pyarrow.dataset as ds
import pytest

from forebay.client import make_message
from forebay.runtime import ServiceError
from forebay_spark.errors import StorageError
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.processes import Running
from support.spark.cluster import LocalCluster, executors_of, kill_tree
from support.spark.jobs import run_job
from support.spark.queues import numbered
from support.store.pods import StorePods

pytestmark = pytest.mark.slow

BATCH = 500
MESSAGES = 9 * BATCH
SECONDS = 600


@pytest.fixture
async def pods(tmp_path):
    (tmp_path / "pods").mkdir()
    pods = StorePods(tmp_path / "pods")
    pods.queue("orders")
    try:
        await pods.start()
        await pods.whole()
        async with pods.primary.client() as client, client.publisher() as publisher:
            await publisher.send([make_message("orders", body) for body in numbered(MESSAGES)])
        yield pods
    finally:
        await pods.close()


async def depth(server):
    with suppress(ServiceError):
        async with server.client() as client:
            return (await client.queue("orders")).status.ready
    return MESSAGES


async def in_next_batch(server, s3_server, bucket, running):
    """Wait until another batch has left the queue, and tasks have begun to write the one after it."""
    before = await depth(server)

    async def advanced():
        if not running():
            raise RuntimeError("the job ended before all faults were injected")
        return await depth(server) < before and any("/staging/" in key for key in s3_server.keys(bucket))

    await eventually(advanced, within=SECONDS, every=0.1)


@pytest.mark.timeout(1500)
async def test_each_message_is_archived_once_whatever_is_killed(spark, pods, s3_server, bucket, tmp_path):
    cluster, mirror = LocalCluster(tmp_path), pods.mirrors()[0]
    job = ["archive", "--store", mirror.address, "--queue", "orders", "--max-rows-per-batch", str(BATCH), "--output"]
    unshared = cluster.disk / "archive"
    runs = [json.dumps([*job, output]) for output in (str(unshared), bucket)]
    command = [sys.executable, "-m", "support.programs.sparkjobs", cluster.master, json.dumps(cluster.conf), *runs]
    environment = {**os.environ, **cluster.environment, "PYTHONPATH": str(CHECKOUT / "tests")}
    driver = Running(command, tmp_path / "driver.log", environment)
    try:
        # A local path is another disk on each executor.
        await eventually(lambda: '"job"' in driver.log.read_text() or not driver.running, within=SECONDS, every=0.5)
        assert "mount the same volume" in driver.log.read_text(), driver.tail()

        await in_next_batch(mirror, s3_server, bucket, lambda: driver.running)
        executors = executors_of(driver.process.pid)
        assert len(executors) == 2
        kill_tree(executors[0].pid)

        await in_next_batch(mirror, s3_server, bucket, lambda: driver.running)
        primary = pods.holder
        await pods.primary.kill()
        await pods.led_by_another(primary)

        await in_next_batch(mirror, s3_server, bucket, lambda: driver.running)
    finally:
        kill_tree(driver.process.pid)
        driver.wait()

    def rerun():
        # As if the lease of the last run had expired.
        s3_server.files.delete_dir_contents(f"{bucket[6:]}/_forebay/orders/_lock", missing_dir_ok=True)
        return asyncio.create_task(asyncio.to_thread(run_job, spark, *job, bucket))

    interrupted = rerun()
    await in_next_batch(mirror, s3_server, bucket, lambda: not interrupted.done())
    s3_server.kill()
    await asyncio.to_thread(s3_server.start)
    await interrupted  # it may or may not outlast the outage

    assert not (await rerun()).failures
    table = ds.dataset(bucket.removeprefix("s3a://"), filesystem=s3_server.files, partitioning="hive").to_table()
    assert sorted(table["body"].to_pylist()) == numbered(MESSAGES)
    assert await depth(mirror) == 0
    assert sum(key.endswith(".parquet") for key in s3_server.keys(bucket)) == len(table["date"].unique())


def test_a_wrong_credential_fails_before_the_queue_is_claimed(spark, store, bucket, monkeypatch):
    queue = store.new_queue()
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    with pytest.raises(StorageError, match="AWS_SECRET_ACCESS_KEY"):
        run_job(spark, "archive", "--store", store.server.address, "--queue", queue, "--output", bucket)
    assert store.status(queue).claimed_by == ""
