"""`forebay migrate rabbitmq` and `to-rabbitmq` against RabbitMQ 4.2. The tests share one file, and so one broker."""

import asyncio
import signal
import sys
from contextlib import ExitStack
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from ipaddress import ip_address
from itertools import count

import pika
import psutil
import pytest
from cryptography import x509

from integration.store_migration.application import Application
from integration.store_migration.installation import (
    ENVIRONMENT,
    KILL_BEFORE_BINDING,
    KILL_BEFORE_SENDING,
    LOSE_CONFIRMS,
    Installation,
    bodies,
    drain,
    numbered,
    ready,
    signal_before_acknowledgement,
)
from support.common.certificate_authority import CertificateAuthority
from support.common.commands import run_command
from support.common.environment import TESTS
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import Running
from support.peers.managed_rabbitmq import EVERYTHING, PASSWORD, USER, run_managed_rabbitmq
from support.peers.rabbitmq import CONDA_FORGE

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
APPLICATION = "integration.store_migration.celery_app"
QUORUM = {"x-queue-type": "quorum"}
HOST_NUMBERS = count()
DELAY_MS = 3000
MAX_SIZE = 2_000_000
"""RabbitMQ's limit."""


@pytest.fixture(scope="module")
def tls(tmp_path_factory):
    """A certificate directory for brokers and clients alike, and RabbitMQ's HTTPS port."""
    names = [x509.IPAddress(ip_address("127.0.0.1"))]
    return CertificateAuthority().write(tmp_path_factory.mktemp("tls"), "rabbit", *names), free_port()


@pytest.fixture(scope="module")
def rabbit(tls):
    if reason := CONDA_FORGE.lacking():
        missing(reason)
    directory, https_port = tls
    settings = ["collect_statistics_interval = 500", f"listeners.ssl.1 = 127.0.0.1:{free_port()}"]
    settings += ["management.ssl.ip = 127.0.0.1", f"management.ssl.port = {https_port}"]
    for section in ("ssl_options", "management.ssl"):
        settings += [f"{section}.certfile = {directory}/tls.crt", f"{section}.keyfile = {directory}/tls.key"]
        settings += [f"{section}.cacertfile = {directory}/ca.crt", f"{section}.verify = verify_peer"]
        settings.append(f"{section}.fail_if_no_peer_cert = true")
    settings.append(f"max_message_size = {MAX_SIZE}")
    settings.append("deprecated_features.permit.transient_nonexcl_queues = false")  # the default of RabbitMQ 4.3
    settings.append("deprecated_features.permit.queue_master_locator = false")
    with run_managed_rabbitmq(settings=settings, plugins=["rabbitmq_consistent_hash_exchange"]) as broker:
        yield broker


@pytest.fixture
async def site(rabbit, tmp_path):
    installation = Installation(rabbit, f"shop{next(HOST_NUMBERS)}", tmp_path)
    rabbit.call("PUT", "vhosts", installation.host)
    rabbit.call("PUT", "permissions", installation.host, USER, **EVERYTHING)
    yield installation
    await installation.store.close()
    rabbit.call("DELETE", "vhosts", installation.host)


def add_user(site, name):
    site.rabbit.call("PUT", "users", name, password=PASSWORD, tags="")
    site.rabbit.call("PUT", "permissions", site.host, name, **EVERYTHING)


def certificate_options(directory, prefix="--"):
    return [f"{prefix}cert-file", directory / "tls.crt", f"{prefix}key-file", directory / "tls.key"]


def fill_store(site, queue, arguments):
    """Declare a queue of the Store, with one message."""
    with site.target() as channel:
        channel.confirm_delivery()
        channel.queue_declare(queue, durable=True, arguments=arguments)
        channel.basic_publish("", queue, b"job")


def pick(counts, *fields):
    return tuple(counts[field] for field in fields)


async def stopped(process):
    process.send(signal.SIGINT)
    await eventually(lambda: not process.running)
    return process.status


async def test_messages_keep_their_route_properties_and_order_through_a_kill_of_the_store(site):
    kinds = {"classic": {}, "quorum": QUORUM, "priorities": {"x-max-priority": 5}}
    add_user(site, "clerk")
    headers = {"n": 7, "big": 1 << 40, "price": Decimal("1.50"), "at": datetime(2026, 1, 2, tzinfo=UTC), "no": None}
    headers |= {"raw": b"\xff\x00", "nested": {"list": [True, "x"]}, "CC": ["orders.copy"], "x-forebay-delay": 10**6}
    full = {"content_type": "a/b", "content_encoding": "c", "headers": headers, "delivery_mode": 2, "type": "t"}
    full |= {"correlation_id": "c1", "reply_to": "r", "expiration": "3600000", "message_id": "m", "timestamp": 5}
    full |= {"user_id": "clerk", "app_id": "shop"}
    with site.source("clerk") as channel:
        channel.exchange_declare("front", "topic", durable=True)
        channel.exchange_declare("inner", "fanout", durable=True, internal=True)
        channel.exchange_bind("inner", "front", "orders.#")
        for name, arguments in kinds.items():
            for queue in (name, f"{name}-twin"):
                channel.queue_declare(queue, durable=True, arguments=arguments)
                channel.queue_bind(queue, "inner")
        channel.confirm_delivery()
        for number in range(30):
            priority = {"priority": number % 4}
            properties = pika.BasicProperties(**(full | priority, {"delivery_mode": 1}, {})[number % 3])
            body = (b"", b"x" * 300_000, *numbered(28))[number]
            channel.basic_publish("front", f"orders.{number}", body, properties)
        expected = {name: drain(channel, f"{name}-twin") for name in kinds}
    await site.import_definitions()

    counts = await site.move()
    await site.store.kill()
    await site.store.start()

    with site.target() as target, site.source() as source:
        for name in kinds:
            assert pick(counts[name], "before", "moved", "left", "possible_duplicates", "in_store") == (
                30,
                30,
                0,
                0,
                30,
            )
            assert drain(target, name) == expected[name]
            assert (ready(target, f"{name}-twin"), ready(source, name)) == (0, 0)
    assert "type: fanout\n    internal: true" in (site.manifests / "exchanges.yaml").read_text()


