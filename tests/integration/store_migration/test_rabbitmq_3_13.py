"""`forebay migrate rabbitmq` and `to-rabbitmq` against RabbitMQ 3.13, with the default interval of its statistics."""

from itertools import count

import pytest

from integration.store_migration.installation import Installation, bodies, numbered, ready
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.peers.managed_rabbitmq import EVERYTHING, USER, run_managed_rabbitmq
from support.peers.rabbitmq import CONDA_FORGE_3_13

pytestmark = [pytest.mark.slow, pytest.mark.long("a further version of RabbitMQ"), pytest.mark.timeout(900)]
QUORUM = {"x-queue-type": "quorum"}
HOST_NUMBERS = count()
KEYS = {
    "max-in-memory-length": 0,
    "max-in-memory-bytes": 0,
    "target-group-size": 1,
    "queue-leader-locator": "balanced",
    "delivery-limit": 5,
    "dead-letter-strategy": "at-most-once",
    "max-age": "1D",
    "stream-max-segment-size-bytes": 1000,
    "stream-filter-size-bytes": 32,
    "queue-mode": "lazy",
    "queue-version": 2,
    "queue-master-locator": "client-local",
    "ha-mode": "all",
    "consumer-timeout": 10**7,
}
"""Policy keys, of which some keep their policy from applying to a type of queue."""


@pytest.fixture(scope="module")
def rabbit():
    if reason := CONDA_FORGE_3_13.lacking():
        missing(reason)
    with run_managed_rabbitmq(installation=CONDA_FORGE_3_13) as broker:
        yield broker


@pytest.fixture
async def site(rabbit, tmp_path):
    installation = Installation(rabbit, f"shop{next(HOST_NUMBERS)}", tmp_path, patch="")
    rabbit.call("PUT", "vhosts", installation.host)
    rabbit.call("PUT", "permissions", installation.host, USER, **EVERYTHING)
    yield installation
    await installation.store.close()
    rabbit.call("DELETE", "vhosts", installation.host)


async def test_each_policy_limits_the_same_queues_as_in_rabbitmq(site):
    names = []
    for key, value in KEYS.items():
        site.rabbit.call(
            "PUT", "policies", site.host, key, pattern=f"^{key}:", definition={key: value, "max-length": 3}
        )
        for kind, arguments in {"classic": {}, "quorum": QUORUM}.items():
            names.append(f"{key}:{kind}")
            site.fill(names[-1], numbered(10), arguments)
    with site.source() as channel:
        held = {name: ready(channel, name) for name in names}
    assert (held["max-in-memory-length:classic"], held["max-in-memory-length:quorum"]) == (10, 3)
    await site.import_definitions()

    counts = await site.move()

    assert {name: counts[name]["in_store"] for name in names} == held
    with site.target() as channel:
        channel.confirm_delivery()
        for name in names:
            channel.basic_publish("", name, b"new")
        expected = {name: 3 if number == 3 else 11 for name, number in held.items()}
        await eventually(lambda: {name: ready(channel, name) for name in names} == expected)


async def test_a_message_that_the_statistics_do_not_show_yet_counts_as_left(site):
    site.fill("orders", [])
    await site.import_definitions()
    await eventually(lambda: "messages" in site.rabbit.call("GET", "queues", site.host, "orders"))
    with site.source() as channel:
        channel.confirm_delivery()
        channel.basic_publish("", "orders", b"job")
        assert channel.basic_get("orders")[2] == b"job"
        assert (await site.move(status=1))["orders"]["left"] == 1
    assert (await site.move())["orders"]["moved"] == 1


async def test_a_return_stops_at_the_limit_of_a_queue_that_it_has_just_declared(site):
    await site.import_definitions()
    site.rabbit.call("PUT", "policies", site.host, "cap", pattern=".*", definition={"max-length": 3})
    with site.target() as channel:
        channel.confirm_delivery()
        channel.queue_declare("orders", durable=False)
        for body in numbered(5):
            channel.basic_publish("", "orders", body)
    assert not (await site.move_back("--dry-run"))["orders"]["problem"]

    assert (await site.move_back("--retry-timeout", "0", status=1))["orders"]["left"] == 2

    with site.source() as source, site.target() as target:
        assert bodies(source, "orders") + bodies(target, "orders") == numbered(5)
