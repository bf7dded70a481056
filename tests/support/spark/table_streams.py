"""A stand-in for Spark's micro-batch loop over the source `forebay.table`."""

import json
import pickle

from pyspark.sql.datasource import CaseInsensitiveDict

from forebay_spark.history.reader import TableReader
from forebay_spark.history.source import TableSource


class TableQuery:
    """Calls a reader as Spark does. `start` and `end` are its checkpoint."""

    def __init__(self, path, **options):
        self._options = {"path": path, **options}
        self.restart()
        self.start = self.end = self.reader.initialOffset()

    def restart(self, **changes):
        """Continue with a new reader. None removes an option."""
        if hasattr(self, "reader"):
            self.reader.stop()
        self._options |= changes
        options = CaseInsensitiveDict({name: str(value) for name, value in self._options.items() if value is not None})
        self.reader = TableReader(options, TableSource(options).schema())

    def plan(self):
        """Record the next batch, and return its tasks."""
        end = self.reader.latestOffset(self.end, self.reader.getDefaultReadLimit())
        self.start, self.end = self.end, json.loads(json.dumps(end))
        return self.tasks()

    def tasks(self):
        """Return the tasks of the recorded batch."""
        return pickle.loads(pickle.dumps(self.reader.partitions(self.start, self.end)))  # noqa: S301

    def rows(self, tasks):
        return [row for task in tasks for batch in self.reader.read(task) for row in batch.to_pylist()]

    def ids(self, tasks):
        return sorted(row["id"] for row in self.rows(tasks))

    def batch(self):
        """Run the next batch, and return its column `id`."""
        return self.ids(self.plan())

    def batches(self):
        """Run batches until there is no new one, and return those with rows."""
        found = [self.batch()]
        while self.start != self.end:
            found.append(self.batch())
        return [ids for ids in found if ids]