async def test_a_retry_queue_returns_its_messages_to_the_worker_and_continues_their_history(site):
    def history(message):
        return [(each["queue"], each["reason"], each["count"]) for each in message[2]["headers"]["x-death"]]

    async def reject(channel):
        await eventually(lambda: ready(channel, "work"))
        channel.basic_reject(channel.basic_get("work")[0].delivery_tag, requeue=False)

    with site.source() as channel:
        for exchange, queue, following in (("jobs", "work", "retry"), ("retry", "later", "jobs")):
            channel.exchange_declare(exchange, "topic", durable=True)
            channel.queue_declare(queue, durable=True, arguments={"x-dead-letter-exchange": following})
            channel.queue_bind(queue, exchange, "mail.*")
        channel.queue_declare("twin", durable=True)
        channel.queue_bind("twin", "retry", "#")
        channel.basic_publish("jobs", "mail.send", b"job", pika.BasicProperties(delivery_mode=2, expiration="9999999"))
        await reject(channel)
        await eventually(lambda: ready(channel, "later") and ready(channel, "twin"))
        expected = channel.basic_get("twin")[1]
    await site.import_definitions()
    site.store.policy("ttl", "^later$", virtualHost=site.host, ttl="10ms")
    await site.store.applied()

    await site.move()

    with site.target() as channel:
        assert channel.basic_get("twin", auto_ack=True)[1].headers == expected.headers
        await reject(channel)
        await eventually(lambda: ready(channel, "work"))
        [message] = drain(channel, "work")
    assert message[:2] == ("jobs", "mail.send")
    assert history(message) == [("later", "expired", 2), ("work", "rejected", 2)]
    assert message[2]["headers"]["x-first-death-queue"] == "work"


async def test_a_dry_run_changes_nothing_and_a_later_run_shows_the_changes(site):
    site.fill("orders", numbered(3))
    plan = await site.migrate("--dry-run", "--move", "--to", site.manifests)
    assert "3 of 3 messages can move now" in plan.out
    assert not site.manifests.exists()
    await site.import_definitions()
    assert "Nothing has changed" in (await site.migrate("--to", site.manifests)).out

    site.fill("refunds", numbered(2))
    add_user(site, "auditor")
    report = await site.migrate("--dry-run", "--to", site.manifests, "--output", "json")
    changes = {(each["action"], each["subject"]) for each in report.json()["changes"]}
    assert changes == {
        ("added", f"queue {site.host}::refunds"),
        ("added", "StoreUser/auditor"),
        ("added", "Secret/main-user-auditor"),
    }
    table = await site.migrate("--move")
    assert (table.status, table.out.split()[-8:]) == (0, ["(total)", "5", "0", "0", "5", "0", "0", "5"])


async def test_unmovable_messages_are_reported_and_stay_while_the_others_move(site):
    site.fill("consumed", numbered(3))
    delay = {"x-message-ttl": 10**7, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "consumed"}
    site.fill("delay", numbered(2), delay)
    site.fill("brief", numbered(1), delay | {"x-dead-letter-routing-key": "full", "x-expires": 10**6})
    site.fill("stream", numbered(1), {"x-queue-type": "stream"})
    site.fill("self-deleting", numbered(20), auto_delete=True)
    large = b"large..." * 1000
    site.fill("mixed", [b"first", large, *numbered(200)], QUORUM | {"x-delivery-limit": 3})
    site.fill("full", numbered(8), {"x-max-length": 10, "x-overflow": "reject-publish"})
    site.fill("single", numbered(200), QUORUM | {"x-single-active-consumer": True})
    site.fill("fragile", numbered(5), QUORUM | {"x-delivery-limit": 0})
    site.store.spec["messages"] = {"maxSize": "4KB"}
    await site.import_definitions()
    with site.target() as target, site.source() as source:
        target.confirm_delivery()
        for _ in range(5):
            target.basic_publish("", "full", b"new")
        source.queue_declare("private", exclusive=True)
        source.basic_publish("", "private", b"reply")
        source.basic_qos(prefetch_count=1)
        source.basic_consume("consumed", lambda *_: None)
        shown = {"private": 1, "stream": 1, "consumed": 3}
        await eventually(
            lambda: all(site.rabbit.call("GET", "queues", site.host, q).get("messages") == n for q, n in shown.items())
        )

        counts = await site.move("--retry-timeout", "1s", status=1)

        assert {name: pick(each, "moved", "left") for name, each in counts.items()} == {
            "consumed": (0, 3),
            "delay": (0, 2),
            "brief": (0, 1),
            "stream": (0, 1),
            "private": (0, 1),
            "self-deleting": (20, 0),
            "mixed": (201, 1),
            "full": (5, 3),
            "single": (200, 0),
            "fragile": (5, 0),
        }
        reasons = {"consumed": "has consumers", "delay": "expire into", "stream": "type stream", "private": "exclusive"}
        for name, reason in (
            reasons | {"mixed": "message_id 'large...'", "full": "is full", "brief": "x-expires"}
        ).items():
            assert reason in counts[name]["problem"]
        assert ready(source, "self-deleting") == 0
        assert bodies(target, "mixed") == [b"first", *numbered(200)]
        [(*_, properties, body)] = drain(source, "mixed")
        assert (body, properties["headers"]["x-delivery-count"]) == (large, 1)
        assert bodies(target, "full")[5:] + bodies(source, "full") == numbered(8)


