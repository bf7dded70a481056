"""The movers into and out of an archive. They run their tasks in this process, without a JVM."""

import asyncio
import errno
import os
import shutil
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch
from urllib.parse import unquote

from forebay.runtime.host import cancel_and_wait
from support.common.eventually import eventually
from support.common.sync_recorder import recorded_syncs
from support.movers.base import GRACE_SECONDS, ROOM, Mover
from support.spark.archives import Killed, committed_files, read_file, run_archive
from support.spark.jobs import run_job
from support.spark.table_streams import TableQuery


class TableMover(Mover):
    """The tenants share one archive."""

    format = "delta"

    @property
    def table(self) -> Path:
        return self.directory / "lake" / "table"

    async def archive(self) -> bool:
        options = "--store", self.source.address, "--queue", self.queue, "--output", self.table, "--format", self.format
        return not (await asyncio.to_thread(run_archive, *options)).failures


class DeltaArchive(TableMover):
    code = "spark/forebay_spark/archive"

    async def refuse(self):
        self._fault = self._fill_disk

    async def accept(self):
        self._fault = lambda file: None

    def _fill_disk(self, file):
        if _is_data(file):
            raise OSError(errno.ENOSPC, "No space left on device")

    def _die_in_commit(self, file):
        """Fail every sync from that of the first record after the data."""
        self._has_data |= _is_data(file)
        self._is_dead |= self._has_data and file.is_file() and not _is_data(file)
        if self._is_dead:
            raise Killed

    async def run(self):
        def sync(descriptor):
            self._fault(Path(f"/proc/self/fd/{descriptor}"))
            self._syncs.sync(descriptor)

        self.table.parent.mkdir(exist_ok=True)
        with recorded_syncs(self.table.parent) as self._syncs, patch.object(os, "fsync", sync):
            return await self.archive()

    async def arrived(self):
        directory = f"queue={self.queue}"
        files = [file for file in committed_files(self.table) if directory in unquote(str(file.path)).split("/")]
        rows = [row for file in files for row in read_file(file).to_pylist()]
        return [row["body"] for row in sorted(rows, key=lambda row: row["position"])]

    async def lose_power(self):
        durable = self._syncs.copy_durable(self.directory / "durable")
        shutil.rmtree(self.table.parent)
        durable.rename(self.table.parent)

    async def run_into_crash(self, *, loses_power):
        self._has_data = self._is_dead = False
        self._fault = self._die_in_commit
        with suppress(Killed):
            await self.run()
        assert self._is_dead, "the data or the commit was not synced"
        assert await self.waiting() == len(self.bodies)
        await self.accept()
        if loses_power:
            await self.lose_power()


class ParquetArchive(DeltaArchive):
    format = "parquet"


def _is_data(file: Path) -> bool:
    return file.is_file() and file.read_bytes().startswith(b"PAR1")


class FakeSpark:
    """Runs the tasks of `parallelize` as one partition."""

    def __init__(self):
        self.sparkContext = self

    def parallelize(self, items, _):
        return SimpleNamespace(mapPartitions=lambda task: SimpleNamespace(collect=lambda: list(task(items))))


class ArchiveReplay(TableMover):
    code = "spark/forebay_spark/replay"
    removes = False

    async def fill_source(self):
        await super().fill_source()
        assert await self.archive()

    async def run(self):
        options = "--store", self.target.address, "--input", self.table, "--queue", self.queue, "--run-id", self.name
        options += "--routing-key", self.name  # in the virtual host of each message
        return not (await asyncio.to_thread(run_job, FakeSpark(), "replay", *options)).failures


class HistoryStream(TableMover):
    """Reads the first messages from the table, and the others from their queue. The sink is a list.

    Spark keeps the sink and the checkpoint durable, so it is the source that crashes here.
    """

    code = "spark/forebay_spark/history"
    removes = False

    async def load(self):
        self._sink = []
        self._checkpoint = None
        self._refused_tasks = []
        self._is_refused = False
        await self.source.configure(self.queue)
        await self.source.publish(self.queue, self.bodies[:ROOM])
        assert await self.archive()
        await self.source.publish(self.queue, self.bodies[ROOM:])

    async def refuse(self):
        self._is_refused = True

    async def accept(self):
        """Also archive the messages, so that the recorded batch no longer finds them where it was planned."""
        self._is_refused = False
        assert await self.archive()

    async def run(self):
        return await asyncio.to_thread(self._run)

    def _run(self):
        query = TableQuery(self.table, queues=self.queue, store=self.source.address)
        query.start, query.end = self._checkpoint or (query.start, query.end)
        try:
            tasks = query.tasks() or query.plan()
            if self._refused_tasks:  # Spark repeats either the tasks, or their planning after a restart.
                assert query.rows(self._refused_tasks) == query.rows(tasks)
            self._refused_tasks = tasks if self._is_refused else []
            while query.start != query.end and not self._is_refused:
                self._sink += [row["body"] for row in sorted(query.rows(tasks), key=lambda row: row["position"])]
                tasks = query.plan()
        finally:
            self._checkpoint = query.start, query.end
            query.reader.stop()
        return query.start == query.end

    async def arrived(self):
        return self._sink

    async def lose_power(self):
        await self.source.crash(loses_power=True)

    async def run_into_crash(self, *, loses_power):
        """Read while a message is not durable yet. After a power loss, the next one may get its position."""
        unconfirmed = f"unconfirmed in {self.name}".encode()
        self.source.syncs.hold(unconfirmed)
        publishing = asyncio.ensure_future(self.source.publish(self.queue, [unconfirmed]))
        await eventually(self.source.syncs.is_holding)
        await cancel_and_wait(publishing)
        run = asyncio.ensure_future(self.run())
        await asyncio.wait([run], timeout=GRACE_SECONDS)
        await self.source.crash(loses_power=loses_power)
        await run
        await self.source.publish(self.queue, [b"next"])
        self.bodies += [b"next"] if loses_power else [unconfirmed, b"next"]
