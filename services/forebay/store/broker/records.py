"""Defines every record of the table `amq.definitions`.

During a rolling upgrade, a pod of the last release may read these records. docs/contributing/formats.md says how they
may change.

Each prefix, with the rest of the key in parentheses, and the value:

- `queue/` (name). JSON object: the data ID, the declaration, and since 0.5.0 `ownId`.
- `quorum/` (data ID of a StoreQueue). Empty; a client has declared it as a quorum queue.
- `requeue/` (data ID, level and sequence number). Number: when the message's delay ends.
- `share/` (queue of a shared subscription). Two numbers: the messages and bytes of its allowance.
- `delayed-bytes`. JSON object: the size of the delayed messages, by virtual host.
- `undo/` (data ID). JSON object: a deleted queue and what it holds.
- `undo-uptime`. Number: the uptime by which undo copies age.
- `exchange/`, `hash-exchange/` (name). Protobuf `Exchange`; the second is for consistent-hash exchanges.
- `binding/`, `forwarding/` (JSON array of a binding, or of a dead-letter or alternate exchange's route). JSON array of
  owners, each an array.
- `publisher/` (publisher name). Text: the name's last owner.
- `imported/` (first digest). Digests of imported objects, of 16 bytes each.
- `import-entry/` (digest of a queue or exchange). Digest of the entry in effect, `differs` or `renewing`.
"""

import json
from collections.abc import Collection
from dataclasses import asdict, dataclass, fields
from functools import lru_cache
from hashlib import sha256
from typing import NamedTuple

from google.protobuf.json_format import MessageToDict, ParseDict

from forebay.common.qualified_names import split
from forebay.lifecycle.catalog import Settings
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.record_kind import BYTES, NAME, NUMBER, TEXT, Codec, RecordKind, dump_json
from forebay.store.queueing.publishing.exchange_types import CONSISTENT_HASH
from forebay.store.queueing.publishing.topology import Binding

SINGLE = ""
"""The key to use for a `RecordKind` that stores only one record. It is the empty string."""


# Queues
class StoredQueue(NamedTuple):
    """The stored definition of a durable queue that is not a StoreQueue."""

    id: str
    declaration: pb.QueueDeclaration
    own_id: bool | None
    """Whether the queue's data directory has a newly generated ID, rather than that of adopted data.

    Data adopted from a StoreQueue may still have that resource's UID as its ID, and a resource with that UID can appear
    again. The value is None in records written by releases before 0.5.0.
    """

    @property
    def keeps_former_rules(self) -> bool:
        """Whether the queue was declared before release 0.5.0, and so keeps the behavior that it had then."""
        return self.own_id is None


def declaration_spec(declaration: pb.QueueDeclaration) -> Settings:
    """Convert a queue declaration to its stored form, which is also used for the retained data of a deleted queue."""
    return {"declaration": MessageToDict(declaration)}


def saved_declaration(spec: Settings | None) -> pb.QueueDeclaration | None:
    """Return the queue declaration that `declaration_spec` has encoded, or None for a StoreQueue's spec."""
    return _decode_declaration(spec) if spec and "declaration" in spec else None


def _decode_declaration(spec: Settings) -> pb.QueueDeclaration:
    return ParseDict(spec["declaration"], pb.QueueDeclaration(), ignore_unknown_fields=True)


def _encode_queue(queue: StoredQueue) -> bytes:
    own_id = {} if queue.own_id is None else {"ownId": queue.own_id}
    return dump_json({"id": queue.id, **declaration_spec(queue.declaration), **own_id})


def _decode_queue(value: bytes) -> StoredQueue:
    record = json.loads(value)
    return StoredQueue(record["id"], _decode_declaration(record), record.get("ownId"))


QUEUE = RecordKind("queue/", NAME, Codec(_encode_queue, _decode_queue))
"""Records of durable declared queues, by queue name."""
QUORUM = RecordKind("quorum/", NAME, BYTES)
"""Records of StoreQueues that a client has declared as quorum queues, by the ID of their data. The value is empty."""


