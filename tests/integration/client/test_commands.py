"""`forebay status`, `store replay` and `store publish` against a real Store, and Ctrl-C."""

import asyncio
import fcntl
import signal
import subprocess
import sys
import termios
from contextlib import contextmanager
from decimal import Decimal

import pytest

from forebay.cli.status.report import DEFAULT_ADDRESSES, summarize
from forebay.client import Message, NotStoredError, Publisher, Store, make_message
from forebay.client.store import selection
from forebay.pb.config.v1 import config_pb2
from support.common.commands import run_command
from support.common.environment import FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port

pytestmark = pytest.mark.slow


@pytest.fixture
def forebay(shared_store, broker):
    """Run a command, for which every service but the Store has a closed port as its default address."""
    closed = dict.fromkeys(DEFAULT_ADDRESSES, f"127.0.0.1:{free_port()}")

    async def run(*words, stdin=b"", **environment):
        defaults = closed | {"FOREBAY_STORE": shared_store.address}
        return await run_command(["forebay", *words], defaults | environment, stdin)

    return run


def bodies(broker, queue):
    return [each.message.body for each in broker.browse(queue)]


def dead_letter(broker, count, **options):
    broker.publish_many(make_message("limited", b"%d" % number, **options) for number in range(count))
    with broker.consume("limited") as consumer:
        for _ in range(count):
            consumer.receive().reject()
    return eventually(lambda: broker.queue("failed").status.ready >= count and not bodies(broker, "limited"))


async def test_replay_returns_dead_letters_to_their_address_in_order(forebay, broker):
    await dead_letter(broker, 600, headers={"kind": "mail"}, ttl=3600)
    assert (await forebay("store", "replay", "failed", "--limit", 300, "-o", "json")).json() == {"replayed": 300}
    assert {each.deliveries for each in broker.browse("failed")} == {0}
    assert await forebay("store", "replay", "failed") == (0, "300 messages replayed from failed\n", "")
    assert (bodies(broker, "limited"), bodies(broker, "failed")) == ([b"%d" % number for number in range(600)], [])
    message = next(broker.browse("limited")).message
    assert (dict(message.headers), message.ttl_ms, list(message.deaths)) == ({"kind": "mail"}, 3_600_000, [])


async def test_replay_leaves_unroutable_dead_letters_in_their_queue(forebay, broker):
    await dead_letter(broker, 3)
    result = await forebay("store", "replay", "failed", "--to", "nowhere")
    assert (result.status, result.out) == (1, "0 messages replayed from failed\n")
    assert "no queue is bound to its address 'nowhere'" in result.err
    assert [each.deliveries for each in broker.browse("failed")] == [0, 0, 0]


async def test_replay_stops_at_an_unrouted_message_without_using_up_its_delivery_limit(
    shared_store, broker, monkeypatch
):
    await dead_letter(broker, 4)
    monkeypatch.setattr(
        selection,
        "replayed_message",
        lambda letter, *_, **__: make_message("gone" if letter.body == b"2" else "jobs", letter.body),
    )
    async with Store.connect(shared_store.address) as store:
        with pytest.raises(NotStoredError, match="gone"):
            await store.replay("failed")
    assert [(each.message.body, each.deliveries) for each in broker.browse("failed")] == [(b"2", 0), (b"3", 0)]
    assert bodies(broker, "jobs") == [b"0", b"1"]


@pytest.fixture
def orders(broker):
    """Declare the queue `orders`, and its dead-letter queue `letters`, which has a delivery limit."""
    broker.declare_exchange("shop", "topic")
    broker.declare_queue("letters", arguments={"x-queue-type": "quorum", "x-delivery-limit": 2})
    broker.declare_queue("orders", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "letters"})
    broker.bind("shop", "orders", "#")
    yield
    broker.delete_queue("orders")
    broker.delete_queue("letters")
    broker.delete_exchange("shop")


async def letters_with_own_keys(broker, count):
    keys = [f"{'old' if number % 100 == 50 else 'new'}.{number}" for number in range(count)]
    broker.publish_many(make_message(key, key.encode(), exchange="shop") for key in keys)
    with broker.consume("orders") as consumer:
        for _ in keys:
            consumer.receive().reject()
    await eventually(lambda: broker.queue("letters").status.ready == count)
    return [key.encode() for key in keys]


@pytest.mark.usefixtures("orders")
async def test_replay_does_not_wait_for_each_routing_key(shared_store, broker, monkeypatch):
    keys = await letters_with_own_keys(broker, 600)
    submit, confirmed_before = Publisher._submit, []

    def counting(publisher, single):
        confirmed_before.append(publisher.counts.confirmed)
        submit(publisher, single)

    monkeypatch.setattr(Publisher, "_submit", counting)
    async with Store.connect(shared_store.address) as store:
        await store.replay("letters")
    assert bodies(broker, "orders") == keys
    assert 1 < len(set(confirmed_before)) < 100


