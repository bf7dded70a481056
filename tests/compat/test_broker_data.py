"""What AMQP and MQTT clients, a mirror, a scheduled backup and an archive job of a release stored opens intact."""

import asyncio
from contextlib import closing
from datetime import date

import pika
import pytest
import pytest_asyncio

from compat import broker
from compat.broker import BODIES, SALES
from compat.channels import amqp_channel, bodies, get_all, wait_for_messages
from compat.fixtures import by_tier, extract, first_and_last
from compat.volumes import pods_on, standalone_volumes, store_on
from integration.store_mqtt.clients import PUBREC, Paho, Raw
from support.common.commands import run_command
from support.common.prerequisites import missing
from support.peers import seaweedfs
from support.spark.archives import run_archive, table_rows


@pytest.fixture(scope="module", params=by_tier(broker.BROKER_RELEASES))
def release(request):
    return request.param


async def start_store(release, source, directory, seconds_later=1, *, keeps_uid=False):
    """Start a Store without mirrors on a volume, or on the restored backup."""
    facts = extract(release, "broker", directory)
    server = store_on(directory / source, facts, seconds_later)
    if keeps_uid:  # The backup location is reserved for it.
        server.uids["Store/main"] = facts["uids"]["Store/main"]
    if source == "backup":
        [archive] = (directory / "bucket").glob("*.tar")
        await forebay("restore", archive, "--data", server.data)
        server.data /= "store/default.main"
    broker.configure(server)
    await server.start()
    return server


async def forebay(*words, environment=None):
    result = await run_command(["forebay", *words], environment or {}, within=240)
    assert result.status == 0, result.err
    return result


@pytest_asyncio.fixture(
    scope="module",
    loop_scope="module",
    params=by_tier(standalone_volumes(broker.BROKER_RELEASES, "backup"), slow={"mirror", "backup"}),
    ids="-".join,
)
async def server(request, tmp_path_factory):
    release, source = request.param
    server = await start_store(release, source, tmp_path_factory.mktemp(source))
    yield server
    await server.close()
    assert "Traceback" not in server.log_text()


@pytest.fixture
def channel(server):
    """A channel. What a test leaves unacknowledged is there for the next one."""
    with amqp_channel(server) as channel:
        yield channel


def assert_tasks(channel):
    tasks = [(broker.task_properties(number), body) for number, body in enumerate(BODIES)]
    assert get_all(channel, "tasks") == tasks[broker.SETTLED :]
    assert get_all(channel, "ranked") == sorted(tasks, key=lambda task: -task[0].priority)


@pytest.mark.slow
def test_declared_queues_hold_their_unacknowledged_messages_with_all_properties(channel):
    assert_tasks(channel)


def test_quorum_queue_holds_its_transient_messages(channel):
    assert bodies(channel, "quorum") == BODIES


def test_dead_letter_keeps_its_history(channel):
    [(properties, body)] = get_all(channel, "rejected")
    [death] = properties.headers["x-death"]
    assert (body, death["queue"], death["reason"], death["count"]) == (BODIES[0], "tasks", "rejected", 1)


def test_declarations_can_be_repeated_but_not_changed(channel):
    for name, kind in broker.EXCHANGES.items():
        channel.exchange_declare(name, passive=True)
        channel.exchange_declare(name, kind, durable=True)
    for name, arguments in broker.QUEUES.items():
        channel.queue_declare(name, passive=True)
        channel.queue_declare(name, durable=True, arguments=arguments)
    with pytest.raises(pika.exceptions.ChannelClosedByBroker, match="406"):
        channel.queue_declare("tasks", durable=True, arguments=broker.QUEUES["tasks"] | {"x-max-length": 5})


def test_deleted_queue_stays_deleted(channel):
    with pytest.raises(pika.exceptions.ChannelClosedByBroker, match="404"):
        channel.queue_declare("deleted", passive=True)


def test_delayed_messages_wait_until_they_are_due(channel):
    assert bodies(channel, "reminders") == bodies(channel, "retries") == []


@pytest.mark.parametrize(
    ("client", "payloads"), [("reader", BODIES), ("member", [b"shared"]), ("observer", [b"device"])]
)
def test_mqtt_session_receives_its_pending_messages_and_wills(server, client, payloads):
    with closing(Paho(server.mqtt_port, client, version=4, persistent=True)) as session:
        assert session.present
        assert session.payloads(len(payloads)) == payloads


