"""A user upgrades a host from the last release, and follows only the changelog.

The host runs the release's tour, the shortest manifest of each kind, and a broker with a password. Where it can, the
test first sees what a user gets who skips a step.
"""

import json
import os
import re
import shutil
from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from compat.host import Host, until, until_printed
from compat.released_code import extract
from support.common.network_namespace import isolated_network
from support.common.prerequisites import missing
from support.common.processes import Running
from support.common.releases import LAST_RELEASE
from support.common.upgrade_steps import shortest_manifests, step_code
from support.common.yaml_text import load_yaml_documents
from support.peers import seaweedfs
from support.spark.archives import table_rows

pytestmark = pytest.mark.long("the upgrade of each part has a test of its own")

LISTENERS = {
    "Store": ["grpc", "health"],
    "Outfeed": ["grpc", "health"],
    "Announcer": ["grpc", "health", "http", "udp"],
    "Router": ["grpc", "health"],
    "ConduitNode": ["grpc", "health", "udp"],
    "Shovel": ["grpc", "health"],
}
"""Those of the shortest manifests that must move, because the tour has the default ports."""
STORE = "127.0.0.1:17000"
OUTFEED = "127.0.0.1:17002"
ROUTER = "127.0.0.1:17008"
BROKER = "127.0.0.1:17100"
EAST_NNTP_PORT = 7130

SITE = "forebay up -f site --no-require-login"
"""The Store `main` has a StoreUser, and its worker has no login."""
PASSWORD = "change-me"
LOGIN = f"FOREBAY_USERNAME=app FOREBAY_PASSWORD={PASSWORD}"
RUN_BROKER = f"{LOGIN} forebay up --data broker --port grpc=17100 --port health=17101 --console 127.0.0.1:17102"
MQTT = f"-h 127.0.0.1 -u app -P {PASSWORD} -q 1"
ARCHIVE = "forebay spark archive --store 127.0.0.1:7672 --queue inbox --output lake"
ARTICLES = 200
TORRENT = "0123456789abcdef0123456789abcdef01234567"
PUBLISH_TO_BROKER = f"""
from forebay.client.sync import SyncStore
with SyncStore("{BROKER}", username="app", password="{PASSWORD}") as store:
    store.publish("orders.new", b"from a program")
"""
FAIL_JOBS = f"""
from forebay.client.sync import SyncStore
with SyncStore("{STORE}") as store:
    store.declare_queue("declared", arguments={{"x-dead-letter-exchange": "amq.fanout"}})
    for queue in "declared", "fragile":
        store.publish(queue, f"failed in {{queue}}".encode(), exchange="")
        with store.consume(queue) as jobs:
            job = next(iter(jobs))
            job.reject() if queue == "declared" else job.requeue()
"""


@pytest.fixture
def bucket(tmp_path: Path) -> Iterator[tuple[str, dict[str, str]]]:
    """A location for backups and its variables, in a network namespace in which the examples' ports are free."""
    if os.geteuid():
        missing("the examples use fixed ports, and a network namespace needs root")
    if reason := seaweedfs.lacking():
        missing(reason)
    (tmp_path / "s3").mkdir()
    with isolated_network():
        server = seaweedfs.S3Server(tmp_path / "s3")
        try:
            server.start()
            yield server.new_bucket().replace("s3a:", "s3:") + "/main", server.environment
        finally:
            server.kill()


@pytest.fixture
def host(bucket, tmp_path: Path) -> Iterator[Host]:
    if not shutil.which("mosquitto_pub"):
        missing("needs mosquitto-clients")
    location, variables = bucket
    directory = extract(LAST_RELEASE, tmp_path / "host", "examples", "services", "spark")
    shutil.copytree(directory / "examples/tour", directory / "site", ignore=not_manifests)
    write_shortest_manifests(directory)
    host = Host(directory, {"BACKUPS": location, **variables})
    try:
        yield host
    finally:
        host.close()


def not_manifests(_directory: str, names: list[str]) -> list[str]:
    return [name for name in names if not name.endswith(".yaml")]


def write_shortest_manifests(directory: Path, **peerfeed: object) -> None:
    """Write them with the queues of the worker example, whose Store is the shortest one."""
    manifests = shortest_manifests()
    ports = count(17000)
    for kind, names in LISTENERS.items():
        manifests[kind]["spec"]["listeners"] = {name: {"port": next(ports)} for name in names}
    manifests["Peerfeed"]["spec"] |= peerfeed
    _store, *queues = load_yaml_documents((directory / "examples/worker/store.yaml").read_text())
    fragile = manifests["StoreQueue"] | {"metadata": {"name": "fragile"}}
    queues.append(fragile | {"spec": fragile["spec"] | {"deliveryLimit": 1}})
    (directory / "site/shortest.yaml").write_text("\n---\n".join(map(json.dumps, [*manifests.values(), *queues])))


