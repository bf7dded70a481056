"""compact-spill on a real Valkey, including random spills that are checked against a reference model."""

import asyncio
import time
from collections import Counter
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor

import pytest
from hypothesis import HealthCheck, Phase, example, given, settings
from hypothesis import strategies as st
from redis import Redis

from forebay.announcer.forwarding.job import Job
from forebay.announcer.persistence.digest import NO_DIGEST
from forebay.announcer.persistence.job_codec import ClockReading, encode
from forebay.outfeed.article_ref import decode
from forebay.spill import DeadLetter
from forebay.spill.keys import Kind, OwnerKeys, registry_key
from forebay_spark.__main__ import build_parser
from forebay_spark.compaction.compaction import CompactionLimits
from forebay_spark.compaction.plans import serialize_plan
from forebay_spark.compaction.rewriter import CompactionTask
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.split import compact_split
from forebay_spark.jobs import compact_spill
from forebay_spark.sources.spill import SpillSource
from integration.spill.conftest import connect
from support.announcer.dispatcher_harness import announce
from support.common.environment import examples
from support.spark.compact_spill_job import run
from support.spill.contents import SERVICE, UID, Contents, entries, fill, streams, token
from support.spill.managed_tls import managed_tls
from support.spill.oracle import Expected, expected
from support.spill.strategies import EPOCH, contents

pytestmark = pytest.mark.slow

OWNERS = st.dictionaries(st.sampled_from(["a", "b/ü", "c", "d", "e", "f"]), contents(), min_size=1, max_size=6)
FEW_EXAMPLES = settings(
    max_examples=examples(3),
    deadline=None,
    # Shrinking a failing example would take too many jobs.
    phases=[Phase.explicit, Phase.reuse, Phase.generate],
    suppress_health_check=[HealthCheck.function_scoped_fixture, HealthCheck.too_slow],
)
KEEP_ALL = CompactionLimits()
RAW_RANGE = "return redis.call('XRANGE', KEYS[1], '-', '+')"
"""redis-py would merge the fields of a stream entry, which all have one name."""
SPREAD = {
    Kind.BACKLOG: [
        [(b"%d-0" % (EPOCH + n), token(n % 47, seq=n % 94, arrival=EPOCH + n % 94 * 4000, tries=n % 3)) for n in part]
        for part in (range(60), range(60, 70), range(70, 120))
    ],
    Kind.DEFERRED: [[(b"5-0", b"rubbish"), (b"6-0", b"rubbish")]],
}
"""Duplicates with the same and with other sequence numbers, that arrived over several minutes."""


def expected_by_kind(found: Contents, limits: CompactionLimits = KEEP_ALL) -> dict[Kind, Expected]:
    return {
        kind: expected([entry for segment in segments for entry in segment], limits.oldest, limits.max_bytes)
        for kind, segments in found.items()
    }


def data(client: Redis, owner: str) -> dict[Kind, list[bytes]]:
    return {kind: [entry for _, entry in found] for kind, found in entries(client, owner).items()}


def numbered(start: int, count: int, repeats: int = 1) -> list[tuple[bytes, bytes]]:
    """Return entries for `count` articles, each `repeats` times."""
    return [
        (b"%d-%d" % (EPOCH + start + number, copy), token(start + number, seq=start + number, arrival=EPOCH + number))
        for number in range(count)
        for copy in range(repeats)
    ]


@FEW_EXAMPLES
@given(OWNERS)
def test_spill_compaction_matches_the_reference_model_for_every_owner(
    spark, client, valkey, owners: Mapping[str, Contents]
) -> None:
    client.flushall()
    for owner, found in owners.items():
        fill(client, owner, found)
    job_result = run(spark, valkey, "--rotate-bytes", "500B", "--max-bytes", "600B")
    results = [expected_by_kind(found, CompactionLimits(max_bytes=600)) for found in owners.values()]
    for owner, result in zip(owners, results, strict=True):
        assert data(client, owner) == {kind: part.entries for kind, part in result.items()}
    dropped = sum((part.dropped for result in results for part in result.values()), Counter())
    assert Counter(job_result.values["dropped"]) == dropped
    assert job_result.values["corrupt"] == sum(part.corrupt for result in results for part in result.values())


