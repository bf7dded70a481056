"""The job `archive` on S3 while processes are killed. Starting them takes long, so one run suffers several faults."""

import asyncio
import json
import os
import sys
from contextlib import suppress
from http import HTTPStatus

import pytest

from forebay.client import make_message
from forebay.common.errors import ServiceError
from forebay_spark.archive import delete_rows
from forebay_spark.archive.delta.log import DeltaLog
from forebay_spark.archive.destination import Destination
from forebay_spark.errors import StorageError
from forebay_spark.runtime.locations import Location
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.processes import Running
from support.spark.archives import committed_bodies, run_archive, table_rows
from support.spark.cluster import LocalCluster, executors_of, kill_tree
from support.spark.delaying_proxy import delaying_proxy
from support.spark.jobs import run_job
from support.spark.ledgers import overwriting
from support.spark.queues import numbered

pytestmark = pytest.mark.slow

BATCH = 100
SECONDS = 600


@pytest.fixture
def start(tmp_path):
    """Start a program of `support.programs`, which is killed after the test."""
    started = []

    def start(program, *arguments, **variables):
        environment = {**os.environ, "PYTHONPATH": str(CHECKOUT / "tests"), **variables}
        command = [sys.executable, "-m", f"support.programs.{program}", *arguments]
        started.append(Running(command, tmp_path / f"{len(started)}.log", environment))
        return started[-1]

    yield start
    for each in started:
        if each.running:
            kill_tree(each.process.pid)
        each.wait()


async def while_running(job, check):
    """Wait for a condition, but not beyond the end of a job."""

    def checked():
        if not job.running:
            raise RuntimeError(job.tail())
        return check()

    await eventually(checked, within=SECONDS, every=0.1)


@pytest.mark.parametrize("kind", ["parquet", "delta"])
def test_the_delayed_commit_of_a_killed_run_is_refused(store, s3_server, bucket, start, kind):
    def is_commit(requests):
        written = [request for request in requests if request.startswith("PUT ")]
        commits = requests[-1] in written[-1:] and ("_delta_log/0" in requests[-1] or "progress.json" in requests[-1])
        return commits and any("/lake/queue" in request for request in written)

    queue, lake = store.new_queue(), f"{bucket}/lake"
    store.publish(queue, numbered(4))
    job = "--store", store.server.address, "--queue", queue, "--output", lake, "--format", kind
    with delaying_proxy(s3_server.endpoint, is_commit) as proxy:
        first = start("without_jvm", "archive", *job, "--max-rows-per-batch", 2, AWS_ENDPOINT_URL=proxy.endpoint)
        store.run(while_running(first, proxy.has_whole_request))
        first.kill()
        # As if its lease had expired.
        s3_server.files.delete_dir_contents(f"{bucket[6:]}/lake/_forebay/{queue}/_lock", missing_dir_ok=True)
        assert not run_archive(*job).failures
        assert proxy.deliver() == HTTPStatus.PRECONDITION_FAILED

    assert not run_archive(*job, "--allow-data-loss").failures
    assert (committed_bodies(lake), store.bodies(queue)) == (numbered(4), [])
    assert run_job(None, "convert-archive", "--output", lake).values["rows"] == 4
    assert table_rows(lake, "body") == [(body,) for body in numbered(4)]


def test_batch_and_deletion_that_an_optimize_overwrites_are_repeated(store, bucket, monkeypatch):
    def archive(bodies):
        store.publish(queue, bodies)
        assert not run_archive(*job, "--format", "delta", "--file-size", "1KiB", "--max-rows-per-batch", 1).failures

    queue, lake = store.new_queue(), f"{bucket}/lake"
    job = "--store", store.server.address, "--queue", queue, "--output", lake
    table = Destination.open(Location.parse(lake), None)
    monkeypatch.setattr(DeltaLog, "checkpoint", lambda _: table.root / "none")  # it would keep the job's commits
    archive([b"a", b"b"])
    with overwriting(table, lambda other: other.optimize.compact()):
        archive([b"c"])
    assert (committed_bodies(lake), store.bodies(queue)) == ([b"a", b"b"], [])
    archive([b"d"])
    with overwriting(table, lambda other: other.optimize.compact()):
        assert delete_rows(lake, "try_cast(body AS STRING) = 'a'") == 1
    assert committed_bodies(lake) == [b"a", b"b", b"c", b"d"]
    archive([b"e"])
    assert committed_bodies(lake) == [b"b", b"c", b"d", b"e"]