class RequeuedMessage(NamedTuple):
    """Identifies a requeued message that waits for a redelivery delay which is stored on disk."""

    queue_id: str
    level: int
    seq: int


def _decode_requeued(key: str) -> RequeuedMessage:
    queue_id, level, seq = key.split("/")
    return RequeuedMessage(queue_id, int(level), int(seq))


REQUEUE = RecordKind("requeue/", Codec(lambda key: "/".join(map(str, key)), _decode_requeued), NUMBER)
"""Records of requeued messages with a delay. The value is the end of the delay in Unix milliseconds."""


class Allowance(NamedTuple):
    """Extra capacity for the queue of an MQTT shared subscription, in messages and bytes.

    It is added to the limits that apply to the queue of a single MQTT session.
    """

    messages: int
    size_bytes: int


def _decode_allowance(value: bytes) -> Allowance:
    return Allowance(*map(int, value.split()[: len(Allowance._fields)]))


SHARE = RecordKind("share/", NAME, Codec(lambda allowance: b"%d %d" % allowance, _decode_allowance))
"""Stored extra queue capacity of each MQTT shared subscription, by queue name.

The value says by how many messages and bytes the queue may exceed the limits of one MQTT session.
"""
DELAYED_BYTES = RecordKind[str, dict[str, int]](
    "delayed-bytes", NAME, Codec(lambda sizes: json.dumps(sizes, sort_keys=True).encode(), json.loads)
)
"""The stored total size of each virtual host's delayed messages.

There is just one such record, under the key `SINGLE`.
"""


# Deleted queues
@dataclass(slots=True)
class UndoCopy:
    """The stored description of a deleted queue whose data is kept so that it can be restored.

    It includes the message count and total size, so that a starting Store need not open the queue's files.
    """

    id: str
    name: str
    immutable: Settings
    spec: Settings
    deleted_at: float = 0.0
    """When the queue was deleted, in seconds of the Store's cumulative uptime."""
    messages: int = 0
    size_bytes: int = 0
    claimed: bool = False
    error: str = ""
    """Why the deleted queue's messages could not be counted; empty if they were counted."""

    @property
    def host(self) -> str:
        """The virtual host of the deleted queue."""
        return split(self.name)[0]

    @property
    def levels(self) -> int:
        """The number of priority levels of the deleted queue."""
        return int(self.immutable.get("maxPriority", 0)) + 1


def _decode_undo_copy(value: bytes) -> UndoCopy:
    record = json.loads(value)
    return UndoCopy(**{item.name: record[item.name] for item in fields(UndoCopy) if item.name in record})


UNDO_COPY = RecordKind("undo/", NAME, Codec(lambda copy: dump_json(asdict(copy)), _decode_undo_copy))
"""Records of client-deleted queues whose data is retained, by the ID of their data directory."""
UNDO_UPTIME = RecordKind[str, float](
    "undo-uptime", NAME, Codec(lambda seconds: str(seconds).encode(), lambda value: float(value.split()[0]))
)
"""The single record with the Store's cumulative uptime in seconds.

The retention of the queues that clients have deleted is measured in this time.
"""


# Exchanges and routes
EXCHANGE = RecordKind[str, pb.Exchange]("exchange/", NAME, Codec(pb.Exchange.SerializeToString, pb.Exchange.FromString))
"""Records of the declared exchanges that are durable or have had a durable binding, by name.

Consistent-hash exchanges are stored in `HASH_EXCHANGE` instead.
"""
HASH_EXCHANGE = RecordKind("hash-exchange/", NAME, EXCHANGE.value)
"""Stored definitions of consistent-hash exchanges, by name.

They have the same value as other exchanges (`EXCHANGE`), under a key prefix of their own.
"""


