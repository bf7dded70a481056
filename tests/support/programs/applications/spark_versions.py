"""Uses the connector, archive and replay in one session. Arguments: a Store, and a directory for seen.json."""

import json
import sys
from pathlib import Path

from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.connector import register
from forebay_spark.runtime.session import spark_session

STORE, DIRECTORY = sys.argv[1], Path(sys.argv[2])


def run_job(spark, name, *arguments):
    result = load_job(name).run(build_parser([name]).parse_args([name, f"--store={STORE}", *arguments]), spark)
    assert not result.failures, result.failures
    return result.values["rows"]


def bodies(spark):
    rows = spark.read.format("forebay.store").options(store=STORE, queues="orders").load().collect()
    return [row.body.decode() for row in rows]


def stream(spark):
    """Read a queue of its own, because the archive keeps its claim on `orders`."""
    seen = []
    try:
        messages = spark.readStream.format("forebay.store").options(store=STORE, queues="clicks", readOnly=False).load()
        writer = messages.writeStream.foreachBatch(lambda batch, _: seen.append(batch.count()))
        writer.option("checkpointLocation", str(DIRECTORY / "checkpoint")).trigger(
            availableNow=True
        ).start().awaitTermination()
    except Exception as error:  # noqa: BLE001 - the test checks it
        return str(error)
    return sum(seen)


def has_server_dependencies(_):
    from importlib.util import find_spec

    return any(map(find_spec, ("pydantic", "pandas")))


with spark_session("versions", 1) as spark:
    register(spark)
    orders = spark.range(3, numPartitions=1).selectExpr("cast(to_json(struct(id)) AS binary) AS body")
    orders.write.format("forebay.store").options(store=STORE, address="orders").mode("append").save()
    table = DIRECTORY / "table"
    seen = {
        "version": spark.version,
        "full executors": spark.sparkContext.parallelize([0], 1).map(has_server_dependencies).first(),
        "archived": run_job(
            spark,
            "archive",
            "--queue=orders",
            f"--output={table}",
            "--format=delta",
            "--schema=id INT, share INT AS 2 div id",
        ),
        "replayed": run_job(spark, "replay", f"--input={table}", "--where=share > 0", "--all-queues"),
        "read": bodies(spark),
        "streamed": stream(spark),
    }
(DIRECTORY / "seen.json").write_text(json.dumps(seen))