@pytest.mark.usefixtures("orders")
async def test_an_overtaken_dead_letter_keeps_its_place_and_its_deliveries(forebay, broker):
    keys = await letters_with_own_keys(broker, 200)
    broker.unbind("shop", "orders", "#")
    broker.bind("shop", "orders", "new.*")
    for _ in range(2):
        result = await forebay("store", "replay", "letters")
        assert result.status == 1
        assert "not bound to the routing key 'old.50'" in result.err
        replayed = bodies(broker, "orders")
        left = [(each.message.body, each.deliveries) for each in broker.browse("letters")]
        assert left == [(key, 0) for key in keys if key not in replayed]
        assert b"new.51" in replayed
    broker.bind("shop", "orders", "old.*")
    assert (await forebay("store", "replay", "letters")).status == 0
    assert sorted(bodies(broker, "orders")) == sorted(keys)


async def test_interrupted_replay_neither_loses_nor_duplicates_dead_letters(shared_store, broker, monkeypatch):
    await dead_letter(broker, 20)
    submit = Publisher._submit

    def interrupted(publisher, single):
        submit(publisher, single)
        if Message.FromString(single.content).body == b"5":
            running.cancel()

    monkeypatch.setattr(Publisher, "_submit", interrupted)
    monkeypatch.setattr(selection, "INTERRUPT_SECONDS", 60)
    async with Store.connect(shared_store.address) as store:
        running = asyncio.create_task(store.replay("failed"))
        await asyncio.wait([running])
    assert running.cancelled()
    assert bodies(broker, "limited") + bodies(broker, "failed") == [b"%d" % number for number in range(20)]


async def test_replay_skips_a_message_that_is_not_a_dead_letter(forebay, broker):
    await dead_letter(broker, 2)
    broker.publish("failed", b"direct")
    result = await forebay("store", "replay", "failed")
    assert (result.status, bodies(broker, "limited")) == (1, [b"0", b"1"])
    assert "is not a dead letter" in result.err
    assert (await forebay("store", "replay", "failed", "--to", "jobs")).status == 0
    assert bodies(broker, "jobs") == [b"direct"]


async def test_replay_into_the_source_queue_terminates(forebay, broker):
    await dead_letter(broker, 3)
    assert (await forebay("store", "replay", "failed", "--to", "failed", "-o", "json")).json() == {"replayed": 3}
    assert bodies(broker, "failed") == [b"0", b"1", b"2"]


async def test_failed_publish_reports_the_confirmed_count_and_how_to_resume(forebay, broker):
    result = await forebay("store", "publish", "jobs", "--lines", "-", "/dev/zero", stdin=b"a\nb\n")
    assert result.status == 2
    assert "2 messages were confirmed" in result.err
    name = result.err.partition("--publisher ")[2].partition(".")[0]
    assert (
        await forebay("store", "publish", "jobs", "--lines", "-", "--publisher", name, stdin=b"a\nb\nc")
    ).status == 0
    assert bodies(broker, "jobs") == [b"a", b"b", b"c"]


async def test_a_long_publish_shows_its_progress(shared_store, broker):
    words = ["forebay", "store", "publish", "jobs", "--lines", "-", "--address", shared_store.address]
    patch = "from forebay.cli.store import progress; progress.LINE_SECONDS = 0"
    result = await run_command(words, {}, b"line\n" * 20_000, patch=patch)
    counts = [int(line.removesuffix(" confirmed")) for line in result.err.splitlines()]
    assert (result.status, counts) == (0, sorted(counts))
    assert 0 < counts[0] < 20_000


async def test_limit_bounds_get_and_consume(forebay, broker):
    broker.publish_many(make_message("jobs", b"x") for _ in range(9))
    assert len((await forebay("store", "get", "jobs", "--limit", 2, "-o", "json")).json()) == 2
    assert (await forebay("store", "consume", "jobs", "--limit", 2)).out == "x\nx\n"


async def test_publish_without_a_retry_timeout_fails_at_once(forebay):
    closed = f"127.0.0.1:{free_port()}"
    result = await forebay("store", "publish", "jobs", "--body", "x", "--retry-timeout", "0s", "--address", closed)
    assert (result.status, "will be retried" in result.err) == (3, False)


async def test_empty_ttl_option_publishes_a_message_without_a_ttl(forebay, broker):
    assert (await forebay("store", "publish", "jobs", "--body", "x", "--ttl", "")).status == 0
    assert not next(broker.browse("jobs")).message.HasField("ttl_ms")


def test_none_still_means_the_default_of_an_optional_argument(broker):
    broker.publish_many([make_message("jobs", body, ttl=Decimal(3600)) for body in "ab"], name=None)
    assert [each.message.ttl_ms for each in broker.browse("jobs", None)] == [3_600_000] * 2
    assert len(broker.get("jobs", None)) == 1
    with broker.consume("jobs", consumer=None, priority=None) as consumer:
        assert consumer.receive().body == b"b"


