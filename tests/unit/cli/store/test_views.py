from contextlib import nullcontext
from unittest.mock import AsyncMock

import pytest

from forebay.cli.options import Output
from forebay.cli.store.views import consumer_row, queue_row, show_queue, show_queues, status_rows
from forebay.pb.store.v1 import store_pb2 as pb

COUNTERS = pb.QueueCounters(published=10, delivered=5, acked=4)


def status(**more):
    return pb.QueueStatus(name="orders", state=pb.QUEUE_STATE_RUNNING, ready=5, unacked=1, counters=COUNTERS, **more)


def test_queue_row_shows_state_depth_and_counters():
    row = queue_row(status(consumers=2, message_bytes=120))
    assert row == ("orders", "running", 5, 1, 2, 120, 10, 5, 4, 0)


@pytest.mark.parametrize("origin", [{"resource": "orders"}, {"declaration": {}}], ids=["resource", "declared"])
async def test_total_is_the_last_column(origin, monkeypatch, capsys):
    store = AsyncMock(**{"queues.return_value": [status(delayed=3, **origin)]})
    monkeypatch.setattr("forebay.cli.store.views.connect", lambda *_: nullcontext(store))
    await show_queues("", None, Output.TABLE)
    [row] = [line.split() for line in capsys.readouterr().out.splitlines() if "running" in line]
    assert row[:10] == ["orders", "running", "5", "1", "0", "0", "10", "5", "4", "0"]
    assert row[-1] == "9"


async def test_queue_names_the_consumers_that_wait_for_credit(monkeypatch, capsys):
    consumers = [{"name": "fed", "credit": 1}, {"name": "starved", "lacks_credit": True}]
    store = AsyncMock(**{"queue.return_value": pb.GetQueueResponse(status=status(), consumers=consumers)})
    monkeypatch.setattr("forebay.cli.store.views.connect", lambda *_, **__: nullcontext(store))
    await show_queue("orders", "", None, Output.TABLE)
    assert [line.split()[0] for line in capsys.readouterr().out.splitlines() if "waits for credit" in line] == [
        "starved"
    ]


def test_queue_status_rows_omit_zero_counters_and_empty_values():
    stats = dict(status_rows(status(consumer_capacity=0.98765)))
    assert stats["consumer capacity"] == "0.988"
    assert "head time" not in stats
    assert "" not in stats.values()
    assert stats["published"] == 10
    assert "expired" not in stats


def test_consumer_row_shows_the_time_per_message_and_the_oldest_delivery():
    oldest = pb.HeldDelivery(message_id="order-1", seconds=3)
    consumer = pb.ConsumerStatus(
        name="me", connection="127.0.0.1:1", unacked=1, prefetch=9, active=True, seconds_per_message=1.25, oldest=oldest
    )
    assert consumer_row(consumer) == ("me", "127.0.0.1:1", "active", "1,250.0", 0, 0, 1, 9, "order-1", "3.0")