async def test_a_full_queue_does_not_dead_letter_the_messages_that_wait_for_it(site):
    overflow = {"x-overflow": "reject-publish-dlx", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
    site.fill("full", numbered(2), {"x-max-length": 2} | overflow)
    site.fill("dead", [])
    await site.import_definitions()
    with site.target() as channel:
        channel.confirm_delivery()
        channel.basic_publish("", "full", b"new")
    counts = await site.move("--retry-timeout", "0", status=1)
    assert (*pick(counts["full"], "moved", "left"), await site.stored("dead")) == (1, 1, 0)


async def test_messages_stay_while_the_store_would_drop_them(site):
    site.fill("ring", numbered(4), {"x-max-length": 5})
    for queue in ("capped", "brief", "unused"):
        site.fill(queue, numbered(4))
    await site.import_definitions()
    limits = {"capped": {"maxLength": 3, "overflow": "DropHead"}, "brief": {"ttl": "1h"}, "unused": {"expires": "1h"}}
    for queue, fields in limits.items():
        site.store.policy(queue, f"^{queue}$", virtualHost=site.host, **fields)
    await site.store.applied()
    with site.target() as channel:
        channel.confirm_delivery()
        for _ in range(3):
            channel.basic_publish("", "ring", b"new")
    assert "raise or remove its TTL" in (await site.migrate("--dry-run")).out

    counts = await site.move("--retry-timeout", "0", status=1)

    assert {name: pick(each, "moved", "left", "discarded") for name, each in counts.items()} == {
        "ring": (2, 2, 0),
        "capped": (3, 1, 0),
        "brief": (0, 4, 0),
        "unused": (0, 4, 0),
    }
    site.store.policies.clear()
    await site.store.applied()
    with site.target() as channel:
        assert bodies(channel, "ring") == [b"new"] * 3 + numbered(2)
    await site.move()
    with site.target() as channel:
        assert [bodies(channel, name) for name in ("ring", *limits)] == [numbered(2, 2), *[numbered(4)] * 3]


async def test_returned_messages_stay_while_rabbitmq_would_drop_them(site):
    await site.import_definitions()
    policies = {
        "capped": {"max-length": 3},
        "small": {"max-length-bytes": 250},
        "quorum": {"max-length-bytes": 250},
        "brief": {"message-ttl": 10**6},
    }
    sent = [body * 100 for body in numbered(4)]
    with site.target() as channel:
        channel.confirm_delivery()
        for queue, definition in policies.items():
            site.rabbit.call("PUT", "policies", site.host, queue, pattern=f"^{queue}$", definition=definition)
            channel.queue_declare(queue, durable=True, arguments=QUORUM if queue == "quorum" else {})
            for body in sent:
                channel.basic_publish("", queue, body)
    site.fill("small", [bytes(100)])
    await eventually(lambda: site.rabbit.call("GET", "queues", site.host, "small").get("message_bytes_ready"))
    assert "raise or remove its TTL" in (await site.move_back("--dry-run"))["brief"]["problem"]

    counts = await site.move_back("--retry-timeout", "0", status=1)

    assert {name: pick(each, "moved", "left") for name, each in counts.items()} == {
        "capped": (3, 1),
        "small": (1, 3),
        "quorum": (2, 2),
        "brief": (0, 4),
    }
    for queue in policies:
        site.rabbit.call("DELETE", "policies", site.host, queue)
    await site.move_back()
    with site.source() as channel:
        assert [bodies(channel, name) for name in policies] == [sent, [bytes(100), *sent], sent, sent]


async def test_a_move_fails_if_the_store_has_dropped_a_moved_message(site):
    site.fill("orders", numbered(3), {"x-max-length": 3})
    await site.import_definitions()
    following = await site.start("--follow")
    try:
        with site.target() as channel:
            await eventually(lambda: ready(channel, "orders") == 3)
            channel.confirm_delivery()
            channel.basic_publish("", "orders", b"new")
        assert await stopped(following) == 1
    finally:
        following.kill()
    assert pick(site.report()["orders"], "moved", "left", "lost") == (3, 0, 1)
    assert "has deleted messages during the move" in following.tail()


async def test_a_move_fails_while_a_consumer_may_hold_a_message(site):
    site.fill("orders", [])
    await site.import_definitions()
    with site.source() as channel:
        channel.basic_consume("orders", lambda *_: None)
        counts = (await site.move(status=1))["orders"]
    assert (counts["is_counted"], "has consumers" in counts["problem"]) == (False, True)
    await site.move()


async def test_several_virtual_hosts_move_and_one_without_permissions_is_named(site):
    site.fill("orders", numbered(2))
    with site.source(host="/") as channel:
        channel.queue_declare("orders", durable=True)
        channel.confirm_delivery()
        channel.basic_publish("", "orders", b"default")
    await site.import_definitions()
    site.rabbit.call("DELETE", "permissions", site.host, USER)
    await eventually(lambda: site.rabbit.call("GET", "queues", site.host, "orders").get("messages"))
    try:
        refused = await site.migrate("--move")
        assert (refused.status, f"{site.host}::orders: 2 left: RabbitMQ reports NOT_ALLOWED" in refused.out) == (
            1,
            True,
        )
        site.rabbit.call("PUT", "permissions", site.host, USER, **EVERYTHING)
        await site.move("--queue", f"{site.host}::*")
    finally:
        site.rabbit.call("DELETE", "queues", "/", "orders")
    with site.target() as own, site.target("/") as default:
        assert (bodies(own, "orders"), bodies(default, "orders")) == (numbered(2), [b"default"])


async def test_large_messages_after_small_ones_arrive_once_and_in_order(site):
    sent = [*numbered(20), *(b"%08d" % number * 200_000 for number in range(8)), *numbered(200)]
    site.fill("uploads", sent, QUORUM)
    await site.import_definitions()
    counts = await site.move()
    assert pick(counts["uploads"], "moved", "possible_duplicates") == (len(sent), 0)
    with site.target() as channel:
        assert bodies(channel, "uploads") == sent


@pytest.mark.long("a further interruption")
@pytest.mark.parametrize("arguments", [{}, QUORUM], ids=["classic", "quorum"])
async def test_a_killed_run_resumes_in_order_and_names_each_duplicate(site, arguments):
    site.fill("orders", numbered(500), arguments)
    await site.import_definitions()
    killed = await site.migrate("--move", patch=signal_before_acknowledgement(2, "SIGKILL"))
    assert killed.status == -signal.SIGKILL
    first = await site.stored("orders")

    counts = (await site.move())["orders"]

    with site.target() as channel:
        messages = drain(channel, "orders")
    repeated = len(messages) - 500
    assert 0 < repeated < first
    assert [body for *_, body in messages] == numbered(first) + numbered(500)[first - repeated :]
    assert {each[2]["headers"] for each in messages} == {None}
    assert [each["message_id"].encode() for each in site.named_duplicates()] == numbered(repeated, first - repeated)
    assert pick(counts, "possible_duplicates", "left", "in_store") == (repeated, 0, len(messages))


@pytest.mark.long("a further interruption")
async def test_a_message_at_its_delivery_limit_outlasts_a_kill_a_full_queue_and_a_refusal(site):
    large = b"large..." * 1000
    site.fill("killed", numbered(3), QUORUM | {"x-delivery-limit": 1})
    site.fill("full", numbered(2), QUORUM | {"x-delivery-limit": 0, "x-max-length": 5, "x-overflow": "reject-publish"})
    site.fill("large", [large], QUORUM | {"x-delivery-limit": 0})
    site.store.spec["messages"] = {"maxSize": "4KB"}
    await site.import_definitions()
    with site.target() as channel:
        channel.confirm_delivery()
        for _ in range(5):
            channel.basic_publish("", "full", b"new")
    assert "a message at its delivery limit is dropped if" in (await site.migrate("--dry-run")).out

    for left in (3, 2):
        killed = await site.migrate("--move", "--queue", "*::killed", patch=KILL_BEFORE_SENDING)
        assert killed.status == -signal.SIGKILL
        with site.source() as channel:
            await eventually(lambda left=left: ready(channel, "killed") == left)
    counts = await site.move("--retry-timeout", "0", status=1)
    assert {name: pick(each, "before", "removed", "moved", "left") for name, each in counts.items()} == {
        "killed": (3, 0, 3, 0),
        "full": (2, 0, 0, 2),
        "large": (1, 0, 0, 1),
    }
    assert "are saved in" in counts["large"]["problem"]

    site.store.spec["messages"] = {"maxSize": "1MB"}
    await site.store.applied()
    with site.target() as channel:
        assert bodies(channel, "full") == [b"new"] * 5
    await site.move()
    with site.target() as channel:
        assert [bodies(channel, name) for name in ("killed", "full", "large")] == [numbered(3), numbered(2), [large]]
    assert not (site.directory / "unconfirmed-messages").exists()


@pytest.mark.long("a further interruption")
async def test_a_run_outlasts_a_kill_of_the_store_and_of_rabbitmq(site):
    async def paused():
        await eventually(lambda: not process.running or psutil.Process(pid).status() == psutil.STATUS_STOPPED)
        assert process.running, process.tail()

    site.fill("orders", numbered(1500), QUORUM)
    await site.import_definitions()
    pauses = signal_before_acknowledgement(1, "SIGSTOP"), signal_before_acknowledgement(3, "SIGSTOP")
    patch = "".join(f"exec({each!r}, {{}})\n" for each in pauses)
    process = await site.start("--move", "--retry-timeout", "10m", patch=patch)
    pid = process.process.pid
    try:
        await paused()
        await site.store.kill()
        process.thaw()
        await eventually(lambda: "the Store does not answer" in process.tail())
        await site.store.start()
        await paused()
        psutil.Process(site.rabbit.broker.pids[0]).kill()
        process.thaw()
        site.rabbit.broker.restart()  # Not in a thread, whose end would kill the broker.
        await eventually(lambda: not process.running, within=400)
    finally:
        process.kill()

    assert process.status == 0, process.tail()
    assert process.log.read_text().count("Waiting:") <= 2  # one for each broker
    with site.target() as channel:
        arrived = bodies(channel, "orders")
    assert list(dict.fromkeys(arrived)) == numbered(1500)
    assert len(arrived) - 1500 <= site.report()["orders"]["possible_duplicates"] == len(site.named_duplicates())
    assert site.report()["orders"]["moved"] == len(arrived)


async def test_only_an_administrator_of_the_store_may_move_messages(site):
    add_user(site, "clerk")
    site.fill("orders", numbered(3), QUORUM)
    await site.import_definitions()
    refused = await site.migrate("--move", "--username", "clerk", FOREBAY_PASSWORD=PASSWORD)
    assert (refused.status, await site.stored("orders")) == (1, 0)
    assert "the tag administrator" in refused.out
    allowed = await site.migrate("--follow", "--idle-timeout", "0", "--username", USER, FOREBAY_PASSWORD=PASSWORD)
    assert (allowed.status, await site.stored("orders")) == (0, 3)
    assert site.named_duplicates() == []


async def test_wrong_logins_and_listeners_are_refused_and_tls_is_verified(site, tls):
    site.fill("orders", numbered(3))
    await site.import_definitions()
    wrong = await site.migrate("--dry-run", RABBITMQ_PASSWORD="other-word")
    assert (wrong.status, "refused the user 'admin'" in wrong.err, "other-word" in wrong.err) == (1, True, False)
    itself = await site.migrate("--move", "--amqp", f"amqp://127.0.0.1:{site.store.amqp_port}")
    assert (itself.status, "is not the RabbitMQ cluster" in itself.err) == (2, True)
    unmatched = await site.migrate("--move", "--queue", "orders")
    assert (unmatched.status, "HOST::NAME" in unmatched.err) == (2, True)
    unknown = await site.migrate("--move", "--virtual-host", "other")
    assert (unknown.status, site.host in unknown.err) == (2, True)
    assert await site.move("--virtual-host", "/") == {}

    directory, port = tls
    words = ["forebay", "migrate", "rabbitmq", f"https://{USER}@127.0.0.1:{port}", "--address", site.store.address]
    assert "--ca-file" in (await run_command([*words, "--move"], ENVIRONMENT)).err
    words += ["--move", "--ca-file", directory / "ca.crt"]
    assert "--cert-file" in (await run_command(words, ENVIRONMENT)).err
    trusted = await run_command([*words, *certificate_options(directory)], ENVIRONMENT)
    assert (trusted.status, await site.stored("orders")) == (0, 3), trusted


async def test_a_return_presents_client_certificates_to_both_brokers(site, tls):
    directory, _ = tls
    site.store.secrets["tls"] = {name: (directory / name).read_text() for name in ("tls.crt", "tls.key", "ca.crt")}
    site.store.spec["listeners"] = {"amqps": {"tls": {"secretRef": {"name": "tls"}, "requireClientCertificate": True}}}
    store_port = site.store.listen("amqps")
    await site.import_definitions()
    fill_store(site, "orders", {})
    listeners = site.rabbit.call("GET", "overview")["listeners"]
    [port] = [each["port"] for each in listeners if each["protocol"] == "amqp/ssl"]
    words = ["forebay", "migrate", "to-rabbitmq", site.store_url, site.rabbit.url, "--dry-run"]
    trust = ["--ca-file", directory / "ca.crt", "--store-ca-file", directory / "ca.crt"]
    for options, remedy in (
        (["--store-amqp", f"amqps://127.0.0.1:{store_port}"], "--store-cert-file"),
        (["--store-amqp", f"amqps://localhost:{store_port}"], "--store-ca-file"),
        (["--amqp", f"amqps://127.0.0.1:{port}"], "--cert-file"),
    ):
        result = await run_command([*words, *trust, *options], ENVIRONMENT)
        output = result.out + result.err
        assert (remedy in output, "amqp://" in output) == (True, False), result
    counts = await site.move_back(*trust, *certificate_options(directory), *certificate_options(directory, "--store-"))
    assert counts["orders"]["moved"] == 1


@pytest.mark.long("a further third-party application")
async def test_a_celery_application_moves_under_traffic_through_a_kill_and_every_task_runs(site, tmp_path):
    def recorded(*names: str) -> set[int]:
        files = [tmp_path / name for name in names]
        return {int(word) for file in files if file.exists() for word in file.read_text().split()}

    def start(name: str, *arguments: str) -> Running:
        url = site.rabbit.amqp_url(site.host, port=site.store.amqp_port if name == "new" else 0)
        environment = {"PYTHONPATH": str(TESTS), "RECORDS": str(tmp_path), "BROKER_URL": url, "NAME": name}
        process = Running([sys.executable, "-m", *arguments], tmp_path / f"{name}-{arguments[0]}.log", environment)
        stack.callback(lambda: print(process.tail(10)))  # noqa: T201
        stack.callback(process.kill)
        return process

    async def stop_producer(name: str, process: Running) -> None:
        (tmp_path / f"stop-{name}").touch()
        await eventually(lambda: not process.running)
        assert process.status == 0

    worker = "celery", "--app", APPLICATION, "worker", "--pool=prefork", "--concurrency=1"
    with site.source() as channel:
        channel.exchange_declare("retry", "fanout", durable=True)
        channel.queue_declare("later", durable=True, arguments={"x-dead-letter-exchange": "jobs"})
        channel.queue_bind("later", "retry")
    with ExitStack() as stack:
        old_worker = start("old", *worker)
        old_producer = start("old", APPLICATION, "0")
        await eventually(lambda: all(len(recorded(f"{kind}-old")) > 2 for kind in ("done", "retried", "rejected")))
        await site.import_definitions()
        # Only the Store has the TTL, so that the rejected tasks are still waiting in RabbitMQ when they are moved.
        site.store.policy("ttl", "^later$", virtualHost=site.host, ttl="200ms")
        await site.store.applied()
        await asyncio.to_thread(old_worker.stop, 120)
        handled = len(recorded("confirmed-old"))
        await eventually(lambda: len(recorded("confirmed-old")) > handled + 60)
        start("new", *worker)

        killed = await site.migrate("--follow", patch=signal_before_acknowledgement(3, "SIGKILL"))
        assert killed.status == -signal.SIGKILL
        following = await site.start("--follow")
        stack.callback(following.kill)
        latest = max(recorded("confirmed-old"))
        await eventually(lambda: max(recorded("done-new"), default=0) > latest + 20)
        new_producer = start("new", APPLICATION, "1000000")
        await eventually(lambda: len(recorded("confirmed-new")) > 10)
        await stop_producer("old", old_producer)
        await stop_producer("new", new_producer)
        await eventually(lambda: recorded("confirmed-old", "confirmed-new") == recorded("done-old", "done-new"))
        with site.source() as channel:
            await eventually(lambda: ready(channel, "jobs") + ready(channel, "later") == 0)
        assert await stopped(following) == 0, following.tail()

    assert recorded("rejected-old") <= recorded("done-new")
    assert recorded("rejected-old") - recorded("rejected-new")
    assert [each["left"] for each in site.report().values()] == [0, 0]
    assert site.report()["jobs"]["moved"] > 20


@pytest.mark.long("a further application")
async def test_an_application_with_delayed_jobs_calls_and_broadcasts_moves_over_and_back(site):
    """Follows the steps of the manual. Each instance of the application has temporary queues of its own."""

    async def switch(old: Application, name: str, port: int, move) -> Application:
        old.submit(20)
        await eventually(lambda: len(old.done) >= 5)
        old.stop_working()
        old.submit(10)
        old.submit(10, delay_ms=DELAY_MS)
        old.stop()
        counts = await move()
        assert all(each["before"] + each["arrived"] - each["removed"] == each["moved"] for each in counts.values())
        assert sum(each["moved"] for each in counts.values()) >= 20
        new = stack.enter_context(Application(site.rabbit.amqp_url(site.host, port=port), name))
        await eventually(lambda: old.submitted <= old.done | new.done)
        await eventually(lambda: new.done <= new.announced)
        assert old.done.isdisjoint(new.done)
        return new

    selection = "--virtual-host", site.host
    with ExitStack() as stack:
        first = stack.enter_context(Application(site.rabbit.amqp_url(site.host), "first"))
        first.submit(1, delay_ms=1)
        await eventually(lambda: first.done)
        plan = (await site.migrate("--dry-run", "--output", "json", *selection)).json()["switch_together"]
        assert [(each["kind"], each["names"]) for each in plan] == [
            ("broadcasts", ["cache.first"]),
            ("replies", ["replies.first"]),
        ]
        await site.import_definitions()
        second = await switch(first, "second", site.store.amqp_port, partial(site.move, *selection))
        async with site.store.client() as store:
            assert not [each.name for each in await store.queues() if each.name.endswith(".first")]
        with site.source() as channel:
            channel.queue_delete(f"delay.{DELAY_MS}")  # It would have expired by the time of a real return.
        second.done.clear()
        third = await switch(second, "third", 0, partial(site.move_back, *selection))
    assert len(third.done) >= 20


async def test_a_missing_queue_is_declared_with_its_bindings_and_its_dead_letter_target(site):
    await site.import_definitions()
    with site.source() as channel:
        channel.exchange_declare("shards", "x-consistent-hash", durable=True)
        for exchange in ("delays", "due"):
            channel.exchange_declare(exchange, "direct", durable=True)
        site.fill("later", numbered(2), {"x-message-ttl": 10**6, "x-dead-letter-exchange": "due", "x-expires": 10**7})
        site.fill("work", [], {"x-expires": 10**7})
        site.fill("listener", [], auto_delete=True)
        for queue, exchange in (("later", "delays"), ("work", "due"), ("listener", "due")):
            channel.queue_bind(queue, exchange, "later")
    plan = (await site.migrate("--dry-run")).out
    assert "consistent hash" in plan
    assert "2 of 2 messages can move now" in plan

    await site.move()

    with site.target() as channel:
        channel.confirm_delivery()
        channel.basic_publish("delays", "later", b"new", mandatory=True)
        assert ready(channel, "later") == 3
        channel.basic_reject(channel.basic_get("later")[0].delivery_tag, requeue=False)
        await eventually(lambda: ready(channel, "work"))
    async with site.store.client() as store:
        assert f"{site.host}::listener" not in {each.name for each in await store.queues()}


async def test_messages_return_to_only_their_queue_with_their_keys_properties_and_order(site):
    add_user(site, "clerk")
    with site.source() as channel:
        channel.exchange_declare("front", "topic", durable=True)
        for name, arguments in {"classic": {}, "quorum": QUORUM, "twin": {}}.items():
            channel.queue_declare(name, durable=True, arguments=arguments)
            channel.queue_bind(name, "front", "#")
    await site.import_definitions()
    headers = {"big": 1 << 40, "price": Decimal("1.50"), "raw": b"\xff\x00", "nested": {"a": [True]}, "CC": ["twin"]}
    full = {"headers": headers, "delivery_mode": 2, "priority": 3, "expiration": "3600000", "user_id": USER}
    with site.target() as channel:
        channel.confirm_delivery()
        for number, body in enumerate((b"", b"x" * 300_000, *numbered(98))):
            channel.basic_publish("front", f"orders.{number}", body, pika.BasicProperties(**(full, {})[number % 2]))
        expected = [message[1:] for message in drain(channel, "twin")]
        channel.queue_declare("new", auto_delete=True, durable=True)
        channel.basic_publish("", "new", b"direct")
        channel.queue_declare("mixed", durable=True)
        channel.queue_declare("full", durable=True, arguments={"x-max-length": 2, "x-overflow": "reject-publish"})
        for body in (b"first", bytes(MAX_SIZE + 1), b"last"):
            channel.basic_publish("", "mixed", body)
        for body in numbered(2):
            channel.basic_publish("", "full", body)
        channel.basic_publish("", "twin", b"not due", pika.BasicProperties(headers={"x-forebay-delay": 10**7}))
    site.fill("full", [b"old"], {"x-max-length": 2, "x-overflow": "reject-publish"})
    with pika.BlockingConnection(
        pika.URLParameters(site.rabbit.amqp_url(site.host, "clerk", site.store.amqp_port))
    ) as own:
        (channel := own.channel()).confirm_delivery()
        channel.basic_publish("", "mixed", b"signed", pika.BasicProperties(user_id="clerk"))

    assert (await site.move_back("--dry-run"))["classic"]["left"] == 100
    counts = await site.move_back("--retry-timeout", "0", status=1)

    assert {name: pick(each, "before", "moved", "left", "in_rabbitmq") for name, each in counts.items()} == {
        "classic": (100, 100, 0, 100),
        "quorum": (100, 100, 0, 100),
        "twin": (0, 0, 0, 0),
        "new": (1, 1, 0, 1),
        "mixed": (4, 2, 2, 2),
        "full": (2, 1, 1, 2),
        "amq.delayed": (1, 0, 1, None),
    }
    assert "larger than" in counts["mixed"]["problem"]
    assert "is full" in counts["full"]["problem"]
    with site.source() as channel:
        for name in ("classic", "quorum"):
            assert [message[1:] for message in drain(channel, name)] == expected
        assert [(*message[:2], message[3]) for message in drain(channel, "new")] == [("", "new", b"direct")]
        assert (bodies(channel, "mixed"), ready(channel, "twin")) == ([b"first", b"last"], 0)
        site.rabbit.call("PUT", "users", USER, password=PASSWORD, tags="administrator,impersonator")
        await site.move_back("--queue", "*::mixed", status=1)
        assert [message[2]["user_id"] for message in drain(channel, "mixed")] == ["clerk"]


@pytest.mark.long("a further interruption")
@pytest.mark.parametrize(
    "patch", [signal_before_acknowledgement(2, "SIGKILL"), LOSE_CONFIRMS], ids=["kill", "confirms"]
)
async def test_an_interrupted_return_loses_nothing_and_names_each_duplicate(site, patch):
    site.fill("orders", numbered(200))
    await site.import_definitions()
    await site.move()

    await site.move_back(patch=patch, status=0 if patch == LOSE_CONFIRMS else -signal.SIGKILL)
    await site.move_back()

    with site.source() as channel:
        arrived = bodies(channel, "orders")
    assert list(dict.fromkeys(arrived)) == numbered(200)
    repeated = {body for body in arrived if arrived.count(body) > 1}
    assert repeated
    assert repeated <= {each["message_id"].encode() for each in site.named_duplicates()}
    assert await site.stored("orders") == 0


@pytest.mark.long("a further interruption")
@pytest.mark.parametrize("is_back", [False, True], ids=["over", "back"])
async def test_a_rerun_adds_the_bindings_that_a_kill_has_left_out(site, is_back):
    await site.import_definitions()
    source, target = (site.target, site.source) if is_back else (site.source, site.target)
    with source() as channel:
        channel.confirm_delivery()
        channel.exchange_declare("due", "fanout", durable=True)
        channel.queue_declare("later", durable=True, arguments={"x-dead-letter-exchange": "due"})
        channel.queue_declare("work", durable=True)
        channel.queue_bind("later", "amq.topic", "#")
        channel.queue_bind("work", "due")
        channel.basic_publish("", "later", b"old")
    if is_back:
        await site.move_back(patch=KILL_BEFORE_BINDING, status=-signal.SIGKILL)
    else:
        assert (await site.migrate("--move", patch=KILL_BEFORE_BINDING)).status == -signal.SIGKILL

    await (site.move_back() if is_back else site.move())

    with target() as channel:
        channel.confirm_delivery()
        channel.basic_publish("amq.topic", "key", b"new", mandatory=True)
        channel.basic_reject(channel.basic_get("later")[0].delivery_tag, requeue=False)
        await eventually(lambda: ready(channel, "work"))
    assert not (site.directory / "unfinished-bindings").exists()


async def test_messages_stay_if_their_dead_letter_target_cannot_be_declared(site):
    await site.import_definitions()
    delay = {"x-message-ttl": 10**7, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "work"}
    site.fill("later", [], delay)
    with site.target() as channel:
        channel.confirm_delivery()
        channel.queue_declare("work", durable=True, arguments={"x-delivery-limit": 5})  # only for quorum queues there
        channel.queue_declare("later", durable=True, arguments=delay)
        channel.basic_publish("", "later", b"job")
    assert "x-delivery-limit" in (await site.move_back("--dry-run"))["later"]["problem"]
    later = (await site.move_back(status=1))["later"]
    assert (*pick(later, "moved", "left"), "x-delivery-limit" in later["problem"]) == (0, 1, True)


async def test_the_plan_of_a_return_names_exactly_the_queues_that_rabbitmq_refuses(site):
    arguments = {
        "x-delivery-limit": 5,
        "x-dead-letter-strategy": "at-least-once",
        "x-quorum-initial-group-size": 1,
        "x-max-in-memory-length": 5,
        "x-max-in-memory-bytes": 5,
        "x-max-priority": 5,
        "x-queue-mode": "lazy",
        "x-queue-version": 2,
        "x-queue-master-locator": "client-local",
        "x-max-age": "1D",
        "x-stream-max-segment-size-bytes": 1000,
        "x-initial-cluster-size": 1,
        "x-consumer-timeout": 10**7,
        "x-overflow": "reject-publish-dlx",
        "x-requeue-delay": 100,
    }
    await site.import_definitions()
    for name, value in arguments.items():
        fill_store(site, f"classic.{name}", {name: value})
        fill_store(site, f"quorum.{name}", QUORUM | {name: value})
    with site.target() as channel:
        channel.exchange_declare("timed", "x-delayed-message", durable=True, arguments={"x-delayed-type": "direct"})
        channel.confirm_delivery()
        channel.queue_declare("events", durable=False)
        channel.basic_publish("", "events", b"event")
        fill_store(site, "bound", {})
        channel.queue_bind("bound", "timed")
    planned = {name: each["problem"] for name, each in (await site.move_back("--dry-run")).items() if each["problem"]}
    refused = {name: each["problem"] for name, each in (await site.move_back(status=1)).items() if each["left"]}
    assert planned.keys() == refused.keys()
    assert all("declare it there as a durable queue" in problems["events"] for problems in (planned, refused))
    site.fill("events", [])
    assert (await site.move_back("--queue", "*::events"))["events"]["moved"] == 1
    assert "enable its plugin" in planned["bound"]

    name = "classic.x-delivery-limit"
    assert "declare it there" in planned[name]
    site.fill(name, [], QUORUM | {"x-delivery-limit": 5})
    assert not (await site.move_back("--dry-run"))[name]["problem"]
    assert (await site.move_back("--queue", f"*::{name}"))[name]["moved"] == 1

    site.rabbit.call("DELETE", "permissions", site.host, USER)
    assert "give the user permissions" in (await site.move_back("--dry-run"))["bound"]["problem"]


async def test_a_retry_to_the_exchange_of_a_returned_message_reaches_its_queue_in_both_brokers(site):
    def retry(channel):
        channel.confirm_delivery()
        [(exchange, key, _, body)] = drain(channel, "jobs")
        channel.basic_publish(exchange, key, body, mandatory=True)
        assert (ready(channel, "jobs"), ready(channel, "audit")) == (1, 0)

    def allow(write):
        site.rabbit.call("PUT", "permissions", site.host, "worker", **EVERYTHING | {"write": write})

    add_user(site, "worker")
    allow("^work$")
    with site.source() as channel:
        channel.exchange_declare("work", "topic", durable=True)
        for queue, key in (("jobs", "job.*"), ("audit", "audit.*")):
            channel.queue_declare(queue, durable=True)
            channel.queue_bind(queue, "work", key)
    await site.import_definitions()
    with site.target() as channel:
        channel.confirm_delivery()
        channel.basic_publish("work", "job.mail", b"job")

    words = ["forebay", "migrate", "to-rabbitmq", site.store_url, site.rabbit.url, "--dry-run"]
    assert "write permission of 'worker'" in (await run_command(words, ENVIRONMENT)).out
    assert "write permission of 'worker'" in (await site.move_back(status=1))["jobs"]["problem"]
    allow(r"^(work$|forebay\.returned\.)")
    await site.move_back()
    with site.source("worker") as channel:
        retry(channel)
    await site.move()
    with site.target() as channel:
        retry(channel)


async def test_a_return_refuses_the_brokers_in_the_wrong_order(site):
    await site.import_definitions()
    swapped = await run_command(["forebay", "migrate", "to-rabbitmq", site.rabbit.url, site.store_url], ENVIRONMENT)
    assert (swapped.status, "Specify the Store first" in swapped.err) == (2, True)
