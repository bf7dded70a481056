"""The stored formats of durable subscriptions and retained samples, version 1.

Each subscription is one timetable, and the retained samples of a node are another:

| Owner                                     | Row key                | Time  | Value                                  |
|-------------------------------------------|------------------------|-------|----------------------------------------|
| `NODE:subscription:NAME:INCARNATION:URI`  | `state`                | 1     | `SubscriptionState` as JSON            |
|                                           | `LAST:SAMPLES:BYTES`   | LAST  | a version byte and a `Delivery` proto  |
| `NODE:retained`                           | the resource's URI     | 1     | the same                               |

LAST is the position of a batch's last sample. The positions within a batch are consecutive. A job may pack batches
into blocks; see `forebay.spill.batch_rows`.

The state has version "1.1" while the subscription has blocks or `max_stored_bytes`, so that earlier releases refuse it.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from enum import StrEnum
from typing import NamedTuple

from google.protobuf.message import DecodeError

from forebay.pb.conduit.v1 import conduit_pb2 as pb
from forebay.spill import SpillAnswerError
from forebay.spill.batch_rows import REMEDY
from forebay.spill.keys import SUBSCRIPTION

VERSION = 1
EXTENDED_VERSION = "1.1"
STATE_KEY = b"state"


class Overflow(StrEnum):
    """Policy for samples that arrive while a subscription is full."""

    BLOCK = "block"
    DROP_OLDEST = "drop-oldest"


class SubscriptionId(NamedTuple):
    """The immutable part of a subscription. As the owner's name, it can be read without holding the lease."""

    name: str
    incarnation: str
    uri: str

    def owner(self, node: str) -> str:
        """Return the name of the subscription's timetable."""
        return ":".join((node, SUBSCRIPTION, *self))

    @classmethod
    def parse(cls, node: str, owner: str) -> SubscriptionId | None:
        """Return the subscription that an owner stands for, or None if it is not a subscription of this node."""
        parts = owner.split(":")
        return cls(*parts[2:]) if len(parts) == 5 and parts[:2] == [node, SUBSCRIPTION] else None


def retained_owner(node: str) -> str:
    """Return the name of the timetable with a node's retained samples."""
    return f"{node}:retained"


@dataclass
class SubscriptionState:
    """The mutable part of a subscription. A limit of 0 does not apply."""

    max_samples: int = 100_000
    max_bytes: int = 32 << 20
    overflow: Overflow = Overflow.BLOCK
    acknowledged: int = 0
    """Position up to which samples are acknowledged or dropped."""
    reserved: int = 0
    """No position above this has been assigned."""
    dropped: int = 0
    max_stored_bytes: int = 0

    def encode(self, *, has_blocks: bool = False) -> bytes:
        """Return the row's value."""
        fields = {"version": EXTENDED_VERSION, **vars(self)}
        if not (has_blocks or self.max_stored_bytes):
            fields["version"] = VERSION
            del fields["max_stored_bytes"]
        return json.dumps(fields).encode()

    @classmethod
    def decode(cls, value: bytes) -> SubscriptionState:
        """Parse the row's value. Raises `SpillAnswerError`."""
        try:
            fields = json.loads(value)
            numbers = ["max_samples", "max_bytes", "acknowledged", "reserved", "dropped"]
            if fields["version"] == EXTENDED_VERSION:
                numbers.append("max_stored_bytes")
            else:
                _check_version(fields["version"])
            return cls(overflow=Overflow(fields["overflow"]), **{name: int(fields[name]) for name in numbers})
        except (ValueError, TypeError, KeyError) as error:
            raise SpillAnswerError(f"the stored state is damaged ({error!r}): {REMEDY}") from None


def encode_delivery(delivery: pb.Delivery) -> bytes:
    """Return the stored form of samples."""
    return bytes([VERSION]) + delivery.SerializeToString()


def decode_delivery(value: bytes) -> pb.Delivery:
    """Parse stored samples. Raises `SpillAnswerError`."""
    _check_version(value[0] if value else None)
    try:
        return pb.Delivery.FromString(value[1:])
    except DecodeError as error:
        raise SpillAnswerError(f"stored samples are damaged ({error}): {REMEDY}") from None


def _check_version(version: object) -> None:
    if version != VERSION:
        raise SpillAnswerError(f"the stored format has version {version}, but this release reads {VERSION}: {REMEDY}")
