"""An operator finds out why jobs have failed, from the clients, the commands and the console."""

import re

import pytest

from forebay.client import make_message
from forebay.client.store import client
from forebay.console.forms import Form
from forebay.console.kind import Call
from forebay.console.kinds import messages
from forebay.console.model import Item
from forebay.console.session import Session
from forebay.console.source import Endpoint, Ref
from forebay.console.widgets import Code
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.runtime.monitoring.status_page import Health
from integration.cli.command import forebay
from support.common.eventually import eventually
from support.store.server import run_store

pytestmark = pytest.mark.slow

QUEUES = {"jobs": {"deliveryLimit": 1, "deadLetter": {"address": "failed"}}, "failed": {}}
SECRET = "card 4111"
PLACE = r"ValueError at client/test_job_errors\.py:\d+ in charge"


def charge(job):
    if job.body == b"unknown":
        job.reject(error="the customer is unknown")
    elif job.body == b"declined":
        raise ValueError(SECRET)


async def charge_async(job):
    charge(job)


@pytest.fixture
async def server(tmp_path):
    async with run_store(QUEUES, tmp_path) as server:
        yield server


async def run_jobs(server, handler=charge, **options):
    async def is_done():
        return not (await store.queue("jobs")).status.messages

    async with server.client() as store:
        for number, body in enumerate(("fine", "unknown", "declined", "declined")):
            await store.publish("jobs", body, message_id=f"order-{number}")
        async with store.worker("jobs", handler, consumer="billing", **options):
            await eventually(is_done)
        return await store.errors("failed")


@pytest.mark.parametrize("handler", [charge, charge_async])
async def test_exception_message_stays_in_the_log_of_the_worker(server, handler, caplog, monkeypatch):
    monkeypatch.setattr(client, "MAX_GET_COUNT", 2)  # The summary takes two pages.
    declined, unknown = await run_jobs(server, handler)
    assert re.fullmatch(PLACE, declined.error)
    assert (declined.count, declined.queue, declined.message_id, declined.consumer) == (2, "jobs", "order-2", "billing")
    assert (unknown.count, unknown.error) == (1, "the customer is unknown")
    assert all(text in caplog.text for text in (SECRET, "order-2", "jobs"))


async def test_worker_shares_the_message_on_request_and_the_store_logs_no_error(server):
    declined, _ = await run_jobs(server, share_exception_messages=True)
    assert re.fullmatch(f"{PLACE}: {SECRET}", declined.error)
    await server.stop()
    assert SECRET not in server.log_text()


async def test_commands_and_console_show_the_errors(server):
    async def output(*arguments):
        return await forebay("store", *arguments, "--address", server.address)

    await run_jobs(server)
    assert re.search(rf"2 jobs +delivery_limit {PLACE} +1 order-2 +billing", (await output("errors", "failed")).out)
    assert "no dead letters" in (await output("errors", "jobs")).out
    assert re.search("jobs +rejected +the customer is unknown", (await output("browse", "failed")).out)
    [death] = (await output("browse", "failed", "-o", "json")).json()[0]["deaths"]
    assert (death["error"], death["consumer"]) == ("the customer is unknown", "billing")

    async with Session(Ref("Store", "default", "main"), Endpoint(server.address)) as session:
        call = Call(Item(Ref("StoreQueue", "default", "failed"), Health.OK, "running"), session, Form({}))
        [table], [page] = await messages.errors(call), await messages.browse(call)
    *cells, browse, replay = table.rows[1]
    assert cells == [1, "jobs", "rejected", Code("the customer is unknown"), 0, "order-1", "billing"]
    assert browse.url.endswith("/failed/browse?error=the+customer+is+unknown")
    assert replay.url.endswith("/failed/replay?error=the+customer+is+unknown")
    assert page.messages[0].facts["Latest error"] == "the customer is unknown"


async def test_page_with_long_errors_fits_the_default_receive_limit(server):
    async with server.client() as store:
        await store.publish_many(make_message("failed", bytes(3000)) for _ in range(1000))
        async with store.consume("failed", prefetch=1000, consumer="c" * 255) as consumer:
            requeued = 0
            while requeued < 1000:
                for job in await consumer.read():
                    job.requeue(delay=3600, error="e" * 1024)
                    requeued += 1
            await consumer.flush()
    async with server.open_channel() as channel:
        page = await StoreServiceStub(channel).Browse(pb.BrowseRequest(queue="failed", count=1000))
    assert page.deliveries[-1].error
    assert page.ByteSize() < 4 << 20
