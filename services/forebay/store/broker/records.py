"""Defines every record of the table `amq.definitions`, and converts those of earlier releases.

A pod of an older release reads these records after a failover. docs/contributing/formats.md says how they may change.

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

from forebay.lifecycle.catalog import Settings
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker import arguments
from forebay.store.broker.record_kind import BYTES, NAME, NUMBER, TEXT, Codec, RecordKind, dump_json
from forebay.store.queueing.publishing.exchange_types import CONSISTENT_HASH
from forebay.store.queueing.publishing.topology import Binding
from forebay.util.qualified_names import split

SINGLE = ""
"""The key of a kind that has only one record."""


# Queues
class StoredQueue(NamedTuple):
    """The definition of a durable queue that is no StoreQueue."""

    id: str
    declaration: pb.QueueDeclaration
    own_id: bool | None
    """True if the ID was created for the queue. That of adopted data may be the UID of a StoreQueue, which can return.

    It is None in the records of releases before 0.5.0.
    """

    @property
    def keeps_former_rules(self) -> bool:
        """Whether the queue was declared with a release before 0.5.0."""
        return self.own_id is None


def declaration_spec(declaration: pb.QueueDeclaration) -> Settings:
    """Return a declaration as it is stored, also in the spec of an undo copy or a catalog entry."""
    return {"declaration": MessageToDict(declaration)}


def saved_declaration(spec: Settings | None) -> pb.QueueDeclaration | None:
    """Undo `declaration_spec`. Returns None for the spec of a StoreQueue."""
    return _decode_declaration(spec) if spec and "declaration" in spec else None


def _decode_declaration(spec: Settings) -> pb.QueueDeclaration:
    declaration = ParseDict(spec["declaration"], pb.QueueDeclaration(), ignore_unknown_fields=True)
    arguments.drop_invalid_arguments(declaration)
    return declaration


def _encode_queue(queue: StoredQueue) -> bytes:
    own_id = {} if queue.own_id is None else {"ownId": queue.own_id}
    return dump_json({"id": queue.id, **declaration_spec(queue.declaration), **own_id})


def _decode_queue(value: bytes) -> StoredQueue:
    record = json.loads(value)
    return StoredQueue(record["id"], _decode_declaration(record), record.get("ownId"))


QUEUE = RecordKind("queue/", NAME, Codec(_encode_queue, _decode_queue))
"""By the name of the queue."""
QUORUM = RecordKind("quorum/", NAME, BYTES)
"""By the ID of a StoreQueue's data that a client has declared as a quorum queue. The value is empty."""


class RequeuedMessage(NamedTuple):
    """Identifies a message that waits for a stored delay."""

    queue_id: str
    level: int
    seq: int


def _decode_requeued(key: str) -> RequeuedMessage:
    queue_id, level, seq = key.split("/")
    return RequeuedMessage(queue_id, int(level), int(seq))


REQUEUE = RecordKind("requeue/", Codec(lambda key: "/".join(map(str, key)), _decode_requeued), NUMBER)
"""The Unix time in milliseconds at which a message's delay ends."""


class Allowance(NamedTuple):
    """The messages that the queue of a shared subscription may hold in addition to the limits of a session."""

    messages: int
    size_bytes: int


def _decode_allowance(value: bytes) -> Allowance:
    return Allowance(*map(int, value.split()[: len(Allowance._fields)]))


SHARE = RecordKind("share/", NAME, Codec(lambda allowance: b"%d %d" % allowance, _decode_allowance))
"""By the name of the queue."""
DELAYED_BYTES = RecordKind[str, dict[str, int]](
    "delayed-bytes", NAME, Codec(lambda sizes: json.dumps(sizes, sort_keys=True).encode(), json.loads)
)
"""The `SINGLE` record with the size of each virtual host's delayed messages."""


# Deleted queues
@dataclass(slots=True)
class UndoCopy:
    """A deleted queue. It includes what the queue holds, so that a start need not open it."""

    id: str
    name: str
    immutable: Settings
    spec: Settings
    deleted_at: float = 0.0
    """Seconds of uptime."""
    messages: int = 0
    size_bytes: int = 0
    claimed: bool = False
    error: str = ""
    """Reason that the messages could not be counted."""

    @property
    def host(self) -> str:
        """Its virtual host."""
        return split(self.name)[0]

    @property
    def levels(self) -> int:
        """Its number of priority levels."""
        return int(self.immutable.get("maxPriority", 0)) + 1


def _decode_undo_copy(value: bytes) -> UndoCopy:
    record = json.loads(value)
    return UndoCopy(**{each.name: record[each.name] for each in fields(UndoCopy) if each.name in record})