@settings(FEW_EXAMPLES, max_examples=examples(2))
@given(contents(least=30), st.none() | st.integers(EPOCH, EPOCH + 30), st.none() | st.integers(100, 2000))
@example(SPREAD, EPOCH + 5, 1000)
def test_compaction_of_an_owner_split_across_tasks_matches_the_reference_model(
    spark, client, valkey, found: Contents, oldest: int, max_bytes: int
) -> None:
    client.flushall()
    fill(client, "peer", found)
    limits = CompactionLimits(oldest, max_bytes)
    stats = compact_split(spark, "peer", CompactionTask(SpillLocation(SERVICE, UID, valkey.url), limits, 500))
    result = expected_by_kind(found, limits)
    assert stats.failures == ()
    assert data(client, "peer") == {kind: part.entries for kind, part in result.items()}
    assert stats.dropped == sum((part.dropped for part in result.values()), Counter())
    assert stats.entries_out == sum(len(part.entries) for part in result.values())
    assert stats.corrupt == sum(part.corrupt for part in result.values())
    batches = (batch for key in client.scan_iter("*:L:*") for batch in client.eval(RAW_RANGE, 1, key))
    released = [decode(data).seq for _, fields in batches for data in fields[1::2]]
    assert sorted(released) == sorted(seq for part in result.values() for seq in part.released)


def test_compacting_an_empty_spill_does_nothing(spark, valkey) -> None:
    job_result = run(spark, valkey)
    assert (job_result.values["owners"], job_result.values["entriesIn"], job_result.failures) == (0, 0, ())


@pytest.mark.parametrize("service", ["announcer", "router"])
def test_compaction_leaves_the_data_of_a_stopped_announcer_or_router_unchanged(spark, client, valkey, service) -> None:
    """These entries are not articles: sorting, deduplicating or expiring them would lose announces."""
    times, articles = ClockReading(0.0, EPOCH / 1000), {Kind.BACKLOG: [numbered(0, 5, 2)]}
    announces = [announce(f"t{number}", uploaded=9 - number, numwant=number) for number in range(10)]
    jobs = [encode(Job(each, "f0", 0.0), NO_DIGEST, times) for each in announces]
    segments = [[(b"%d-%d" % (EPOCH + number, 0), job) for number, job in enumerate(jobs)] for _ in range(2)]
    fill(client, "overflow", {Kind.BACKLOG: segments}, service)
    keys = OwnerKeys(service, UID, "jobs")
    client.sadd(registry_key(service, UID), "jobs")
    client.zadd(keys.times, {b"key": EPOCH})
    client.hset(keys.values, b"key", jobs[0])
    fill(client, "peer", articles)
    before = keys_of(client, service)
    job_result = run(spark, valkey, "--max-age", "1d", "--max-bytes", "100B", "--service", "outfeed",
                  "--service", service, "--uid", UID)  # fmt: skip
    assert keys_of(client, service) == before
    assert job_result.values["skipped"] == {"no-running-service": 20}
    assert job_result.failures == ()


def keys_of(client: Redis, service: str) -> dict[bytes, bytes]:
    return {key: client.dump(key) for key in client.scan_iter(f"forebay:{{{service}/*")}


def test_compaction_skips_an_owner_without_closed_segments(spark, client, valkey) -> None:
    fill(client, "peer", {})
    assert run(spark, valkey).values["owners"] == 0


@pytest.mark.long("a larger case of the two tests with the reference model")
def test_compaction_deduplicates_one_huge_owner_and_many_small_ones(spark, client, valkey) -> None:
    huge, small = numbered(0, 4000, repeats=2), numbered(5000, 5, repeats=2)
    fill(client, "huge", {Kind.BACKLOG: [huge[:5000], huge[5000:]]})
    for number in range(20):
        fill(client, f"small{number}", {Kind.DEFERRED: [small]})
    job_result = run(spark, valkey, "--task-bytes", "100KB")
    assert job_result.failures == ()
    assert job_result.values["owners"] == 21
    assert data(client, "huge")[Kind.BACKLOG] == [entry for _, entry in huge[::2]]
    assert all(
        data(client, f"small{number}")[Kind.DEFERRED] == [entry for _, entry in small[::2]] for number in range(20)
    )


def test_compaction_fills_output_streams_to_the_rotation_size(spark, client, valkey) -> None:
    fill(client, "peer", {Kind.BACKLOG: [numbered(start, 10) for start in range(0, 100, 10)]})
    run(spark, valkey, "--rotate-bytes", "2KB")
    sizes = [
        sum(len(entry) for _, entry in client.xrange(stream) for entry in entry.values())
        for stream in streams(client, "peer")[Kind.BACKLOG]
    ]
    assert all(size >= 2000 for size in sizes[:-1])
    assert len(sizes) == 2


