"""Redis key names. All keys of one backlog share a hash tag, and therefore a Redis Cluster slot."""

from enum import StrEnum
from typing import Literal
from urllib.parse import quote, unquote

from redis.crc import key_slot

Reason = Literal["limit-age", "limit-bytes", "duplicate"]
"""The reason that an entry was dropped from a Redis queue: an age limit, a size limit or a duplicate."""
USERS_KEY = "forebay:{spill}:users"
"""The key of the Redis hash that lists the services which use this Redis.

Each field names a service, and its value is the time at which that service's registration expires.
"""
SUBSCRIPTION = "subscription"
"""The word that marks a Redis backlog as belonging to a durable subscription of a ConduitNode.

It appears as the second part of the name of the backlog's owner.
"""


class Kind(StrEnum):
    """The kinds of Redis stream that make up one queue. Each value is the letter used in the streams' keys.

    - BACKLOG: new entries. They are stored in a list of streams, called segments.
    - DEFERRED: entries to retry later, also stored in a list of segments.
    - RESEND: the stream that is being read. The oldest segment is renamed to become this stream.
    - DEAD: entries that could not be delivered (dead letters).
    """

    BACKLOG = "B"
    DEFERRED = "D"
    RESEND = "R"
    DEAD = "X"


class OwnerKeys:
    """The Redis keys of one backlog, all with the prefix `forebay:{<service>/<uid>/<owner>}:`."""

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
        """Return the key of one of the queue's Redis streams of backlog or deferred entries.

        `segment` is the stream's number.
        """
        return f"{self.prefix}{kind}:{segment}"

    def dropped_stream(self, number: int) -> str:
        """Return the key of a Redis stream in which a compaction leaves the entries that it has dropped."""
        return f"{self.prefix}L:{number}"

    def temporary(self, run: str, number: int) -> str:
        """Return the key of a temporary Redis stream to which a compaction writes its output.

        `run` identifies the writer, and `number` counts its streams.
        """
        return f"{self.prefix}C:{run}:{number}"


def registry_key(service: str, uid: str) -> str:
    """Return the key of the Redis set that lists the owners (such as peers) of a service's backlogs."""
    return f"forebay:{{{service}/{uid}}}:owners"


def user_field(service: str, uid: str) -> str:
    """Return a service's field in the Redis hash that lists the services which use this Redis."""
    return f"{service}/{uid}"


def lineage_key(service: str, name: str) -> str:
    """Return the key of the Redis set that lists the UIDs under which resources of this name may have data.

    A resource that was deleted and recreated uses it to find its earlier data.
    """
    return f"forebay:{{{service}/{quote(name, safe='')}}}:uids"


def adopted_key(service: str, uid: str) -> str:
    """Return the key of the Redis set that lists the earlier UIDs whose backlogs a service has taken over.

    A resource gets a new UID when it is recreated. Compaction jobs know only its current UID and not its name, so they
    need this set to find the older backlogs.
    """
    return f"forebay:{{{service}/{uid}}}:adopted"


def registry_member(owner: str) -> str:
    """Encode the name of a backlog's owner for the Redis set that lists a service's backlogs."""
    return quote(owner, safe="")


def decode_owner(member: bytes) -> str:
    """Decode the name of a backlog's owner from the Redis set that lists a service's backlogs."""
    return unquote(member.decode())


def hash_slot(key: str) -> int:
    """Return the Redis Cluster slot of a key (0 to 16383)."""
    return key_slot(key.encode())


def start_after(entry_id: bytes | None) -> bytes:
    """Return the XRANGE start argument for reading the entries after `entry_id`, or all entries without an ID."""
    return b"(" + entry_id if entry_id else b"-"