UNDO_COPY = RecordKind("undo/", NAME, Codec(lambda copy: dump_json(asdict(copy)), _decode_undo_copy))
"""By the ID of the data."""
UNDO_UPTIME = RecordKind[str, float](
    "undo-uptime", NAME, Codec(lambda seconds: str(seconds).encode(), lambda value: float(value.split()[0]))
)
"""The `SINGLE` record with the time that `UndoCopy.deleted_at` is compared with."""


# Exchanges and routes
EXCHANGE = RecordKind[str, pb.Exchange]("exchange/", NAME, Codec(pb.Exchange.SerializeToString, pb.Exchange.FromString))
"""By the name of the exchange."""
HASH_EXCHANGE = RecordKind("hash-exchange/", NAME, EXCHANGE.value)
"""Takes the place of `EXCHANGE` for a type with which release 0.3.0 would not start."""


def exchange_kind(exchange_type: str) -> RecordKind[str, pb.Exchange]:
    """Return the kind of record that stores an exchange of a type."""
    return HASH_EXCHANGE if exchange_type == CONSISTENT_HASH else EXCHANGE


class Forwarding(NamedTuple):
    """The route from a declared queue to its dead-letter exchange, or from a declared exchange to its alternate."""

    source: str
    from_exchange: bool
    exchange: str
    key: str | None = None
    """None if each message keeps its own."""


BINDING = RecordKind[Binding, bytes]("binding/", Codec(json.dumps, lambda key: Binding(*json.loads(key))), BYTES)
"""The value is that of `encode_owners`, or empty. It stays encoded in memory, where it is much smaller."""
FORWARDING = RecordKind[Forwarding, bytes](
    "forwarding/", Codec(json.dumps, lambda key: Forwarding(*json.loads(key))), BYTES
)
"""The value is that of `encode_owners`."""
NO_OWNERS = b"[]"


class Owner(NamedTuple):
    """A user that has created a route, or has repeated one that a user created."""

    user: str
    """Empty for a team whose grant alone decides, until that covers the binding; see `convert_former_owners`."""
    team: str
    permitted: bool = True
    """By the user's last valid permissions. Deleting a user, or losing its Secret, must not cost a queue messages."""


def encode_owners(owners: Collection[Owner]) -> bytes:
    """Return the value of a route's record."""
    return dump_json(owners)


@lru_cache(1024)
def decode_owners(value: bytes) -> tuple[Owner, ...]:
    """Undo `encode_owners`."""
    return tuple(Owner(*each[: len(Owner._fields)]) for each in json.loads(value or NO_OWNERS))


def has_former_owners(value: bytes) -> bool:
    """Return whether release 0.4.0 wrote a binding's value. Its last field says whether an owner was only presumed."""
    return any(len(each) == 4 and isinstance(each[3], bool) for each in json.loads(value or NO_OWNERS))


def convert_former_owners(value: bytes, *, is_imported: bool) -> list[Owner]:
    """Return the present owners for a value of release 0.4.0.

    That release also made an owner of any user that repeated an imported binding. Such owners are forgotten, but
    a binding that it has suspended for the lack of their grants must not resume through an upgrade.
    """
    owners = list(decode_owners(value))
    if not (is_imported or any(presumed or not user for user, *_, presumed in json.loads(value))):
        return owners
    teams = sorted({each.team for each in owners})
    return [Owner("", team) for team in teams] if all(teams) else []


# Publishers
PUBLISHER = RecordKind("publisher/", NAME, TEXT)
"""By the name of the publisher. The value is its last owner, or empty for a stream without one."""


# Imports
DIGEST_BYTES = 16
DIFFERS, RENEWING = b"differs", b"renewing"
"""Values of `IMPORT_ENTRY`: no entry has taken effect yet, or one has, but its bindings are still to do."""
_DIGEST: Codec[bytes, str] = Codec(bytes.hex, bytes.fromhex)


def import_digest(*identity: object) -> bytes:
    """Return what identifies an imported object, or its settings, in the records."""
    return sha256(json.dumps(identity).encode()).digest()[:DIGEST_BYTES]


def _split_digests(value: bytes) -> list[bytes]:
    return [value[at : at + DIGEST_BYTES] for at in range(0, len(value), DIGEST_BYTES)]


IMPORTED = RecordKind("imported/", _DIGEST, Codec(b"".join, _split_digests))
"""The digests of objects that have been imported, by the first of them."""
IMPORT_ENTRY = RecordKind("import-entry/", _DIGEST, BYTES)
"""By the digest of a queue or exchange. The value is the digest of the entry that took effect."""
