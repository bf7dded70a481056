"""The manual's steps for moving from another broker, with no extra. These tests need a package index."""

from contextlib import asynccontextmanager

import pika
import pytest
import yaml

from integration.store_migration.installation import bodies, numbered, ready
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.peers import managed_rabbitmq, mosquitto_state
from support.peers.mosquitto import password_line
from support.peers.rabbitmq import CONDA_FORGE

pytestmark = [pytest.mark.long("repeats with an installation what integration tests cover"), pytest.mark.timeout(1800)]


@pytest.fixture
def rabbit():
    if reason := CONDA_FORGE.lacking():
        missing(reason)
    with managed_rabbitmq.run_managed_rabbitmq() as broker:
        yield broker


@asynccontextmanager
async def imported_store(shell):
    """Run the Store of the directory `broker` on free ports, and yield them by listener."""
    path = shell.directory / "broker" / "store.yaml"
    store = yaml.safe_load(path.read_text())
    listeners = store["spec"]["listeners"]
    ports = {name: free_port() for name in ("grpc", "health", *listeners)}
    for name, port in ports.items():
        listeners[name] = listeners.get(name, {}) | {"port": port}
    path.write_text(yaml.safe_dump(store))
    async with shell.serving("forebay up -f broker --no-console", "Services (data in"):
        yield ports


async def test_users_queues_and_messages_move_from_rabbitmq(installed, rabbit):
    # Without heartbeats, which nothing would answer while a command runs.
    with pika.BlockingConnection(pika.URLParameters(f"{rabbit.amqp_url('/')}?heartbeat=0")) as source:
        channel = source.channel()
        channel.confirm_delivery()
        channel.queue_declare("orders", durable=True)
        for body in numbered(3):
            channel.basic_publish("", "orders", body)

        installed.environment["RABBITMQ_PASSWORD"] = managed_rabbitmq.PASSWORD
        installed(f"forebay migrate rabbitmq {rabbit.url} --to broker")
        async with imported_store(installed) as ports:
            installed(f"forebay migrate rabbitmq {rabbit.url} --move --address 127.0.0.1:{ports['grpc']}")
            with pika.BlockingConnection(pika.URLParameters(rabbit.amqp_url("/", port=ports["amqp"]))) as target:
                assert bodies(target.channel(), "orders") == numbered(3)
        assert ready(channel, "orders") == 0


async def test_passwords_sessions_and_messages_move_from_mosquitto(installed):
    passwords = installed.directory / "passwords"
    passwords.write_text("".join(password_line(each, mosquitto_state.PASSWORD) for each in mosquitto_state.DEVICES))
    settings = f"listener 1883 127.0.0.1\nallow_anonymous true\npassword_file {passwords}\n"
    (installed.directory / "mosquitto.conf").write_text(settings)
    installed("forebay import mosquitto.conf --to broker")
    async with imported_store(installed) as ports:
        database = '"$CHECKOUT/tests/data/mosquitto/2.0.11.db"'
        installed(f"forebay migrate mosquitto {database} --address 127.0.0.1:{ports['grpc']}")
        with mosquitto_state.connect(ports["mqtt"], "oven", version=4, persistent=True) as oven:
            assert sorted(oven.payloads(4)) == [b"", b"heat", b"unreleased", b"update"]
            oven.subscribe("settings/a")
            assert oven.receive().payload == b"new"