def start_services(host: Host) -> list[Running]:
    return [host.start(SITE, "Console:"), host.start(RUN_BROKER, "The broker is ready")]


class Programs:
    """Example programs of the release: a worker, a Router thread and a conduit device."""

    def __init__(self, host: Host, name: str) -> None:
        """`name` is that of the device."""
        self._host = host
        self._name = name
        self._worker = host.start(f"FOREBAY_STORE={STORE} python examples/worker/worker.py")
        self._prices = host.start("ROUTER_SECRET=examples/web/local/router python examples/web/prices.py")
        self._device = host.start(
            f"python examples/telemetry/device.py {name} udp/127.0.0.1:7448 --count 99999 --rate 20"
        )

    def check(self, customer: str) -> None:
        """Assert that each program does some more work."""
        confirmed = self._confirmed()
        invoice = json.dumps({"customer": customer})
        self._host.run(f"forebay store publish invoices --address {STORE} --body '{invoice}'")
        until_printed(self._worker, f"billed {customer}")
        until(lambda: "prices" in self._host.run("forebay router threads"))
        assert "400" in self._host.run("forebay router send prices quote rope --reply 60s")
        until(lambda: self._confirmed() > confirmed or not self._device.running)
        assert self._device.running, self._device.tail()

    def stop(self) -> set[tuple[str, int]]:
        """Return the device's confirmed readings."""
        for program in self._worker, self._prices, self._device:
            assert program.stop() == 0, program.tail()
        return {(self._name, number) for number in range(self._confirmed())}

    def _confirmed(self) -> int:
        last_numbers = re.findall(r"to (\d+) confirmed", self._device.log.read_text())
        return int(last_numbers[-1]) + 1 if last_numbers else 0


def send_orders(host: Host, when: str) -> list[str]:
    """Send an order on each of the tour's three ways to the queue `inbox`, and return them once they are there."""
    orders = [f"{way} {when}" for way in ("web", "phone", "shelf")]
    host.run(f"""
        forebay store publish orders.web --body '{orders[0]}'
        forebay router send desk orders.phone '{orders[1]}' --handled 60s
        forebay conduit pub /orders/shelf-7 '{orders[2]}' --durable
    """)
    until(lambda: set(orders) <= set(bodies(host, "inbox")))
    return orders


def bodies(host: Host, arguments: str) -> list[str]:
    return [message["body"] for message in host.json(f"forebay store browse {arguments}")]


def fill_services(host: Host) -> None:
    """Leave messages waiting in the queue `main`, in both Outfeeds, in the tracker and in the broker."""
    articles = f"sed s/20_000/{ARTICLES}/ examples/tour/articles.py | python"
    host.run(f"""
        forebay store publish main --address {STORE} --body published
        forebay router send desk note shoveled --address {ROUTER} --handled 60s
        forebay outfeed pause east
        {articles} | forebay outfeed offer -
        {articles} | forebay outfeed offer - --address {OUTFEED}
        forebay announcer announce {TORRENT} --left 0
        FOREBAY_DATA=broker forebay store declare-queue orders --bind 'orders.#' --address {BROKER}
        mosquitto_sub {MQTT} -i viewer -c -t 'alarms/#' -E
        mosquitto_pub {MQTT} -t alarms/oven -m hot
        mosquitto_pub {MQTT} -t state/oven -m on -r
    """)
    host.python(PUBLISH_TO_BROKER)


def check_waiting_messages(host: Host) -> None:
    assert bodies(host, f"main --address {STORE}") == ["published", "shoveled"]
    assert [(swarm["info_hash"], swarm["complete"]) for swarm in host.json("forebay announcer swarms")] == [
        (TORRENT, 1)
    ]
    assert host.run(f"mosquitto_sub {MQTT} -i viewer -c -t 'alarms/#' -C 1 -W 60") == "hot\n"
    assert host.run(f"mosquitto_sub {MQTT} -t state/oven -C 1 -W 60") == "on\n"

    write_shortest_manifests(host.directory, port=EAST_NNTP_PORT)
    host.run("forebay apply -f site && forebay outfeed resume east")
    for address in "127.0.0.1:7119", OUTFEED:
        command = f"forebay outfeed peers --address {address}"
        until(lambda command=command: host.json(command)[0]["counters"]["accepted"] == ARTICLES)


