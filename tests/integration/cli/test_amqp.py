"""The AMQP example and an imported RabbitMQ export, served by `forebay up`."""

import asyncio
import json
import sys

import pika
import pytest

from forebay.client import Store
from forebay.common.private_sockets import private_address
from forebay.console.source import Ref
from forebay.console.urls import item_url
from forebay_spark.connector.connection import StoreConnection, StoreEndpoint
from integration.cli.command import forebay
from support.common.console import console_session
from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.processes import Running
from support.common.served_directory import serving

pytestmark = pytest.mark.slow

EXPORT = CHECKOUT / "tests" / "data" / "rabbitmq" / "definitions-4.2.json"


async def test_example_runs_its_script_and_celery_task(tmp_path):
    await forebay("init", "amqp", tmp_path)
    async with serving(tmp_path) as site:
        environment = {"AMQP_URL": f"amqp://guest:guest@{site.address('main', 'amqp')}"}
        worker = ["-m", "celery", "--workdir", tmp_path, "--app", "tasks", "worker", "--pool", "solo"]
        commands = [worker, ["-Werror::DeprecationWarning", tmp_path / "hello.py"], [tmp_path / "tasks.py"]]
        programs = [
            Running([sys.executable, *each], tmp_path / f"{at}.log", environment) for at, each in enumerate(commands)
        ]
        try:
            await eventually(lambda: not any(each.running for each in programs[1:]), within=300)
        finally:
            for each in programs:
                each.kill()
        assert "received one boat hook" in programs[1].tail()
        assert "2 + 3 = 5" in programs[2].tail(), programs[0].tail()


def run_application(connection):
    """Declare what the exported broker's application declared, and publish."""
    channel, export = connection.channel(), json.loads(EXPORT.read_text())
    channel.exchange_declare("events", "topic", durable=True)
    for queue in export["queues"]:
        if queue["type"] != "stream":
            channel.queue_declare(queue["name"], durable=True, arguments=queue["arguments"])
    channel.confirm_delivery()
    channel.basic_publish("events", "eu.new", b"hook", pika.BasicProperties(message_id="order-7"))


async def test_imported_broker_serves_its_application_and_the_console_shows_it(tmp_path):
    await forebay("import", EXPORT, "--to", tmp_path, "--protect")
    async with (
        serving(tmp_path) as site,
        console_session(site.url) as visitor,
        Store.connect(private_address(site.address("main"), site.data)) as store,
    ):
        address = site.address("main", "amqp")
        with pika.BlockingConnection(pika.URLParameters(f"amqp://guest:guest@{address}")) as connection:
            await asyncio.to_thread(run_application, connection)
        with pika.BlockingConnection(pika.URLParameters(f"amqp://Shop_App:boat%20hook@{address}/billing?heartbeat=0")):
            await visitor.sees("/r/Store/default/main", "Shop_App billing", "by_header headers", "eu.#", "Orders_EU")
            command = "store", "connections", "--address", site.address("main")
            assert "Shop_App" in (await forebay(*command, FOREBAY_DATA=str(site.data))).out
        await visitor.sees("/r/StoreQueue/default/orders/browse", "Exchange events", "Message ID order-7")
        await visitor.sees("/r/StoreQueue/default/orders-eu-b6ce662b8d", "Orders_EU", "by_header")

        name = 'billing::../<b>"é?#%2F'
        await store.declare_queue(name)
        url = item_url(Ref("Store", "default", "main").part("StoreQueue", name))
        await visitor.sees(url, name, "Defined by client")
        assert "confirmed" in (await visitor.submit(f"{url}/publish", body="hook"))[1]
        assert "Purged: 1" in (await visitor.submit(f"{url}/purge", confirm=name))[1]

        key = '<b>"é" & [red]</b>'
        with pika.BlockingConnection(pika.URLParameters(f"amqp://guest:guest@{address}?heartbeat=0")) as connection:
            channel = connection.channel()
            channel.queue_declare("keyed", arguments={"x-ordering-key": "header:account"})
            for _ in range(3):
                channel.basic_publish("", "keyed", b"", pika.BasicProperties(headers={"account": key}))
            channel.basic_consume("keyed", print, consumer_tag="billing")
            url = item_url(Ref("Store", "default", "main").part("StoreQueue", "keyed"))
            await visitor.sees(url, f"{key} 2", "a message that billing has not acknowledged")


async def test_spark_reaches_a_store_that_requires_a_login_through_its_private_socket(tmp_path, monkeypatch):
    def queue_count():
        with StoreConnection(StoreEndpoint(site.address("main"))) as connection:
            return len(connection.call(lambda store: store.queues()))

    await forebay("import", EXPORT, "--to", tmp_path, "--protect")
    async with serving(tmp_path) as site:
        monkeypatch.setenv("FOREBAY_DATA", str(site.data))
        assert await asyncio.to_thread(queue_count)
