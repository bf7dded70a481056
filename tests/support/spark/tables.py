"""A queue with a Delta table, and short forms of the jobs on it."""

import json
from dataclasses import replace

from forebay_spark.__main__ import build_parser
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.tasks import run_here
from forebay_spark.jobs.backfill import backfill
from support.spark.archives import delta_table, run_archive


class QueueTable:
    def __init__(self, store, path):
        self.store = store
        self.queue = store.new_queue()
        self.path = path
        self.source = "--store", store.server.address, "--queue", self.queue

    @property
    def delta(self):
        return delta_table(self.path)

    def publish(self, *documents, **fields):
        self.store.publish(self.queue, [json.dumps(each).encode() for each in documents], **fields)

    def archive(self, *options, **changes):
        """Run the job, which must succeed, and return its figures."""
        result = run_archive(*self.source, "--output", self.path, "--format", "delta", *options, **changes)
        assert not result.failures, result.failures
        return result.values

    def backfill(self, *arguments, **changes):
        options = build_parser(["backfill"]).parse_args(["backfill", "--output", str(self.path), *arguments])
        return backfill(options, replace(Destination.open(options.output, None), **changes))

    def rows(self, *columns):
        """Return some columns in the order of the queue."""
        table = self.delta.to_pyarrow_dataset().to_table().sort_by("position")
        return [tuple(row.values()) for row in table.select(columns).to_pylist()]


def before_first_commit(action):
    """Return a task runner that does something after its first tasks, as another writer could."""
    pending = [action]

    def run(tasks):
        results = run_here(tasks)
        while pending:
            pending.pop()()
        return results

    return run
