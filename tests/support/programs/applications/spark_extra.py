"""Runs the jobs that spark_versions.py leaves out, and then that program with the same arguments and session.

It needs an Outfeed's data in `.forebay`, and the empty queue `readings` in the Store. The jobs on tables and the
connector run on LIGHT_PYTHON, which has only what the manual installs on executors.
"""

import asyncio
import os
import runpy
import sys
from pathlib import Path

from forebay.client import Store
from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.archive import delete_rows
from forebay_spark.connector import register
from forebay_spark.runtime.session import spark_session

STORE, DIRECTORY = sys.argv[1], Path(sys.argv[2])


def run_job(spark, line, *arguments):
    words = [*line.split(), *arguments]
    result = load_job(words[0]).run(build_parser(words[:1]).parse_args(words), spark)
    assert not result.failures, result.failures
    return result


async def publish(*readings):
    async with Store.connect(STORE) as store:
        for watts in readings:
            await store.publish("readings", b'{"watts": %d}' % watts)


async def lose(*readings):
    await publish(*readings)
    async with Store.connect(STORE) as store:
        await store.release("readings")
        await store.purge("readings")


def archive_with_a_gap(spark):
    archive = f"archive --store={STORE} --queue=readings --output=lake"
    asyncio.run(publish(10, 20))
    run_job(spark, archive, "--format=parquet")
    asyncio.run(lose(30, 40, 50))
    run_job(spark, archive, "--allow-data-loss")


def stream_table(spark):
    register(spark)
    rows = []
    table = spark.readStream.format("forebay.table").options(store=STORE, columns="watts").load(str(DIRECTORY / "lake"))
    writer = table.writeStream.foreachBatch(lambda batch, _: rows.extend(batch.collect()))
    query = writer.trigger(availableNow=True).start(checkpointLocation=str(DIRECTORY / "lake-checkpoint"))
    query.awaitTermination()
    return sorted(row.watts for row in rows)


def write_stream(spark):
    rows = spark.readStream.format("forebay.table").options(columns="body").load(str(DIRECTORY / "lake"))
    writer = rows.writeStream.format("forebay.store").options(store=STORE, address="readings")
    writer.trigger(availableNow=True).start(checkpointLocation=str(DIRECTORY / "write-checkpoint")).awaitTermination()
    queued = spark.read.format("forebay.store").options(store=STORE, queues="readings").load().collect()
    assert [row.body for row in queued] == [b'{"watts": 60}', b'{"watts": 20}'], queued


with spark_session("extra", 1, conf={"spark.python.authenticate.socketTimeout": "120s"}) as spark:
    run_job(spark, "verify-messages --data=.forebay/outfeed/default.hub")
    run_job(spark, "compact-outcomes --outcomes=.forebay/outfeed/default.hub/outcomes --to=outcomes")
    run_job(spark, "feed-report --outcomes=outcomes --to=report.html")

    spark.sparkContext.pythonExec = os.environ["LIGHT_PYTHON"]
    archive_with_a_gap(spark)
    converted = run_job(spark, "convert-archive --output=lake").values
    assert converted["rows"] == 2, converted
    gaps = run_job(spark, "gaps --output=lake").details["recorded"]
    assert [(gap["queue"], gap["messages"]) for gap in gaps] == [("readings", 3)], gaps
    run_job(spark, "backfill --output=lake", "--schema=watts INT")
    asyncio.run(publish(60))
    streamed = stream_table(spark)
    assert streamed == [10, 20, 60], streamed  # two backfilled rows, and a message that is still in the queue
    assert delete_rows("lake", "watts = 10", spark=spark) == 1
    write_stream(spark)
    runpy.run_path(str(Path(__file__).with_name("spark_versions.py")), run_name="__main__")