def exchange_kind(exchange_type: str) -> RecordKind[str, pb.Exchange]:
    """Return the kind of record that stores an exchange of a type."""
    return HASH_EXCHANGE if exchange_type == CONSISTENT_HASH else EXCHANGE


class Forwarding(NamedTuple):
    """The route from a declared queue to its dead-letter exchange, or from a declared exchange to its alternate."""

    source: str
    from_exchange: bool
    exchange: str
    key: str | None = None
    """The routing key that messages get on this dead-letter or alternate exchange route.

    If it is None, each message keeps its original routing key.
    """


BINDING = RecordKind[Binding, bytes]("binding/", Codec(json.dumps, lambda key: Binding(*json.loads(key))), BYTES)
"""Records of durable bindings.

The value is the result of `encode_owners`, or empty. It stays encoded in memory, where it is much smaller.
"""
FORWARDING = RecordKind[Forwarding, bytes](
    "forwarding/", Codec(json.dumps, lambda key: Forwarding(*json.loads(key))), BYTES
)
"""Stored routes to dead-letter and alternate exchanges.

Each value lists the users who declared the route, as encoded by `encode_owners`.
"""
NO_OWNERS = b"[]"


class Owner(NamedTuple):
    """A user that has created or redeclared a binding, a dead-letter route or an alternate exchange route."""

    user: str
    """The name of the user who owns the route, or "" for an owner converted from release 0.4.0.

    For an owner without a name, only the access grant of its Kubernetes namespace is checked. Such an owner is removed
    once the grant covers the binding. See `forebay.store.upgrades`.
    """
    team: str
    permitted: bool = True
    """Whether the user's permissions allowed the route when they were last checked.

    The flag keeps its value if the user is deleted or its Secret is lost. Otherwise those events would suspend the
    route, and its queue would miss messages.
    """


def encode_owners(owners: Collection[Owner]) -> bytes:
    """Encode the users who declared a binding or forwarding route as JSON, for storage."""
    return dump_json(owners)


@lru_cache(1024)
def decode_owners(value: bytes) -> tuple[Owner, ...]:
    """Return the users who declared a binding or forwarding route, from their stored JSON form."""
    return tuple(Owner(*owner[: len(Owner._fields)]) for owner in json.loads(value or NO_OWNERS))


# Publishers
PUBLISHER = RecordKind("publisher/", NAME, TEXT)
"""Stored records that map a publisher name to the owner ID of the last stream that used the name.

The owner ID identifies the publishing client. A name gets a record when a stream first uses it with an owner ID. The
value is empty if the last stream did not send one.
"""


# Imports
DIGEST_BYTES = 16
DIFFERS, RENEWING = b"differs", b"renewing"
"""Special values of the `IMPORT_ENTRY` record, which tracks an imported queue or exchange.

`DIFFERS` means that the object conflicts with its StoreImport entry, and no entry has taken effect yet. `RENEWING`
means that the import has declared the object again, but has not yet restored its bindings.
"""
_DIGEST: Codec[bytes, str] = Codec(bytes.hex, bytes.fromhex)


def import_digest(*identity: object) -> bytes:
    """Return a short hash of the given values.

    Stored import records use such hashes to identify a queue, exchange or binding, or its settings.
    """
    return sha256(json.dumps(identity).encode()).digest()[:DIGEST_BYTES]


def _split_digests(value: bytes) -> list[bytes]:
    return [value[at : at + DIGEST_BYTES] for at in range(0, len(value), DIGEST_BYTES)]


IMPORTED = RecordKind("imported/", _DIGEST, Codec(b"".join, _split_digests))
"""Stored records of which queues, exchanges and bindings have been imported.

Each record holds a list of hashes, one for each object. The first hash in the list is also the record's key.
"""
IMPORT_ENTRY = RecordKind("import-entry/", _DIGEST, BYTES)
"""Stored records of which StoreImport entry is in effect for each imported queue or exchange.

The key is a hash of the object's type and name. The value is a hash of the entry's settings, or else `DIFFERS` or
`RENEWING`.
"""
