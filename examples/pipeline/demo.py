"""Publish JSON orders, archive them to a typed table, query it and reconcile the counts; then compact a backlog.

Usage: python demo.py. It runs the services of this directory in a temporary directory, and needs the spark extra.
"""

import asyncio
import json
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from email.utils import formatdate
from pathlib import Path
from typing import Any

import pyarrow as pa
from deltalake import DeltaTable, QueryBuilder
from pyspark.sql import SparkSession
from redis import Redis

from forebay.cli.spill.location import location_from_manifests
from forebay.client import OutfeedClient, Store, make_message
from forebay_spark.__main__ import build_parser, load_job
from forebay_spark.runtime.session import spark_session

HERE = Path(__file__).parent
STORE, OUTFEED = "127.0.0.1:7149", "127.0.0.1:7159"
ORDERS, ARTICLES = 50_000, 20_000
REGIONS = ("eu", "us", "asia")
TIMEOUT = 120
SCHEMA = "order_id BIGINT, region STRING, total DECIMAL(12,2), placed_at TIMESTAMP"
MALFORMED = b'{"order_id": "not a number"}'
QUERY = """
    select region, count(*) as orders, count(distinct order_id) as distinct_ids, sum(total) as revenue
    from orders where body_error is null group by region order by region
"""


def main() -> None:
    with tempfile.TemporaryDirectory() as data, services(Path(data)) as started, spark_session("demo") as spark:
        spark.conf.set("spark.sql.shuffle.partitions", 2)
        started()
        archive_orders(spark, Path(data) / "lake")
        compact_backlog(spark, Path(data))


@contextmanager
def services(data: Path) -> Iterator[Callable[[], None]]:
    """Run `forebay up`. Yields a function that waits until the services are ready."""
    command = [Path(sys.executable).with_name("forebay"), "up", "-f", HERE, "--data", data, "-o", "json"]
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


def archive_orders(spark: SparkSession, lake: Path) -> None:
    print(f"\nPublishing {ORDERS:,} JSON orders and a malformed one, and archiving them to a Delta table", flush=True)
    cents = [100 + number % 900 for number in range(ORDERS)]
    asyncio.run(publish(cents))
    table = ("--format", "delta", "--schema", SCHEMA, "--event-time", "placed_at")
    job = run_job(spark, "archive", "--store", STORE, "--queue", "orders", "--output", lake, *table)
    # Any reader of Delta Lake will do. This SQL engine comes with the package deltalake.
    sql = QueryBuilder().register("orders", DeltaTable(lake))
    regions = pa.table(sql.execute(QUERY).read_all()).to_pandas()
    errors = pa.table(sql.execute("select body_error from orders where body_error is not null").read_all())
    print(f"{QUERY}\n{regions.to_string(index=False)}\n")
    found = {"in the table": regions["orders"].sum(), "distinct": regions["distinct_ids"].sum()}
    reconcile("Orders", {"published": ORDERS, **found})
    reconcile("Cents", {"published": sum(cents), "in the table": int(regions["revenue"].sum() * 100)})
    reconcile("Malformed", {"published": 1, "kept with its error": len(errors), "counted": job["bodyErrors"]})
    reconcile("Messages", {"published": ORDERS + 1, "archived": job["rows"], "removed": job["messagesFreed"]})


async def publish(cents: list[int]) -> None:
    now, messages = datetime.now(UTC), []
    for number, amount in enumerate(cents):
        region, placed = REGIONS[number % len(REGIONS)], now - timedelta(seconds=ORDERS - number)
        order = {"order_id": number, "region": region, "total": amount / 100, "placed_at": placed.isoformat()}
        messages.append(make_message(f"orders.{region}", json.dumps(order).encode()))
    async with Store.connect(STORE) as store, store.publisher() as publisher:
        await publisher.send([*messages, make_message("orders.eu", MALFORMED)])


def compact_backlog(spark: SparkSession, data: Path) -> None:
    print(f"\nSpilling {ARTICLES:,} articles for a paused peer, and compacting its backlog to 100 KB", flush=True)
    asyncio.run(spill())
    with location_from_manifests([HERE], data, "", "") as arguments:
        redis = Redis.from_url(Path(arguments[-1]).read_text())
        before = memory(redis)
        job = run_job(spark, "compact-spill", *arguments, "--max-bytes", "100KB")
    dropped = job["dropped"]["limit-bytes"]
    # The Outfeed releases the dropped articles, and then deletes the list of them.
    peer = asyncio.run(wait_for_peer(lambda peer: peer.counters.dropped >= dropped and not redis.keys("*:L:*")))
    print(f"Redis memory of the backlog: {before / 1000:,.0f} KB before, {memory(redis) / 1000:,.0f} KB after")
    dropped, left = peer.counters.dropped, peer.backlog.entries
    reconcile("Articles", {"offered": ARTICLES, f"({dropped:,} dropped + {left:,} waiting)": dropped + left})


async def spill() -> None:
    """Fill a stream. The last article comes when the stream is old enough to be closed."""
    head = f"Path: demo\r\nFrom: demo@example.org\r\nNewsgroups: misc.test\r\nSubject: Demo\r\nDate: {formatdate()}\r\n"
    articles = [f"{head}Message-ID: <{number}@example.org>\r\n\r\nHello.\r\n".encode() for number in range(ARTICLES)]
    await offer(articles[:-1], ARTICLES - 1)
    await asyncio.sleep(1)
    await offer(articles[-1:], ARTICLES)


async def offer(articles: list[bytes], backlog: int) -> None:
    async with OutfeedClient.connect(OUTFEED) as client:
        async for _ in client.offer(articles):
            pass
    await wait_for_peer(lambda peer: peer.backlog.entries == backlog)


async def wait_for_peer(condition: Callable[[Any], bool]) -> Any:
    async with OutfeedClient.connect(OUTFEED) as client, asyncio.timeout(TIMEOUT):
        async for update in client.watch("offline", interval=0.2):
            if condition(update.peers[0]):
                return update.peers[0]
    sys.exit("Error: the Outfeed stopped")


def memory(redis: Redis) -> int:
    return sum(redis.memory_usage(key, samples=0) or 0 for key in redis.scan_iter("forebay:*"))


if __name__ == "__main__":
    main()
