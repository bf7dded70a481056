"""Generate the table of memory shares in docs/store/memory.md.

Usage: generate_memory.py [--check]
"""

from pathlib import Path

from generated_page import main, with_table

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime.memory import headroom
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.listeners.connections import PLAIN_BYTES, TLS_BYTES
from forebay.store.service import CONNECTIONS_SHARE

PAGE = Path(__file__).parents[1] / "store/memory.md"
LIMITS = ("256MiB", "1GiB", "4GiB")
SHARES = (
    ("cache", "Cached messages", "Queues page to disk"),
    ("messages", "All messages in memory", "Memory alarm"),
    ("largest_message", "One message or AMQP transaction", "Refused"),
    ("intake", "Unconfirmed messages", "Publishers take turns"),
    ("deliveries", "Messages being sent", "Queues take turns"),
    ("held", "Unacknowledged and delayed messages, 200 to 1,100 bytes each", "Deliveries are limited"),
    ("publishers", "Deduplication, 800 bytes per publisher and queue", "The oldest are forgotten"),
    ("definitions", "Declared exchanges and bindings, from 2 KB each", "Refused"),
    ("clients", "MQTT sessions, backlogs and retained messages, [less other uses](#mqtt)", "Whoever holds most pays"),
    ("declared_levels", "Declared queues, counting each priority", "Refused"),
    ("streams", "gRPC streams", "Refused"),
)
"""A field of `MemoryShares`, its use, and what happens beyond it."""
COUNTS = ("declared_levels", "streams")
CONNECTIONS = {"AMQP and MQTT connections": PLAIN_BYTES, "The same with TLS": TLS_BYTES}


def share(spec: StoreSpec, field: str) -> str:
    """Format one share of a Store."""
    value = getattr(MemoryShares.of(spec), field)
    return f"{value:,}" if field in COUNTS else f"{value >> 20:,} MiB"


def page() -> str:
    """Return the page with the current table."""
    specs = [StoreSpec.model_validate({"memory": {"limit": limit}}) for limit in LIMITS]
    rows = [[use, *(share(spec, field) for spec in specs), beyond] for field, use, beyond in SHARES]
    budgets = [int(headroom(spec.memory.limit) * CONNECTIONS_SHARE) for spec in specs]
    for use, size in CONNECTIONS.items():
        rows.append([use, *(f"{budget // size:,}" for budget in budgets), "Refused"])
    header = ["Use", *(f"With `{limit}`" for limit in LIMITS), "Beyond it"]
    return with_table(PAGE, Path(__file__), header, rows)


if __name__ == "__main__":
    main(PAGE, page, Path(__file__), __doc__)