@pytest.mark.long("further faults, with JVMs of their own")
@pytest.mark.timeout(900)
def test_two_live_writers_archive_each_message_once_through_an_outage_and_a_kill(store, s3_server, bucket, start):
    def publish_and_wait(job, left):
        published.extend(bodies := numbered(len(published) + 2 * BATCH, len(published)))
        store.publish(queue, bodies)
        store.run(while_running(job, lambda: store.status(queue).ready <= left))

    queue, published = store.new_queue(), []
    job = "--store", store.server.address, "--queue", queue, "--output", bucket, "--format", "delta"
    one = start("without_jvm", "archive", *job, "--interval", "1s", "--max-rows-per-batch", BATCH)
    other = start("without_jvm", "archive", *job, "--interval", "1s", "--max-rows-per-batch", 70)
    for _ in range(SECONDS):
        publish_and_wait(one, BATCH)
        if all("at a time" in each.log.read_text() for each in (one, other)):  # each has displaced the other
            break
    publish_and_wait(one, BATCH)
    s3_server.kill()
    s3_server.start()
    publish_and_wait(other, BATCH)
    other.kill()
    publish_and_wait(one, 0)

    assert one.stop(SECONDS) == 0, one.tail()
    assert json.loads(one.tail(1))["figures"]["messagesLost"] == 0
    assert committed_bodies(bucket) == published


@pytest.mark.long("further faults, with JVMs of their own")
@pytest.mark.timeout(1500)
async def test_each_message_is_archived_once_despite_killed_executor_primary_and_driver(pods, bucket, start, tmp_path):
    async def has_at_most(count):
        with suppress(ServiceError):
            async with mirror.client() as client:
                return (await client.queue("orders")).status.ready <= count

    async def publish_and_wait():
        """Return when the job is between the first and the last batch of new messages, or beyond."""
        published.extend(bodies := numbered(len(published) + 2 * BATCH, len(published)))
        async with pods.primary.client() as client, client.publisher() as publisher:
            await publisher.send([make_message("orders", body) for body in bodies])
        await while_running(driver, lambda: has_at_most(BATCH))

    cluster, mirror, published = LocalCluster(tmp_path), pods.mirrors()[0], numbered(1)
    async with pods.primary.client() as client, client.publisher() as publisher:
        await publisher.send([make_message("orders", published[0])])
    job = ["--store", mirror.address, "--queue", "orders", "--max-rows-per-batch", str(BATCH), "--output"]
    outputs = [str(cluster.disk / "archive"), "--format", "parquet"], [bucket, "--format", "delta", "--interval", "1s"]
    runs = [json.dumps(["archive", *job, *output]) for output in outputs]
    driver = start("spark_jobs", cluster.master, json.dumps(cluster.conf), *runs, **cluster.environment)

    # A local path is another disk on each executor.
    await while_running(driver, lambda: '"job"' in driver.log.read_text())
    assert "mount the same volume" in driver.log.read_text(), driver.tail()

    await publish_and_wait()
    [executor] = executors_of(driver.process.pid)
    kill_tree(executor.pid)

    await publish_and_wait()
    primary = pods.holder
    await pods.primary.kill()
    await pods.wait_for_failover(primary)

    await publish_and_wait()
    kill_tree(driver.process.pid)

    assert not (await asyncio.to_thread(run_archive, *job, bucket)).failures
    assert committed_bodies(bucket) == published
    assert await has_at_most(0)


@pytest.mark.parametrize("kind", ["parquet", "delta"])
def test_a_wrong_credential_fails_before_the_queue_is_claimed(store, bucket, monkeypatch, kind):
    queue = store.new_queue()
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "wrong")
    with pytest.raises(StorageError, match="AWS_SECRET_ACCESS_KEY"):
        run_archive("--store", store.server.address, "--queue", queue, "--output", bucket, "--format", kind)
    assert store.status(queue).claimed_by == ""
