"""The contents of the fixture `store-state.tar.xz`: a Store with one mirror, whose pods were killed twice.

It has the volumes `primary` and `mirror`, and a Delta table in `table`. The messages of the first run are in the queue
indexes, and those of the second only in the write-ahead log.
"""

import json

from compat.channels import bodies, publish
from support.common.releases import releases_since
from support.store.server import StoreServer

STATE_RELEASES = releases_since("0.4.0")

ORDERS = [b"order %02d" % number * repeats for number, repeats in enumerate([1, 600] * 5)]
"""Small bodies are part of their index entry, and large ones are not."""
INDEXED = 4
"""Orders of the first run."""
ACKNOWLEDGED = (0, 3, 5, 6)
"""Orders that were acknowledged in the second run."""
OPEN_ORDERS = [body for number, body in enumerate(ORDERS) if number not in ACKNOWLEDGED]

DELAY_SECONDS = 600
TENANT_BYTES = 3000
"""The size of a message that the virtual host `shop` has delayed by a day."""
SHARDS = {"shard.a": "1", "shard.b": "1", "shard.c": "2"}
"""The queues of the consistent-hash exchange `shards`, with their weights."""

COMMANDS = [b"command %d" % number for number in range(6)]
RECEIVED = 2
"""Commands that the MQTT session `ahead` has acknowledged, and that `late` has subscribed after."""
SHARED = [b"job %d" % number for number in range(16)]
ALLOWANCE = 12
"""The backlog of the shared subscription at the second start."""

READINGS = [
    json.dumps({"at": f"2026-03-0{number + 1}T00:30:00", "power": [500 * number], "volts": 220 + number}).encode()
    for number in range(5)
]
ARCHIVED = 3
"""Readings that moved from the queue `readings` to the table."""
SCHEMA = "at TIMESTAMP, watts INT FROM power[0], kw DOUBLE AS watts / 1000"
BACKFILLED = "volts INT, meter STRING AS split_part(address, '.', 2)"


def configure(server: StoreServer) -> None:
    """Add the resources that the release ran with."""
    server.spec["virtualHosts"] = [{"name": "shop"}]
    server.enable_amqp()
    server.enable_mqtt(reconnectGracePeriod="1h", publishPresence=True)
    server.user("guest", "guest", tags=["administrator"])
    permit(server, "app", read="^(events|app[.].*)$")
    permit(server, "till", read=".*", host="shop")
    server.queue("readings", bindings=["meters.#"])
    server.queue("recreated")
    server.policy("short", "^short", maxLength=2)
    server.policy("jobs", "^jobs$", deadLetter={"exchange": "", "address": "jobs.dead"})
    queues = "imported.kept", "imported.deleted", "imported.unbound", "app.imported", "app.abandoned"
    server.imports["objects"] = {
        "storeRef": {"name": "main"},
        "exchanges": [{"name": name, "type": "direct"} for name in ("events", "imported.deleted")],
        "queues": [{"name": name} for name in queues],
        "bindings": [{"source": "events", "destination": name, "routingKey": name} for name in queues],
    }


def permit(server: StoreServer, user: str, *, read: str, host: str = "/") -> None:
    """Add or replace a user who may read only some objects."""
    server.user(user, user, permissions=[{"virtualHost": host, "configure": ".*", "write": ".*", "read": read}])


def shard_customers(channel) -> dict[str, list[int]]:
    """Publish a message for each of some customers, and return the customers of each shard."""
    for customer in map(str, range(16)):
        publish(channel, "", customer.encode(), exchange="shards", headers={"customer": customer})
    return {queue: [*map(int, bodies(channel, queue))] for queue in SHARDS}
