"""The job `archive` beside killed, delayed and live runs of itself, without Spark."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from unittest.mock import patch

import pytest

from forebay_spark.archive.tasks import MergeTask, run_here
from forebay_spark.storage import ConflictError
from forebay_spark.storage.local import LocalStorage
from support.spark.archives import Killed, committed_bodies, run_archive
from support.spark.queues import numbered
from support.suite.cases import long_except

pytestmark = pytest.mark.slow


class DelayingStorage:
    """A fake network: the run dies when it sends one of its writes, and that write arrives with `deliver`."""

    def __init__(self, writes: int) -> None:
        self._storage = LocalStorage()
        self._writes = writes
        self._delayed = None

    def __getattr__(self, name):
        method = getattr(self._storage, name)
        return partial(self.send, method) if name in ("replace", "delete") else method

    def move(self, source, target):
        # A server can have read the source of a copy long before it writes the target.
        self.send(self._storage.write, target, self._storage.read(source))
        self.delete(source)

    def send(self, write, *arguments, **options):
        if self._writes == 0:
            self._delayed = self._delayed or partial(write, *arguments, **options)
            raise Killed
        self._writes -= 1
        return write(*arguments, **options)

    def deliver(self):
        with suppress(ConflictError):
            self._delayed()


@pytest.mark.parametrize("kind", ["parquet", "delta"])
@pytest.mark.parametrize("arrival", long_except(["after"], ["before", "after"], "a further order of the writes"))
def test_each_message_is_archived_once_whichever_write_arrives_late(store, tmp_path, kind, arrival):
    """The write arrives before or after the next run, which divides the messages differently."""
    queue = store.new_queue()
    for writes in itertools.count():
        output, storage = tmp_path / str(writes), DelayingStorage(writes)
        archive = partial(run_archive, "--store", store.server.address, "--queue", queue, "--output", output)
        store.call(lambda client: client.release(queue))
        store.publish(queue, numbered(2))
        with suppress(Killed):
            archive("--format", kind, "--max-rows-per-batch", 4, storage=storage)
            break
        if arrival == "before":
            storage.deliver()
        assert set(committed_bodies(output) + store.bodies(queue)) == set(numbered(2)), writes
        store.publish(queue, numbered(3, 2))

        assert not archive("--file-size", "1KiB" if writes % 2 else "1MiB").failures, writes
        if arrival == "after":
            storage.deliver()
            assert committed_bodies(output) == numbered(3), writes
            assert not archive().failures, writes
        assert (committed_bodies(output), store.bodies(queue)) == (numbered(3), []), writes
    assert writes >= 5


@pytest.fixture
def unlocked():
    """As if every lease had expired."""
    with patch("fcntl.flock"):
        yield


@pytest.mark.usefixtures("unlocked")
@pytest.mark.parametrize("kind", ["parquet", "delta"])
@pytest.mark.parametrize("paused_in", ["batch", "merge"])
def test_a_run_that_was_overtaken_while_its_tasks_ran_commits_nothing(store, tmp_path, kind, paused_in):
    queue = store.new_queue()
    archive = partial(run_archive, "--store", store.server.address, "--queue", queue, "--output", tmp_path)
    store.publish(queue, numbered(4))
    overtaken = []

    def run_and_pause(tasks):
        results = run_here(tasks)
        if isinstance(tasks[0], MergeTask) == (paused_in == "merge") and not overtaken:
            store.publish(queue, numbered(6, 4))
            overtaken.append(archive())
        return results

    result = archive("--format", kind, "--max-rows-per-batch", 8, run_tasks=run_and_pause)

    assert (overtaken[0].failures, result.values["filesCompacted"]) == ([], 0)
    assert (committed_bodies(tmp_path), store.bodies(queue)) == (numbered(6), [])


def test_run_overtaken_by_another_reports_a_conflict_instead_of_data_loss(store, tmp_path):
    def run_late(tasks):
        archive()
        return run_here(tasks)

    queue = store.new_queue()
    archive = partial(run_archive, "--store", store.server.address, "--queue", queue, "--output", tmp_path)
    store.publish(queue, numbered(2))
    (failure,) = archive("--format", "delta", run_tasks=run_late).failures
    assert "another run is archiving this queue" in failure
    assert store.status(queue).claimed_by


def test_jobs_that_create_and_fill_one_table_at_the_same_time_all_succeed(store, tmp_path):
    queues, start = [store.new_queue() for _ in range(3)], threading.Barrier(3)
    for index, queue in enumerate(queues):
        store.publish(queue, numbered(4 * index + 4, 4 * index))

    def archive(queue):
        start.wait(60)
        job = "--store", store.server.address, "--queue", queue, "--output", tmp_path, "--max-rows-per-batch", 1
        return run_archive(*job, "--format", "delta", "--schema", "id INT").failures

    with ThreadPoolExecutor(3) as pool:
        assert list(pool.map(archive, queues)) == [[], [], []]
    assert committed_bodies(tmp_path) == numbered(12)


def test_delta_commit_whose_response_was_lost_is_not_duplicated(store, tmp_path):
    def commit_and_fail(storage, file, *arguments):
        version = commit(storage, file, *arguments)
        if file.parent.name == "_delta_log":
            raise ConflictError.at(file)  # as S3 answers the client's retry
        return version

    commit, queue = LocalStorage.replace, store.new_queue()
    store.publish(queue, numbered(4))
    job = "--store", store.server.address, "--queue", queue, "--output", tmp_path, "--max-rows-per-batch", 2
    with patch.object(LocalStorage, "replace", commit_and_fail):
        result = run_archive(*job, "--format", "delta")
    assert (result.failures, result.values["rows"], committed_bodies(tmp_path)) == ([], 4, numbered(4))
