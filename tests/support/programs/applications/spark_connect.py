"""Makes the manual's Spark calls through Spark Connect. Arguments: its URL, a Store, and a table of 100 rows."""

import json
import logging
import sys
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from pyspark import TaskContext
from pyspark.sql import SparkSession
from pyspark.sql import functions as sql

from forebay_spark.archive import delete_rows, read_archive
from forebay_spark.archive.erasure import scanning
from forebay_spark.archive.tasks import SparkRunner
from forebay_spark.connector import start_session

URL, STORE, TABLE = sys.argv[1:]


def stream(reader, name):
    writer = reader.writeStream.format("memory").queryName(name).option("checkpointLocation", f"{Path.cwd()}/{name}")
    query = writer.trigger(availableNow=True).start()
    query.awaitTermination()
    return {"rows": spark.table(name).count(), "lag": json.loads(query.lastProgress.sources[0].latestOffset)["lag"]}


def interrupted_deletion():
    """Interrupt a deletion while it searches, and return the name of its error."""
    with ThreadPoolExecutor() as pool:
        deletion = pool.submit(delete_rows, TABLE, "id >= 0", spark=spark)
        while not wait([deletion], timeout=0.2).done:
            spark.interruptAll()
        return type(deletion.exception()).__name__


logging.basicConfig(filename="calls.log")
scanning.log.setLevel(logging.INFO)
scanning.MIN_ROWS = 1
spark = start_session(SparkSession.builder.remote(URL))
clicks = spark.range(20_000, numPartitions=1).selectExpr("cast(id AS string) AS body")
clicks.write.format("forebay.store").options(store=STORE, address="clicks").mode("append").save()
queued = spark.read.format("forebay.store").options(store=STORE, queues="clicks").load()
seen = {
    "rows by task": [count for _, count in queued.groupBy(sql.spark_partition_id()).count().collect()],
    "queue stream": stream(spark.readStream.format("forebay.store").options(store=STORE, queues="clicks").load(), "a"),
    "table stream": stream(spark.readStream.format("forebay.table").load(TABLE), "b"),
    "deleted": [delete_rows(TABLE, "id < 10"), delete_rows(TABLE, "id < 55", spark=spark)],
    "interrupted": interrupted_deletion(),
    "tasks": SparkRunner(spark)([lambda: TaskContext.get().partitionId()] * 8),
    "archived": read_archive(spark, TABLE).count(),
    "log": Path("calls.log").read_text(),
}
Path("seen.json").write_text(json.dumps(seen))
