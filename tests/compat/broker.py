"""The contents of the fixture `broker.tar.xz`: what a Store with one mirror left when both pods were killed.

It has the volumes `primary` and `mirror`, the objects of a scheduled backup in `bucket`, a Delta table in `table`, and
the time and the Lease in `facts.json`.
"""

import json

import pika

from support.common.releases import releases_since
from support.store.pods import StorePods
from support.store.server import StoreServer

BROKER_RELEASES = releases_since("0.3.0")

EXCHANGES = {"events": "topic", "copies": "fanout", "by-header": "headers", "failed": "direct"}
QUEUES = {
    "tasks": {"x-dead-letter-exchange": "failed", "x-dead-letter-routing-key": "task", "x-max-length": 100},
    "ranked": {"x-max-priority": 2},
    "quorum": {"x-queue-type": "quorum", "x-delivery-limit": 5},
    "european": {},
    "rejected": {},
    "reminders": {"x-message-ttl": 86_400_000},
    "retries": {"x-requeue-delay": 3_600_000},
}
"""The arguments of the queues that a client declared."""
BINDINGS = [
    ("tasks", "events", "task.*", None),
    ("ranked", "copies", "", None),
    ("european", "by-header", "", {"x-match": "all", "region": "eu"}),
    ("rejected", "failed", "task", None),
    ("reminders", "events", "reminder", None),
]
"""Queue, exchange, routing key and arguments. Besides, `copies` is bound to `events` with `task.*`."""
BODIES = [b"%04d" % number * repeats for number, repeats in enumerate([5, 5000, 50, 25_000] * 3)]
"""Small bodies are kept in the queue index, large ones in the message store."""
SETTLED = 3
"""Messages that left the head of `tasks`. The first was rejected, and the one after them is unacknowledged."""
DELAY_SECONDS = 3600

SALES = [json.dumps({"id": number, "placed_at": f"2026-03-0{number + 1}T12:00:00Z"}).encode() for number in range(6)]
ARCHIVED = 4
"""Messages that moved from the queue `sales` to the table."""


def task_properties(number: int) -> pika.BasicProperties:
    return pika.BasicProperties(
        content_type="application/json",
        headers={"id": f"task-{number}", "retries": number, "limits": [None, 30], "origin": {"eager": False}},
        delivery_mode=2,
        priority=number % 3,
        correlation_id=f"request-{number}",
        reply_to="results",
        timestamp=1_700_000_000 + number,
    )


def configure(store: StoreServer | StorePods) -> None:
    store.enable_amqp()
    store.enable_mqtt(reconnectGracePeriod="1s")
    store.queue("readings", bindings=["plant.#"])
    store.queue("sales")