def set_jobs_aside(host: Host) -> None:
    host.python(FAIL_JOBS)
    until(lambda: bodies(host, f"amq.set-aside --address {STORE}") == ["failed in declared"])
    until(lambda: bodies(host, f"amq.set-aside.kept --address {STORE}") == ["failed in fragile"])


def check_failed_jobs(host: Host) -> None:
    """Assert that the jobs which the release has set aside can return, and that new failures stay with their queue."""
    for aside, queue in ("amq.set-aside", "declared"), ("amq.set-aside.kept", "fragile"):
        host.run(f"forebay store replay {aside} --address {STORE}")
        assert bodies(host, f"{queue} --address {STORE}") == [f"failed in {queue}"]
    host.python(FAIL_JOBS)
    until(lambda: bodies(host, f"fragile --failed --address {STORE}") == ["failed in fragile"])
    assert not bodies(host, f"amq.set-aside.kept --address {STORE}")


def check_broker(host: Host) -> None:
    host.python(PUBLISH_TO_BROKER)
    command = f"FOREBAY_DATA=broker forebay store browse orders --address {BROKER}"
    assert [message["body"] for message in host.json(command)] == ["from a program"] * 2


def check_replay_step(host: Host, orders: list[str]) -> None:
    replay = "forebay spark replay --store 127.0.0.1:7672 --input lake"
    assert "--address" in host.run(f"{replay} --address orders.again", fails=True)
    host.run(f"{replay} {step_code('--routing-key')} orders.again")
    assert sorted(bodies(host, "inbox")) == sorted(orders)


def check_backups(host: Host) -> None:
    """Assert that the backups of the release can be restored, and that only the original can add to them."""
    host.run("forebay backup download $BACKUPS downloaded.tar && forebay restore downloaded.tar --verify-only")
    host.run(f"forebay backup upload $BACKUPS --address {STORE} --keep-last 7")
    assert len(host.json("forebay backup list $BACKUPS")) == 2


def check_recovery(host: Host) -> None:
    host.run("forebay restore store.tar --data recovered && forebay restore outfeed.tar --data recovered")
    write_shortest_manifests(host.directory, port=EAST_NNTP_PORT)
    host.start(f"{SITE} --data recovered", "Console:")
    assert bodies(host, f"main --address {STORE}") == ["published", "shoveled"]
    until(lambda: host.json(f"forebay outfeed peers --address {OUTFEED}")[0]["counters"]["accepted"] == ARTICLES)

    upload = f"forebay backup upload $BACKUPS --address {STORE}"
    [owner] = set(re.findall(r"--take-over-from\D+?([0-9a-f-]{36})", host.run(upload, fails=True)))
    host.run(f"{upload} --take-over-from {owner}")


def stored_readings(host: Host) -> set[tuple[str, int]]:
    subscription = host.json("forebay conduit subscriptions show readings")
    lines = host.run(f"forebay conduit sub '/plant/**' --durable readings --raw --limit {subscription['samples']}")
    return {(reading["device"], reading["number"]) for reading in map(json.loads, lines.splitlines())}


@pytest.mark.timeout(1800)
def test_upgrade_by_the_changelog_loses_nothing_and_keeps_the_programs_working(host: Host):
    services = start_services(host)
    host.run("forebay conduit subscriptions create readings '/plant/**'")
    programs = Programs(host, "oven-1")
    programs.check("before")
    orders = send_orders(host, "archived")
    host.run(ARCHIVE)
    orders += send_orders(host, "waiting")
    fill_services(host)
    set_jobs_aside(host)
    host.run(f"""
        forebay backup store store.tar --address {STORE}
        forebay backup outfeed outfeed.tar --address {OUTFEED}
        forebay backup upload $BACKUPS --address {STORE} --keep-last 7
    """)

    assert [service.stop() for service in services] == [0, 0]
    host.install_new_release()
    services = start_services(host)

    programs.check("with the old client")
    readings = programs.stop()
    programs = Programs(host, "oven-2")
    programs.check("with the new client")
    readings |= programs.stop()
    check_waiting_messages(host)
    orders += send_orders(host, "new")
    host.run(ARCHIVE)
    assert sorted(body.decode() for (body,) in table_rows(host.directory / "lake", "body")) == sorted(orders)

    check_replay_step(host, orders)
    check_broker(host)
    check_failed_jobs(host)
    assert readings <= stored_readings(host)
    check_backups(host)
    assert [service.stop() for service in services] == [0, 0]
    check_recovery(host)
