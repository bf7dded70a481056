"""The log, definitions, waiting messages, MQTT state and table of a killed release keep their effect."""

import asyncio
import json
from contextlib import closing, suppress
from datetime import date

import pytest
import pytest_asyncio
from pika.exceptions import ChannelClosedByBroker, NackError, UnroutableError

from compat import store_state as state
from compat.channels import amqp_channel, bodies, get_all, publish, wait_for_depth, wait_for_messages
from compat.fixtures import by_tier, extract
from compat.free_space import fake_free_space
from compat.volumes import standalone_volumes, store_on
from forebay.client import LifecycleClient
from forebay_spark.archive.tasks import run_here
from integration.store_mqtt.clients import Paho
from support.common.eventually import eventually
from support.spark.archives import run_archive, table_rows


@pytest.fixture(scope="module", params=by_tier(state.STATE_RELEASES))
def release(request):
    return request.param


def upgraded_store(release, volume, directory):
    facts = extract(release, "store-state", directory)
    server = store_on(directory / volume, facts, state.DELAY_SECONDS + 1)
    server.facts = facts
    server.release = release
    server.uids.update(facts["uids"])
    state.configure(server)
    return server


@pytest_asyncio.fixture(
    scope="module",
    loop_scope="module",
    params=by_tier(standalone_volumes(state.STATE_RELEASES), slow={"mirror"}),
    ids="-".join,
)
async def server(request, tmp_path_factory):
    """A Store whose configuration has changed, so that only the volume has the former state.

    Each test uses queues and sessions of its own.
    """
    release, volume = request.param
    server = upgraded_store(release, volume, tmp_path_factory.mktemp(volume))
    server.spec["mqtt"]["reconnectGracePeriod"] = "1s"
    server.policy("short", r"\pL{100}", maxLength=5)  # too complex to be valid
    state.permit(server, "app", read="^app[.](bound|imported)$")
    server.user("till", "till")
    await server.start()
    yield server
    await server.close()
    assert "Traceback" not in server.log_text()


@pytest.fixture
def channel(server):
    with amqp_channel(server) as channel:
        yield channel


def is_routed(channel, key):
    with suppress(UnroutableError):
        channel.basic_publish("events", key, b"new", mandatory=True)
        return True
    return False


def resume(server, client, **options):
    return closing(Paho(server.mqtt_port, client, version=4, persistent=True, **options))


@pytest.mark.slow
def test_messages_and_acknowledgements_in_the_log_continue_the_index(channel):
    publish(channel, "orders", b"new")
    assert bodies(channel, "orders") == [*state.OPEN_ORDERS, b"new"]


def test_recreated_queue_holds_only_its_own_messages(channel):
    assert bodies(channel, "recreated") == [b"new"]


async def test_no_damage_is_reported(server):
    intended = {"DeadLettersSetAside", "BindingsSuspended", "DeadLettersBlocked", "DetachedData"}
    assert [each for each in await server.degradations() if each.reason not in intended] == []


def test_invalid_policy_keeps_its_last_valid_settings(channel):
    channel.queue_declare("short")
    publish(channel, "short", b"1", b"2")
    with pytest.raises(NackError):
        publish(channel, "short", b"3")
    assert bodies(channel, "short") == [b"1", b"2"]


def test_quorum_queue_keeps_the_priorities_of_a_former_default(channel):
    for priority in (4, 9):
        publish(channel, "quorum", b"new %d" % priority, priority=priority)
    assert bodies(channel, "quorum") == [b"stored 5", b"new 9", b"stored 4", b"new 4"]


def test_imported_queue_keeps_its_messages_and_its_binding(channel):
    assert is_routed(channel, "imported.kept")
    assert bodies(channel, "imported.kept") == [b"stored", b"new"]


def test_imported_objects_that_a_client_deleted_do_not_return(channel):
    assert not is_routed(channel, "imported.unbound")
    with pytest.raises(ChannelClosedByBroker, match="404"):
        channel.queue_declare("imported.deleted", passive=True)
    with pytest.raises(ChannelClosedByBroker, match="404"):
        channel.connection.channel().exchange_declare("imported.deleted", passive=True)


def test_binding_is_suspended_if_its_creator_has_lost_access(channel):
    assert is_routed(channel, "guest.bound")
    assert not is_routed(channel, "app.bound")
    assert not is_routed(channel, "former.bound")


def test_imported_binding_does_not_depend_on_an_owner_that_was_only_presumed(channel):
    assert is_routed(channel, "app.imported")
    assert is_routed(channel, "app.abandoned")


@pytest.mark.slow
def test_consistent_hash_exchange_routes_each_value_to_the_same_queue(server, channel):
    assert state.shard_customers(channel) == server.facts["shards"]


async def test_waiting_dead_letters_are_set_aside_and_reach_no_consumer(server, channel):
    queue = "amq.set-aside.kept" if server.release == "0.4.0" else "amq.set-aside"
    assert bodies(channel, "jobs") == [b"unacknowledged", b"ready"]
    async with server.client() as store:

        async def are_set_aside():
            return any((each.name, each.ready) == (queue, 2) for each in await store.queues())

        await eventually(are_set_aside)
        channel.queue_declare("jobs.dead")
        assert await store.resend(queue) == 2
    await wait_for_depth(channel, "jobs.dead", 2)
    letters = [(body, each.headers["x-death"][0]["reason"]) for each, body in get_all(channel, "jobs.dead")]
    assert sorted(letters) == [(b"expired", "expired"), (b"rejected", "rejected")]