def test_mqtt_subscriber_receives_the_latest_retained_message(server):
    with closing(Paho(server.mqtt_port)) as client:
        client.subscribe("state")
        assert client.payloads(1) == [b"new"]


def test_repeated_qos_2_publish_is_stored_once(server, channel):
    with closing(Raw(server.mqtt_port, "sender")) as sender:
        sender.publish("plant/oven", b"once", qos=2, packet_id=9, flags=8)
        sender.expect(PUBREC, 9)
    assert bodies(channel, "readings") == [b"once"]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def upgraded(release, tmp_path_factory):
    """A Store on the primary's volume, after all delays have passed. Each test changes queues of its own."""
    directory = tmp_path_factory.mktemp("upgraded")
    server = await start_store(release, "primary", directory, broker.DELAY_SECONDS + 1, keeps_uid=True)
    yield server
    await server.close()


@pytest.mark.slow
async def test_delayed_messages_arrive_when_they_are_due(upgraded):
    with amqp_channel(upgraded) as channel:
        assert sorted(await wait_for_messages(channel, "reminders", len(BODIES))) == BODIES
        assert await wait_for_messages(channel, "retries", 1) == [b"again"]


@pytest.mark.slow
async def test_bindings_and_dead_letter_targets_route_new_messages(upgraded):
    with amqp_channel(upgraded) as channel:
        for queue in ("tasks", "ranked", "rejected"):
            channel.queue_purge(queue)
        for region in ("eu", "us"):
            channel.basic_publish("by-header", "", region, pika.BasicProperties(headers={"region": region}))
        channel.basic_publish("events", "task.new", b"new")
        channel.basic_reject(channel.basic_get("tasks")[0].delivery_tag, requeue=False)
        assert bodies(channel, "european") == [b"eu"]
        assert bodies(channel, "ranked") == [b"new"]
        assert await wait_for_messages(channel, "rejected", 1) == [b"new"]


@pytest.mark.slow
@first_and_last(broker.BROKER_RELEASES)
async def test_primary_and_mirror_replicate_again_and_fail_over(release, tmp_path):
    def publish():
        with amqp_channel(pods.primary) as channel:
            channel.basic_publish("", "quorum", b"new")

    def check():
        with amqp_channel(pods.primary) as channel:
            assert_tasks(channel)
            assert bodies(channel, "quorum") == [*BODIES, b"new"]

    pods = pods_on(tmp_path, extract(release, "broker", tmp_path))
    broker.configure(pods)
    try:
        await pods.start()
        await asyncio.to_thread(publish)
        await pods.wait_in_sync()
        former = pods.holder
        await pods.primary.kill()
        await pods.wait_for_failover(former)
        await asyncio.to_thread(check)
    finally:
        await pods.close()


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    if reason := seaweedfs.lacking():
        missing(reason)
    server = seaweedfs.S3Server(tmp_path_factory.mktemp("s3"))
    try:
        server.start()
        yield server
    finally:
        server.kill()


@pytest.mark.slow
@first_and_last(broker.BROKER_RELEASES)
async def test_scheduled_backup_is_found_in_its_bucket_and_gets_a_successor(release, upgraded, s3, tmp_path):
    location = f"s3://readiness/{release}"
    [archive] = (upgraded.directory / "bucket").glob("*.tar")
    for file in archive.parent.iterdir():
        with s3.files.open_output_stream(f"readiness/{release}/{file.name}") as stream:
            stream.write(file.read_bytes())
    await forebay("backup", "download", location, tmp_path / "latest.tar", environment=s3.environment)
    await forebay("backup", "upload", location, "--address", upgraded.address, environment=s3.environment)
    listed = await forebay("backup", "list", location, "--output=json", environment=s3.environment)
    assert (tmp_path / "latest.tar").read_bytes() == archive.read_bytes()
    names = [each["backup"] for each in listed.json()]
    assert len(names) == 2
    assert archive.stem in names


@pytest.mark.slow
@first_and_last(broker.BROKER_RELEASES)
async def test_archive_job_continues_its_delta_table_with_the_remembered_schema(upgraded):
    table = upgraded.directory / "table"
    rows = [(number, number, date(2026, 3, number + 1), body) for number, body in enumerate(SALES)]
    assert table_rows(table, "position", "id", "date", "body") == rows[: broker.ARCHIVED]
    source = "--store", upgraded.address, "--queue", "sales"
    await asyncio.to_thread(run_archive, *source, "--output", table, "--max-event-age", "36500d")
    assert table_rows(table, "position", "id", "date", "body") == rows