@pytest.mark.long("two further runs of the job")
def test_second_compaction_leaves_the_streams_unchanged(spark, client, valkey) -> None:
    fill(client, "peer", {Kind.BACKLOG: [numbered(0, 10, repeats=2)]})
    run(spark, valkey)
    before = streams(client, "peer")
    job_result = run(spark, valkey)
    assert streams(client, "peer") == before
    assert job_result.values["entriesIn"] == job_result.values["entriesOut"] == 10


def test_max_age_drops_entries_by_article_arrival_time(spark, client, valkey) -> None:
    new = int(time.time() * 1000) - 60_000
    fresh = (b"%d-0" % new, token("new", seq=9, arrival=new))
    fill(client, "peer", {Kind.BACKLOG: [[*numbered(0, 5), fresh]]})
    job_result = run(spark, valkey, "--max-age", "1d")
    assert data(client, "peer")[Kind.BACKLOG] == [fresh[1]]
    assert job_result.values["dropped"]["limit-age"] == 5


def test_spill_entries_can_be_read_as_a_spark_dataframe(spark, client, valkey) -> None:
    fill(client, "peer", {Kind.BACKLOG: [numbered(0, 3)], Kind.DEFERRED: [[(b"5-0", b"rubbish")]]})
    fill(client, "other", {Kind.BACKLOG: [numbered(5, 2)]})
    spark.dataSource.register(SpillSource)
    rows = spark.read.format("forebay.spill").options(url=valkey.url, service=SERVICE, uid=UID).load()
    assert {tuple(row) for row in rows.groupBy("owner", "kind").count().collect()} == {
        ("peer", "B", 3),
        ("peer", "D", 1),
        ("other", "B", 2),
    }
    assert rows.where("owner = 'peer' AND kind = 'B'").agg({"seq": "max"}).first()[0] == 2


def test_writing_a_dataframe_replaces_the_streams_of_a_compaction_plan(spark, client, valkey) -> None:
    fill(client, "peer", {Kind.BACKLOG: [numbered(0, 3), numbered(3, 3)]})
    location = SpillLocation(SERVICE, UID, valkey.url)
    with location.connect() as compactor:
        plan = compactor.plan("peer")
    spark.dataSource.register(SpillSource)
    rows = spark.read.format("forebay.spill").options(**location.options()).load()
    even = rows.selectExpr("kind", "appended", "entry", "if(seq % 2 = 1, 'limit-age', null) AS reason").coalesce(1)
    written = even.sort("reason", "appended").write.format("forebay.spill").mode("append")
    written.options(**location.options(), plan=serialize_plan(plan), rotateBytes="1000").save()
    assert data(client, "peer")[Kind.BACKLOG] == [entry for _, entry in (*numbered(0, 3), *numbered(3, 3))][::2]


def test_job_covers_open_and_resend_streams_and_reports_what_it_skips(spark, valkey) -> None:
    async def write() -> None:
        async with connect(valkey.url) as spill:
            spool = spill.spool("peer")
            await spool.load()
            await spool.append(Kind.BACKLOG, [entry for _, entry in numbered(0, 1500)])
            await spool.promote(0)
            await spool.append(Kind.BACKLOG, [entry for _, entry in numbered(1500, 70)])
            await spool.append(Kind.DEFERRED, [entry for _, entry in numbered(1600, 3)])
            await spool.dead_letter([DeadLetter(b"entry", "refused", 1, 0)])
            await spool.release()

    with ThreadPoolExecutor() as pool:
        pool.submit(asyncio.run, write()).result()
    figures = run(spark, valkey, "--max-age", "1s").values
    assert figures["dropped"] == {"limit-age": 573}
    assert figures["skipped"] == {"being-sent": 1000, "dead-letter": 1}


async def test_job_needs_only_the_url_of_a_managed_spill_with_tls(spark, client, valkey, tmp_path) -> None:
    fill(client, "peer", SPREAD)
    async with managed_tls(valkey.port, tmp_path / "tls") as url:
        (tmp_path / "url").write_text(url)
        arguments = ["compact-spill", "--uid", UID, "--url-file", str(tmp_path / "url")]
        await asyncio.to_thread(compact_spill.run, build_parser(["compact-spill"]).parse_args(arguments), spark)
    assert data(client, "peer") == {kind: part.entries for kind, part in expected_by_kind(SPREAD).items()}
