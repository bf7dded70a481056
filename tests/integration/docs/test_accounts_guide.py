"""The guide's three workers apply each event once and in order, after a failure, a repetition and a recreated queue."""

import json
import runpy
import signal
import sqlite3
import sys
from contextlib import closing

import pytest
from kombu import pools

from forebay.client import make_message
from support.common.eventually import eventually
from support.common.manual import BLOCK, DOCS
from support.common.processes import Running
from support.store.server import StoreServer

pytestmark = pytest.mark.slow

WORKERS = {
    "grpc": ["worker.py"],
    "amqp": ["amqp_worker.py"],
    "celery": ["-m", "celery", "--app=tasks", "worker", "--pool=threads", "--concurrency=2", "--without-mingle"],
}
EVENTS = [{"account": 7, "deposit": 0 if day % 2 else 1000, "percent": 10 if day % 2 else 0} for day in range(4)]
FAIL_FIRST_EVENT = """
    CREATE TRIGGER outage BEFORE INSERT ON accounts WHEN new.balance > 0 BEGIN SELECT raise(ABORT, 'outage'); END
"""


@pytest.fixture
async def server(tmp_path, monkeypatch):
    """A Store, with the guide's files in the working directory."""
    server = StoreServer(tmp_path)
    server.enable_amqp()
    await server.start()
    for _, title, text in BLOCK.findall((DOCS / "guides/accounts.md").read_text()):
        if title:
            code = text.replace("127.0.0.1:7672", server.address).replace(":5672", f":{server.amqp_port}")
            (tmp_path / title).write_text(code)
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    yield server
    sys.modules.pop("worker", None)
    await server.close()


def query(statement):
    with closing(sqlite3.connect("bank.db", timeout=60, isolation_level=None)) as database:
        return database.execute(statement).fetchall()


@pytest.mark.parametrize("kind", WORKERS)
async def test_worker_applies_each_event_once_and_in_order(server, tmp_path, kind):
    queue = "bank" if kind == "celery" else "events"

    async def publish(store, *numbers):
        if kind == "celery":
            tasks = runpy.run_path("tasks.py", run_name="tasks")
            with tasks["app"]:
                for number in numbers:
                    tasks["submit"](f"event-{number}", EVENTS[number])
            pools.reset()  # A pooled connection would not declare the queue again.
            return
        await store.declare_queue(queue, arguments={"x-ordering-key": "address"})
        await store.publish_many(
            make_message(queue, json.dumps(EVENTS[number]), exchange="", message_id=f"event-{number}")
            for number in numbers
        )

    async def is_empty(store):
        return not (await store.queue(queue)).status.messages

    runpy.run_path("worker.py")["apply_once"]("opening", {"account": 7, "deposit": 0, "percent": 0})
    query(FAIL_FIRST_EVENT)
    async with server.client() as store:
        await publish(store, 0, 1)
        worker = Running([sys.executable, *WORKERS[kind]], tmp_path / "worker.log")
        try:
            await eventually(lambda: "outage" in worker.log.read_text())
            query("DROP TRIGGER outage")
            await eventually(lambda: is_empty(store))
            assert query("SELECT balance FROM accounts") == [(1100,)]
            worker.kill()
            await store.delete_queue(queue)
            await publish(store, 2, 3, 0, 1)  # New events get the old positions, and old events new ones.
            worker = Running([sys.executable, *WORKERS[kind]], tmp_path / "worker.log")
            await eventually(lambda: is_empty(store))
            if kind != "celery":
                worker.send(signal.SIGTERM)
                await eventually(lambda: not worker.running)
                assert worker.status == 0, worker.tail()
        finally:
            worker.kill()
    assert query("SELECT balance FROM accounts") == [(2310,)]
