"""compact-spill is atomic per owner, if a worker or the server is killed between a copy and its commit."""

import os
import signal
from collections.abc import Mapping
from contextlib import suppress
from unittest.mock import patch

import pytest
from py4j.protocol import Py4JError
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from redis import Redis

from forebay.spill.compaction import Compactor
from forebay.spill.keys import Kind
from forebay_spark.compaction.owners import compact_owners
from forebay_spark.jobs import compact_spill
from forebay_spark.runtime.result import JobResult
from forebay_spark.runtime.spark_errors import SPARK_FAILURES
from support.common.environment import SCALE
from support.common.eventually import eventually
from support.peers.valkey import Valkey
from support.spark.jobs import cancelled_jobs, run_job
from support.spill.contents import UID, Contents, entries, fill, token
from support.spill.strategies import EPOCH

pytestmark = pytest.mark.slow

OWNERS = [f"peer{number}" for number in range(3 * SCALE)]
INTERRUPTED = OWNERS[-1]
ARTICLES = 800

Data = Mapping[Kind, list[bytes]]


def initial_contents() -> Contents:
    """Return two segments that contain each article three times."""
    rows = [
        (b"%d-%d" % (EPOCH + number, again), token(number, seq=number, arrival=EPOCH + number))
        for number in range(ARTICLES)
        for again in range(3)
    ]
    return {Kind.BACKLOG: [rows[:1000], rows[1000:]]}


BEFORE = {
    Kind.BACKLOG: [data for segment in initial_contents()[Kind.BACKLOG] for _, data in segment],
    Kind.DEFERRED: [],
}
AFTER = {Kind.BACKLOG: BEFORE[Kind.BACKLOG][::3], Kind.DEFERRED: []}


@pytest.fixture
def filled(client: Redis) -> Redis:
    """Fill the spill with many uncompacted owners."""
    for owner in OWNERS:
        fill(client, owner, initial_contents())
    return client


def data(client: Redis, owner: str) -> Data:
    return {kind: [entry for _, entry in rows] for kind, rows in entries(client, owner).items()}


def all_or_nothing(client: Redis) -> int:
    """Assert that no owner is partly compacted, and return the number of compacted owners."""
    states = [data(client, owner) for owner in OWNERS]
    assert all(state in (BEFORE, AFTER) for state in states)
    return states.count(AFTER)


async def settled(client: Redis) -> None:
    """Wait until no owner is partly compacted. A task may run briefly after its job has failed."""
    await eventually(lambda: all_or_nothing(client) >= 0)


def run(spark: SparkSession, valkey: Valkey) -> JobResult:
    return run_job(spark, "compact-spill", "--uid", UID, "--url", valkey.url)


def kill_before_commit(pid: int | None = None):
    """Make the task of `INTERRUPTED` kill a process, by default its own, once it has written its new streams."""

    def compact_and_kill(task, owners):
        commit = Compactor.commit

        def kill_and_commit(*arguments):
            os.kill(pid or os.getpid(), signal.SIGKILL)
            return commit(*arguments)

        for owner in owners:
            with patch.object(Compactor, "commit", kill_and_commit if owner == INTERRUPTED else commit):
                yield from compact_owners(task, [owner])

    return patch.object(compact_spill, "compact_owners", compact_and_kill)


async def test_compaction_is_atomic_and_can_be_rerun_after_an_executor_is_killed(spark, filled, valkey) -> None:
    with kill_before_commit(), pytest.raises(Py4JError):
        run(spark, valkey)
    await settled(filled)
    assert data(filled, INTERRUPTED) == BEFORE

    assert run(spark, valkey).failures == ()
    assert all_or_nothing(filled) == len(OWNERS)


async def test_compaction_is_atomic_and_can_be_rerun_after_redis_is_killed(spark, filled, valkey) -> None:
    try:
        with kill_before_commit(valkey.pid), suppress(Py4JError, PySparkException):
            assert run(spark, valkey).failures
    finally:
        await valkey.kill()
        await valkey.start()
    await settled(filled)
    assert data(filled, INTERRUPTED) == BEFORE

    assert run(spark, valkey).failures == ()
    assert all_or_nothing(filled) == len(OWNERS)


@pytest.mark.parametrize("has_survey", [True, False], ids=["survey", "rewrite"])
def test_cancellation_ends_the_compaction_of_large_backlogs(spark, filled, valkey, monkeypatch, has_survey) -> None:
    if not has_survey:
        monkeypatch.setattr("forebay_spark.compaction.split._summarize", lambda *_: iter([None]))
    with cancelled_jobs(spark), pytest.raises(SPARK_FAILURES, match="SPARK_JOB_CANCELLED"):
        run_job(spark, "compact-spill", "--uid", UID, "--url", valkey.url, "--task-bytes", "20KB")
    assert all_or_nothing(filled) == 0
