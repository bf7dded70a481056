"""Generate the table of capacities and memory shares in docs/reference/store.md.

Usage: generate_memory.py [--check]
"""

from pathlib import Path

from generated_page import main, with_table

from forebay.api.v1alpha1 import StoreSpec
from forebay.runtime.memory import set_program_bytes
from forebay.store.budgets.fractions import MARGIN_SHARE
from forebay.store.budgets.memory_shares import QUEUE_BYTES, STREAM_BYTES, MemoryShares
from forebay.store.listeners.connections import PLAIN_BYTES, TLS_BYTES

PAGE = Path(__file__).parents[1] / "reference/store.md"
LIMITS = ("256MiB", "1GiB", "4GiB")
PROGRAM_BYTES = 90 << 20
"""The size of the program that the page states."""
ITEMS = {
    "queues": QUEUE_BYTES,
    "gRPC streams": STREAM_BYTES,
    "AMQP connections": PLAIN_BYTES,
    "AMQP connections with TLS": PLAIN_BYTES + TLS_BYTES,
}
"""What each costs in the budget."""
SHARES = (
    ("cache", "Cached messages", "Queues page to disk"),
    ("unsaved", "Recent messages and index entries that are only in the log", "The index files are written"),
    ("messages", "All messages in memory", "The memory alarm is raised"),
    ("largest_message", "One message or AMQP transaction", "Refused"),
    ("intake", "Unconfirmed messages", "Publishers take turns"),
    ("deliveries", "Messages being sent", "Queues take turns"),
    ("held", "Unacknowledged and delayed messages, 200 to 1,100 bytes each", "Deliveries are limited"),
    (
        "publishers",
        "Deduplication, 800 bytes per publisher and queue, 240 per ID",
        "The oldest entries are forgotten",
    ),
)
"""A field of `MemoryShares`, its use, and what happens beyond it."""


def mebibytes(size: float) -> str:
    """Format a size."""
    return f"{int(size) >> 20:,} MiB"


def capacity(shares: MemoryShares, cost: int) -> str:
    """Format how many items one login can have in an otherwise empty Store, rounded down to tens."""
    return f"{int(shares.budget * (1 - 2 * MARGIN_SHARE) / cost) // 10 * 10:,}"


def page() -> str:
    """Return the page with the current table."""
    set_program_bytes(PROGRAM_BYTES)
    stores = [MemoryShares.of(StoreSpec.model_validate({"memory": {"limit": limit}})) for limit in LIMITS]
    set_program_bytes(0)
    rows = [["**The budget**", *(mebibytes(each.budget) for each in stores), "Refused"]]
    for items, cost in ITEMS.items():
        rows.append([f"Used only for {items}", *(capacity(each, cost) for each in stores), "Refused"])
    mqtt = (mebibytes(each.budget / each.mqtt_weight) for each in stores)
    rows.append(["Used only for [MQTT state](#mqtt-memory)", *mqtt, "Refused or trimmed"])
    for field, use, beyond in SHARES:
        rows.append([use, *(mebibytes(getattr(each, field)) for each in stores), beyond])
    header = ["Use", *(f"With `{limit}`" for limit in LIMITS), "Beyond this amount"]
    return with_table(PAGE, Path(__file__), header, rows)


if __name__ == "__main__":
    main(PAGE, page, Path(__file__), __doc__)
