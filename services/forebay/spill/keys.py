"""Redis key names. All keys of one owner share a hash tag, and therefore a Redis Cluster slot."""

from enum import StrEnum
from typing import Literal
from urllib.parse import quote, unquote

from redis.crc import key_slot

Reason = Literal["limit-age", "limit-bytes", "duplicate"]
"""The reason an entry is dropped."""
USERS_KEY = "forebay:{spill}:users"
"""A hash of the services that use this Redis, each with the time until which it counts."""
SUBSCRIPTION = "subscription"
"""The second part of the name of an owner that is a ConduitNode's durable subscription."""


class Kind(StrEnum):
    """The kinds of stream in a spool. Each value is the letter used in key names.

    New entries go to the backlog, and entries to retry later to the deferred queue. Both are lists of segments
    (streams). To be read, the oldest segment is renamed to the resend stream. Undeliverable entries go to the
    dead-letter stream.
    """

    BACKLOG = "B"
    DEFERRED = "D"
    RESEND = "R"
    DEAD = "X"


class OwnerKeys:
    """The keys of one owner, all with the prefix `forebay:{<service>/<uid>/<owner>}:`."""

    def __init__(self, service: str, uid: str, owner: str) -> None:
        tag = f"{service}/{uid}/{quote(owner, safe='')}"
        self.prefix = f"forebay:{{{tag}}}:"
        self.slot = hash_slot(self.prefix)
        self.meta = f"{self.prefix}meta"
        self.resend = f"{self.prefix}R"
        self.dead = f"{self.prefix}X"
        self.fence = f"{self.prefix}fence"
        self.times = f"{self.prefix}T"
        self.values = f"{self.prefix}V"

    def stream(self, kind: Kind, segment: int) -> str:
        """Return the key of a backlog or deferred segment."""
        return f"{self.prefix}{kind}:{segment}"

    def dropped_stream(self, number: int) -> str:
        """Return the key of a stream of entries that a compaction dropped."""
        return f"{self.prefix}L:{number}"

    def temporary(self, run: str, number: int) -> str:
        """Return the key of a compaction's staging stream."""
        return f"{self.prefix}C:{run}:{number}"


def registry_key(service: str, uid: str) -> str:
    """Return the key of the set of a service's owners."""
    return f"forebay:{{{service}/{uid}}}:owners"


def user_field(service: str, uid: str) -> str:
    """Return a service's field in the hash of users."""
    return f"{service}/{uid}"


def lineage_key(service: str, name: str) -> str:
    """Return the key of the set of all UIDs that a resource of this name has had."""
    return f"forebay:{{{service}/{quote(name, safe='')}}}:uids"


def adopted_key(service: str, uid: str) -> str:
    """Return the key of the set of earlier UIDs whose data a service has adopted. A job knows no resource names."""
    return f"forebay:{{{service}/{uid}}}:adopted"


def registry_member(owner: str) -> str:
    """Encode an owner's name for the registry."""
    return quote(owner, safe="")


def decode_owner(member: bytes) -> str:
    """Decode an owner's name from the registry."""
    return unquote(member.decode())


def hash_slot(key: str) -> int:
    """Return the Redis Cluster slot of a key (0 to 16383)."""
    return key_slot(key.encode())


def start_after(entry_id: bytes | None) -> bytes:
    """Return the start of an XRANGE that reads the entries after an ID, or all of them if there is none."""
    return b"(" + entry_id if entry_id else b"-"