async def test_store_status_shows_index_and_resident_bytes(forebay):
    output = (await forebay("store", "status")).out
    assert all(name in output for name in ("index bytes", "resident bytes", "resident limit"))


async def test_status_finds_the_services_of_a_data_directory_a_manifest_or_the_default_addresses(
    forebay, shared_store, tmp_path
):
    directory = shared_store._path()
    elsewhere = {"FOREBAY_STORE": f"127.0.0.1:{free_port()}"}
    for result in (
        await forebay("status", "--data", directory / "data", "-o", "json", **elsewhere),
        await forebay("status", "-f", directory / "manifests.yaml", "-o", "json", **elsewhere),
        await forebay("status", "--data", tmp_path, "-o", "json"),
    ):
        [row] = result.json()
        assert (result.status, row["service"], row["state"]) == (0, "Store test", "ready")
        assert row["address"] == shared_store.address
    nothing = await forebay("status", "--data", tmp_path, **elsewhere)
    assert (nothing.status, "no service is running" in nothing.err) == (3, True)


async def test_status_names_a_service_that_is_unreachable(forebay, shared_store):
    closed = f"127.0.0.1:{free_port()}"
    result = await forebay("status", "--address", shared_store.address, "--address", closed)
    assert (result.status, result.err) == (3, "Error: 1 of 2 services cannot be reached\n")
    assert f"cannot connect to {closed}: connection refused" in result.out


def test_status_lists_degradations_and_refused_resources():
    status = config_pb2.GetStatusResponse(ready=True, degradations=[{"message": "the disk is full"}])
    status.resources.add(kind="StoreQueue", name="jobs", violations=[{"field": "spec.ttl", "description": "is bad"}])
    row = summarize("Store main", "host:1", status)
    assert row.state == "degraded"
    assert row.problems == ["the disk is full", "StoreQueue jobs was not applied: spec.ttl: is bad"]


def test_status_lists_a_warning_without_calling_the_service_degraded():
    resources = [{"kind": "Store", "name": "main", "applied": True, "warnings": ["spec.x is unknown"]}]
    row = summarize("Store main", "host:1", config_pb2.GetStatusResponse(ready=True, resources=resources))
    assert (row.state, row.problems, row.warnings) == ("ready", [], ["Store main: spec.x is unknown"])


def test_status_does_not_guess_the_name_among_several_stores():
    resources = [{"kind": "Store", "name": name} for name in ("branch", "main")]
    assert (
        summarize("", "host:1", config_pb2.GetStatusResponse(service="store", resources=resources)).service == "store"
    )


@contextmanager
def started(*words):
    pipe = subprocess.PIPE
    with subprocess.Popen([FOREBAY, *words], stdin=pipe, stdout=pipe, stderr=pipe, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def is_reading_input(process):
    """Return whether the process has consumed what was written to its standard input."""
    return int.from_bytes(fcntl.ioctl(process.stdin, termios.FIONREAD, bytes(4)), sys.byteorder) == 0


def interrupt(process):
    process.send_signal(signal.SIGINT)
    assert process.wait(60) == 130
    errors = process.stderr.read()
    assert "Traceback" not in errors
    assert "Fatal" not in errors
    return errors


async def test_ctrl_c_ends_a_publish_that_waits_for_more_lines(shared_store, broker):
    with started("store", "publish", "jobs", "--lines", "-", "--address", shared_store.address) as process:
        print("one boat hook", file=process.stdin, flush=True)
        await eventually(lambda: bodies(broker, "jobs"))
        assert "To continue without duplicates" in interrupt(process)


@pytest.mark.parametrize(
    "words", ["store publish jobs -", "outfeed offer -", "router send alice greet -", "channel --article"]
)
async def test_ctrl_c_ends_a_command_that_waits_for_standard_input(words):
    with started(*words.split(), "--address", f"127.0.0.1:{free_port()}") as process:
        print("Subject: incomplete", file=process.stdin, flush=True)
        await eventually(lambda: is_reading_input(process))
        interrupt(process)


async def test_ctrl_c_ends_a_command_whose_output_nobody_reads(shared_store, broker, monkeypatch):
    monkeypatch.setenv("PYTHONUNBUFFERED", "1")
    broker.publish("jobs", bytes(1 << 20))
    with started("store", "consume", "jobs", "--address", shared_store.address) as process:
        assert process.stdout.read(1)
        interrupt(process)
    assert len(bodies(broker, "jobs")) == 1


async def test_publish_that_never_connects_says_that_nothing_was_sent(forebay):
    address = f"127.0.0.1:{free_port()}"
    result = await forebay("store", "publish", "jobs", "--body", "a", "--address", address, "--retry-timeout", "0")
    assert result.status
    assert "No message was sent." in result.err
