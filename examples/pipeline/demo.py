"""The demo of `make run`: orders from three protocols to a worker, a table and a query, then the steps of the tour.

Usage: python demo.py. It keeps its data in a temporary directory, and needs the spark extra, kombu and paho-mqtt.
It also runs examples/tour, so copy the whole directory `examples`.
"""

import asyncio
import json
import os
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import kombu
import paho.mqtt.publish
import pyarrow as pa
from deltalake import DeltaTable, QueryBuilder
from pyspark.sql import DataFrame, SparkSession

from forebay.cli.spill.location import location_from_manifests
from forebay.client import Delivery, OutfeedClient, Store, make_message
from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.connector import register
from forebay_spark.runtime.session import spark_session

HERE = Path(__file__).parent
TOUR = HERE.parent / "tour"
PROGRAMS = Path(sys.executable).parent
AMQP_URL, MQTT_PORT = "amqp://guest:guest@127.0.0.1:7152", 7153
STORE, OUTFEED = "127.0.0.1:7149", "127.0.0.1:7119"
ORDERS, ARTICLES = 50_000, 20_000
EXPRESS = 100  # orders over AMQP, and as many over MQTT
NEW_ORDERS = 1000  # they follow the archive's run
CENTS = [100 + number % 900 for number in range(ORDERS + NEW_ORDERS)]
REGIONS = ("eu", "us", "asia")
TIMEOUT = 120
SCHEMA = """
    order_id BIGINT, region STRING, total DECIMAL(12,2), placed_at TIMESTAMP,
    shipping STRING AS split_part(address, '.', 2)
"""
EXPRESS_QUERY = "select count(*) as orders from orders where shipping = 'express'"
MALFORMED = b'{"order_id": "not a number"}'
QUERY = """
    select region, count(*) as orders, count(distinct order_id) as distinct_ids, sum(total) as revenue
    from orders where body_error is null group by region order by region
"""


def main() -> None:
    sys.stdout.reconfigure(line_buffering=True)
    with tempfile.TemporaryDirectory() as directory, services(data := Path(directory)) as started:
        print(f"1. A Store receives {ORDERS:,} JSON orders and a malformed one, and confirms each once it is on disk")
        started()
        publish_orders()
        print("\n2. A worker handles the express orders, which a second queue has received too")
        asyncio.run(ship_orders())
        print(
            "\n3. Spark moves all orders to a Delta Lake table, and computes the column shipping from their addresses"
        )
        with stderr_only_on_failure(), spark_session("demo") as spark:
            spark.conf.set("spark.sql.shuffle.partitions", 2)
            archive_orders(spark, data / "lake")
            print("\n4. A new streaming query reads the table from its beginning, and then follows the queue")
            count_orders(spark, data)
            print("\n5. Each of the five services in examples/tour answers a gRPC call")
            call_services()
            print("\n6. The paused peer's backlog has spilled into Redis streams. Spark packs them")
            compact_backlog(spark, data)
        print("\n7. The peer is resumed, and receives its backlog")
        asyncio.run(deliver_backlog())
    print("\nNext: docs/tour.md runs steps 5 to 7 on Kubernetes, and docs/getting-started.md shows a first program")


@contextmanager
def stderr_only_on_failure() -> Iterator[None]:
    """Hold back standard error, to which Java and Spark write their notices and progress."""
    with tempfile.TemporaryFile() as held, os.fdopen(os.dup(2), "wb") as original:
        os.dup2(held.fileno(), 2)
        try:
            yield
        except BaseException:
            held.seek(0)
            original.write(held.read())
            raise
        finally:
            os.dup2(original.fileno(), 2)


@contextmanager
def services(data: Path) -> Iterator[Callable[[], None]]:
    """Run `forebay up`. Yields a function that waits until the services are ready."""
    command = [PROGRAMS / "forebay", "up", "-f", HERE, "-f", TOUR, "--data", data, "--no-console", "-o", "json"]
    with (data / "log").open("w") as log, subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log) as process:

        def started() -> None:
            if not process.stdout.readline():
                sys.exit((data / "log").read_text())

        try:
            yield started
        finally:
            process.terminate()


def run_job(spark: SparkSession, name: str, *arguments: object) -> Any:
    """Run a job as `python -m forebay_spark` does, but in this session."""
    result = load_job(name).run(build_parser([name]).parse_args([name, *map(str, arguments)]), spark)
    if result.failures:
        sys.exit(f"{name} failed: {result.failures[0]}")
    return result.values


def reconcile(subject: str, counts: dict[str, int]) -> None:
    """Print numbers that must be equal, and exit if they are not."""
    print(f"{subject}: {' = '.join(f'{count:,} {name}' for name, count in counts.items())}")
    if len(set(counts.values())) > 1:
        sys.exit("Error: the counts differ")


def order(number: int) -> bytes:
    region, placed = REGIONS[number % len(REGIONS)], datetime.now(UTC) - timedelta(seconds=ORDERS - number)
    fields = {"order_id": number, "region": region, "total": CENTS[number] / 100, "placed_at": placed.isoformat()}
    return json.dumps(fields).encode()


def publish_orders() -> None:
    orders = [order(number) for number in range(ORDERS)]
    asyncio.run(publish_grpc([*orders[2 * EXPRESS :], MALFORMED]))
    publish_amqp(orders[:EXPRESS])
    with stderr_only_on_failure():  # paho-mqtt 2.2 reports its own disconnect
        publish_mqtt(orders[EXPRESS : 2 * EXPRESS])