async def test_delayed_message_continues_from_the_exchange_that_held_it(channel):
    assert await wait_for_messages(channel, "due", 1) == [b"both"]
    assert bodies(channel, "immediate") == [b"both"]


async def test_due_message_without_a_queue_waits_only_if_it_was_meant_for_a_storequeue(channel):
    await wait_for_depth(channel, "due", 1)  # This one was due last.
    channel.queue_declare("found")
    for key in ("nobody", "removed"):
        channel.queue_bind("found", "later", key)
    assert await wait_for_messages(channel, "found", 1) == [b"removed"]


async def test_delayed_message_counts_for_its_virtual_host(server):
    async def stored_bytes():
        used = [each for each in await server.scrape() if each.name == "forebay_store_quota_used"]
        return sum(each.value for each in used if {"shop", "stored bytes"} <= set(each.labels.values()))

    assert state.TENANT_BYTES <= await eventually(stored_bytes) < 2 * state.TENANT_BYTES


async def test_deleted_queue_can_be_restored_from_its_undo_copy(server, channel):
    async with LifecycleClient.connect(server.address) as client:
        await client.reattach("mistake")
    assert bodies(channel, "mistake") == [b"high", b"low" * 2000]


class FakeEvaluators:
    """Stands in for Spark SQL, which needs a JVM. It notes the expressions, and leaves their columns null."""

    def get(self, spark, rules):
        self.expressions = {column.name: column.expression for column in rules.computed}
        return run_here


async def test_archive_job_continues_a_table_with_computed_backfilled_and_mqtt_columns(server):
    table = server.directory / "table"
    evaluators = FakeEvaluators()
    source = "--store", server.address, "--queue", "readings"
    await asyncio.to_thread(run_archive, *source, "--output", table, evaluators=evaluators)
    assert evaluators.expressions == {"kw": "watts / 1000", "meter": "split_part(address, '.', 2)"}
    # In the table's time zone, half past midnight is on the previous day in UTC.
    assert table_rows(table, "position", "date", "watts", "volts", "kw", "meter") == [
        (0, date(2026, 2, 28), 0, 220, 0.0, "oven"),
        (1, date(2026, 3, 1), 500, 221, 0.5, "oven"),
        (2, date(2026, 3, 2), 1000, 222, 1.0, "oven"),
        (3, date(2026, 3, 3), 1500, 223, None, None),
        (4, date(2026, 3, 4), 2000, 224, None, None),
    ]
    origins = [origin for (origin,) in table_rows(table, "mqtt_origin")]
    assert origins == [origins[0]] * len(state.READINGS)
    assert origins[0]["client_id"] == "meter"
    assert origins[0]["user_properties"] == [{"name": "site", "value": "north"}]


@pytest.mark.quick("0.12.0-primary-late-2")
@pytest.mark.parametrize(("client", "first"), [("behind", 0), ("ahead", state.RECEIVED), ("late", state.RECEIVED)])
def test_mqtt_sessions_with_one_filter_continue_at_their_own_positions(server, client, first):
    with resume(server, client) as session:
        assert [each.payload for each in session.drain()] == state.COMMANDS[first:]


def test_shared_subscription_keeps_its_backlog(server):
    with resume(server, "member") as session:
        assert session.payloads(len(state.SHARED)) == state.SHARED


def test_mqtt_client_stays_in_its_virtual_host_despite_a_new_permission(server):
    with resume(server, "till", login=("till", "till")) as session:
        assert session.present
        assert session.payloads(1) == [b"price"]


def test_end_of_an_mqtt_connection_is_announced(server):
    with resume(server, "observer") as session:
        connected, disconnected = map(json.loads, session.payloads(2))
    assert disconnected["connection"] == connected["connection"]
    assert disconnected["reason"] == "STORE_RESTARTED"


async def test_interrupted_will_does_not_replace_a_newer_retained_message(server):
    async def has_dropped_a_will():
        return any(each.value for each in await server.scrape() if "superseded" in each.labels.values())

    with closing(Paho(server.mqtt_port)) as client:
        client.subscribe("status/silent")
        assert client.payloads(1) == [b"offline"]
        await eventually(has_dropped_a_will)
        client.subscribe("status/replaced")
        assert client.payloads(1) == [b"online"]


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def limited(release, tmp_path_factory):
    """A Store that is short of disk space, and allows an MQTT session one message."""
    server = upgraded_store(release, "primary", tmp_path_factory.mktemp("limited"))
    server.spec["mqtt"]["maxSessionMessages"] = 1
    server.spec["storage"] = {"freeLimit": "512MiB"}
    fake_free_space(server, 256 << 20)
    await server.start()
    yield server
    await server.close()


@pytest.mark.slow
async def test_shared_subscription_keeps_its_allowance_under_a_lower_limit(limited):
    async def trimmed():
        [queue] = [each for each in await client.queues() if "workers" in each.name]
        assert queue.ready < len(state.SHARED)
        return [each.message.body async for each in client.browse(queue.name)]

    async with limited.client() as client:
        assert await eventually(trimmed) == state.SHARED[-(state.ALLOWANCE + 1) :]


@pytest.mark.slow
async def test_disk_shortage_erases_the_undo_copy_but_not_a_removed_storequeue(limited):
    async def remaining():
        detached = {each.name: each.messages for each in await client.detached()}
        assert "mistake" not in detached
        return detached

    async with LifecycleClient.connect(limited.address) as client:
        assert await eventually(remaining) == {"removed": 1}
