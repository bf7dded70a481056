"""A continuous archive, its backfill and its replay."""

import asyncio
from collections import Counter
from functools import partial
from typing import Any

from support.workload.system.clients import AmqpClient
from support.workload.system.feature import Feature, running
from support.workload.system.installation import until
from support.workload.system.ledger import Arrival, number_of

WITHOUT_JVM = """
import sys
from forebay.hosting import archives

archives.COMMAND = (sys.executable, "-m", "support.programs.supervised_without_jvm")
"""


class Archive(Feature):
    """The telemetry example's archive reads pika's transient messages from a queue that a policy would trim."""

    destinations = ("table",)
    exactly_once = ("table",)

    async def install(self) -> None:
        self.table = self.site.data / "volumes/lake/plant"
        self._recorded = Counter[bytes]()
        readings = await self.site.example("telemetry", "StoreQueue", "readings")
        self.site.add(readings, storeRef={"name": "main"})
        self.site.add_to_store("StoreQueue", "again", bindings=["plant.again.temperature"])
        self.site.define_policy("/", "readings", {"max-length": 5})
        job = await self.site.example("telemetry", "Compaction", "archive")
        archive = {"queues": ["readings"], "format": "delta", "bodySchema": "number BIGINT", "interval": "1s"}
        self.site.add(job, targetRef={"kind": "Store", "name": "main"}, archive=archive)

    async def prepare(self) -> None:
        async def is_claimed() -> None:
            assert (await self.queue("readings")).claimed_by, "the archive does not claim its queue"

        await until(is_claimed)

    async def send(self) -> None:
        await self.publish(partial(AmqpClient, self.site), "readings")

    async def finish(self) -> None:
        await self._record_rows()
        self.ledger.assert_balanced("table")

    async def backfill(self) -> None:
        await self._record_rows()
        await self.site.command("spark", "backfill", "--output", self.table, "--schema", "twice BIGINT", "--cores", 1)
        for row in await self._rows():
            number = number_of(row["body"])
            assert (row["number"], row["twice"]) == (number, 2 * number), f"the backfill has left {row}"

    async def replay(self) -> None:
        """Replay the table to an address that the archive's own queue is bound to as well."""
        await self._record_rows()
        for body in self._recorded:
            self.ledger.expect(["again"], body, ["headers"])
            self.ledger.confirm(["again"], body)
        options = ["--input", self.table, "--routing-key", "plant.again.temperature", "--cores", 1]
        await self.site.command("spark", "replay", "--store", self.site.address(), *options)
        async with running(self.receive(partial(self.consumer, self.site), "again", "again")):
            await self.until_arrived("again")
            await self.until_empty("again")

    async def _record_rows(self) -> None:
        await self.until_empty("readings")
        rows = await self._rows()
        bodies = Counter(row["body"] for row in rows)
        headers = {row["body"]: dict(row["headers"]) for row in rows}
        lost = self._recorded - bodies
        assert not lost, f"the table has lost the messages {sorted(map(number_of, lost))}"
        for body in (bodies - self._recorded).elements():
            self.ledger.receive("table", Arrival(body, {"headers": headers[body]}))
        self._recorded = bodies

    async def _rows(self) -> list[dict[str, Any]]:
        return await asyncio.to_thread(self._read)

    def _read(self) -> list[dict[str, Any]]:
        # Imported here, because most seeds have no table.
        import pyarrow as pa
        from deltalake import DeltaTable, QueryBuilder

        query = QueryBuilder().register("messages", DeltaTable(self.table))
        return pa.table(query.execute("SELECT * FROM messages ORDER BY position").read_all()).to_pylist()


class ArchiveWithoutJvm(Archive):
    """The same job, which runs its tasks in its own process instead of Spark."""

    async def install(self) -> None:
        self.site.up_patch = WITHOUT_JVM
        await super().install()