async def publish_grpc(bodies: list[bytes]) -> None:
    async with Store.connect(STORE) as store, store.publisher() as publisher:
        await publisher.send([make_message("orders.standard", body) for body in bodies])
    print(f"gRPC: {len(bodies):,} to orders.standard")


def publish_amqp(bodies: list[bytes]) -> None:
    with kombu.Connection(AMQP_URL, transport_options={"confirm_publish": True}) as connection:
        producer = connection.Producer()
        for body in bodies:
            producer.publish(body, "orders.express", exchange="amq.topic", delivery_mode="persistent")
    print(f"AMQP: {len(bodies):,} to orders.express, with Kombu")


def publish_mqtt(bodies: list[bytes]) -> None:
    messages = [{"topic": "orders/express", "payload": body, "qos": 1} for body in bodies]
    paho.mqtt.publish.multiple(messages, "127.0.0.1", MQTT_PORT, auth={"username": "guest", "password": "guest"})
    print(f"MQTT: {len(bodies):,} to orders/express, with paho-mqtt")


async def ship_orders() -> None:
    shipped, done = set(), asyncio.Event()

    async def ship(job: Delivery) -> None:
        shipped.add(json.loads(job.body)["order_id"])
        if len(shipped) == 2 * EXPRESS:
            done.set()

    async with Store.connect(STORE) as store, store.worker("shipping", ship, concurrency=4):
        async with asyncio.timeout(TIMEOUT):
            await done.wait()
    reconcile("Express orders", {"published": 2 * EXPRESS, "handled": len(shipped)})


def archive_orders(spark: SparkSession, lake: Path) -> None:
    table = ("--schema", SCHEMA, "--event-time", "placed_at")
    job = run_job(spark, "archive", "--store", STORE, "--queue", "orders", "--output", lake, *table)
    # Any reader of Delta Lake will do. This SQL engine comes with the package deltalake.
    sql = QueryBuilder().register("orders", DeltaTable(lake))
    regions = pa.table(sql.execute(QUERY).read_all()).to_pandas()
    errors = pa.table(sql.execute("select body_error from orders where body_error is not null").read_all())
    print(f"{QUERY}\n{regions.to_string(index=False)}\n")
    found = {"in the table": regions["orders"].sum(), "distinct": regions["distinct_ids"].sum()}
    reconcile("Orders", {"published": ORDERS, **found})
    reconcile("Cents", {"published": sum(CENTS[:ORDERS]), "in the table": int(regions["revenue"].sum() * 100)})
    reconcile("Malformed", {"published": 1, "kept with its error": len(errors), "counted": job["bodyErrors"]})
    reconcile("Messages", {"published": ORDERS + 1, "archived": job["rows"], "removed": job["messagesFreed"]})
    express = pa.table(sql.execute(EXPRESS_QUERY).read_all())["orders"][0].as_py()
    print(f"\n    {EXPRESS_QUERY}\n")
    reconcile("Express orders", {"published": 2 * EXPRESS, "in the table": express})


def count_orders(spark: SparkSession, data: Path) -> None:
    register(spark)
    orders = spark.readStream.format("forebay.table").options(store=STORE, columns="order_id").load(str(data / "lake"))
    seen = []

    def note(batch: DataFrame, number: int) -> None:
        ids = batch.dropna().toArrow()["order_id"].to_pylist()
        print(f"Batch {number}: {len(ids):,} orders")
        seen.extend(ids)

    query = orders.writeStream.foreachBatch(note).start(checkpointLocation=str(data / "checkpoint"))
    query.processAllAvailable()
    asyncio.run(publish_grpc([order(number) for number in range(ORDERS, ORDERS + NEW_ORDERS)]))
    query.processAllAvailable()
    query.stop()
    reconcile(
        "Old and new orders", {"published": ORDERS + NEW_ORDERS, "counted": len(seen), "distinct": len(set(seen))}
    )


def shell(command: str) -> None:
    """Print a command, and run it."""
    print(f"\n$ {command}")
    environment = os.environ | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}"}
    options = {"cwd": HERE.parents[1], "env": environment, "stderr": subprocess.STDOUT, "timeout": TIMEOUT}
    subprocess.run(["bash", "-c", command], check=True, **options)


def call_services() -> None:
    shell("forebay store publish orders.web --body 'one boat hook'")
    shell("forebay router send desk orders.phone 'two lamps'")
    shell("forebay conduit pub /orders/shelf-7 'thirty meters of rope' --durable")
    shell("forebay store consume inbox --limit 3")
    shell("forebay announcer announce 0123456789abcdef0123456789abcdef01234567 --left 0")
    shell("forebay outfeed pause east")
    shell("python examples/tour/articles.py | forebay outfeed offer -")


def compact_backlog(spark: SparkSession, data: Path) -> None:
    directory = shlex.quote(str(data / "valkey" / "default.backlogs"))
    list_streams = f"python examples/tour/streams.py --directory {directory}"
    shell(f"{list_streams} --wait-for {ARTICLES}")
    with location_from_manifests([TOUR], data, "", "") as arguments:
        job = run_job(spark, "compact-spill", *arguments)
    print(f"\nSpark has packed {job['entriesIn']:,} entries into compressed blocks")
    shell(list_streams)


async def deliver_backlog() -> None:
    async with OutfeedClient.connect(OUTFEED) as client, asyncio.timeout(TIMEOUT):
        await client.resume("east")
        async for update in client.watch("east", interval=0.2):
            [peer] = update.peers
            if not peer.counters.queued and not peer.counters.in_flight:
                break
    reconcile("Articles", {"offered": ARTICLES, "accepted by the peer": peer.counters.accepted})


if __name__ == "__main__":
    main()
