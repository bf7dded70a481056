"""What a Store drops or ignores with default settings is logged once, and the logged remedy works."""

import pytest

from forebay.runtime.monitoring.throttled_log import MAX_SUBJECTS
from support.common.eventually import eventually
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


@pytest.fixture
async def server(tmp_path):
    server = StoreServer(tmp_path)
    try:
        await server.start()
        yield server
    finally:
        await server.close()


def logged(server, text):
    return [line for line in server.log_text().splitlines() if text in line and '"warning"' in line]


def fail(job):
    raise ConnectionError("the database is down")


async def test_deleted_messages_are_logged_once_unless_they_become_dead_letters(server):
    target = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}
    queues = {
        "limited": {"x-delivery-limit": 0},
        "rejecting": {},
        "expiring": {"x-message-ttl": 1},
        "short": {"x-max-length": 0, "x-overflow": "drop-head"},
        "kept": {"x-delivery-limit": 0, **target},
    }

    async def is_done():
        counts = [(await store.queue(name)).status.messages for name in (*queues, "failed")]
        return counts == [0] * len(queues) + [3]

    async with server.client() as store:
        await store.declare_queue("failed")
        for name, arguments in queues.items():
            await store.declare_queue(name, durable=name not in ("limited", "rejecting"), arguments=arguments)
            for _ in range(3):
                await store.publish(name, "job", exchange="")
        rejecting = store.worker("rejecting", lambda job: job.reject())
        async with store.worker("limited", fail), store.worker("kept", fail), rejecting:
            await eventually(is_done)
    await server.stop()
    lines = logged(server, "messages are deleted")
    assert [sum(f'"{name}"' in line for line in lines) for name in queues] == [1, 1, 1, 1, 0]


async def test_many_queues_that_delete_messages_do_not_flood_the_log(server):
    async with server.client() as store:
        for number in range(MAX_SUBJECTS + 5):
            await store.declare_queue(f"device-{number}", arguments={"x-max-length": 0, "x-overflow": "drop-head"})
            await store.publish(f"device-{number}", "reading", exchange="")
    await server.stop()
    assert len(logged(server, "messages are deleted")) == MAX_SUBJECTS


async def test_ignored_arguments_are_logged_once(server, caplog):
    async with server.client() as store:
        for _ in range(2):
            await store.declare_queue("wrong", arguments={"orderingKey": "address"})
            await store.declare_queue("right", arguments={"x-ordering-key": "address"})
    await server.stop()
    assert caplog.text.count("queue arguments are ignored") == 1
    [line] = logged(server, "are ignored")
    assert "use x-ordering-key" in line
