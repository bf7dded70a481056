"""What a master reports about its replicas, and how many of them a write waits for."""

import math
import sys
import time
from collections.abc import Collection, Sequence
from ipaddress import ip_address
from typing import NamedTuple

from redis.exceptions import NoPermissionError, ResponseError

from forebay.spill.redis.address import Endpoint
from forebay.spill.redis.connection import Send
from forebay.spill.redis.replies import Reply, parse_info
from forebay.spill.redis.scripts import Command
from forebay.spill.redis.sentinel_reports import MasterReport

WAIT_MILLISECONDS = 250
SLOW_SECONDS = 0.025
SLOW_SHARE = 0.8
"""A WAIT is slow if it takes that long, and that share of its write's time."""
PATIENCE_SECONDS = 3.0
"""Time spent in slow WAITs before a replica is skipped. A busy moment must not make writes unsafe.

A quick WAIT takes back only a little of it, because even a slow replica does not delay a script that changes nothing.
"""
RETRY_SECONDS = 5.0
"""Time after which a skipped replica is awaited again, and a denied WAIT is tried again."""


class Replica(NamedTuple):
    """A replica that is connected to the master."""

    endpoint: Endpoint
    offset: int
    """The position that it has acknowledged, or -1 while it waits for its copy of the master."""
    is_responsive: bool


class Replication(NamedTuple):
    """The master's view. With the defaults, no replica is known to have any write."""

    offset: int = sys.maxsize
    replicas: Sequence[Replica] = ()

    @classmethod
    def parse(cls, reply: Reply) -> "Replication":
        """Read the reply to INFO REPLICATION."""
        if isinstance(reply, ResponseError):
            return cls()
        info = parse_info(reply)
        replicas = [_parse_replica(line) for name, line in info.items() if name.removeprefix("slave").isdecimal()]
        return cls(int(info.get("master_repl_offset", sys.maxsize)), replicas)

    @property
    def responsive(self) -> list[Replica]:
        """The replicas that are worth waiting for."""
        return [each for each in self.replicas if each.is_responsive]

    def having(self, offset: int = 0) -> list[Replica]:
        """Return the replicas that have all writes up to an offset."""
        return [each for each in self.replicas if each.offset >= offset]

    def acknowledged_by(self, copies: int) -> int:
        """Return an offset that includes every write which so many of these replicas have acknowledged.

        It is usually below the master's offset, which WAIT itself advances, and which replicas reach a second later.
        """
        offsets = sorted((each.offset for each in self.having()), reverse=True)
        return offsets[copies - 1] if 0 < copies <= len(offsets) else self.offset

    def could_promote_another(self, report: MasterReport, holders: Collection[Replica]) -> bool:
        """Return whether a Sentinel could promote a replica that is not among `holders`.

        It compares numbers, because a Sentinel can know a replica by its name, and the master by its IP address.
        """
        excluded = report.excluded or ()
        connected = [each.endpoint for each in self.replicas]
        held = [each.endpoint for each in holders if each.endpoint not in excluded]
        promotable = report.replicas - len(excluded)
        if len(held) < max(promotable, sum(each not in excluded for each in connected)):
            return True
        unmatched = [each for each in held if each not in report.promotable]
        if unmatched and all(_is_ip_address(each.host) for each in (*unmatched, *report.promotable)):
            # The Sentinel has not discovered these holders yet, or does not announce them.
            return len(held) - len(unmatched) < min(promotable, len(report.promotable))
        # A holder that the Sentinel knows under another name could be one with priority 0.
        unmatched_excluded = report.reachable.difference(report.promotable, connected)
        return len(held) - min(len(unmatched), len(unmatched_excluded)) < promotable


def _is_ip_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True


def _parse_replica(line: str) -> Replica:
    fields = dict(field.partition("=")[::2] for field in line.split(","))
    endpoint = Endpoint(fields.get("ip", ""), int(fields.get("port", 0)))
    if fields.get("state") != "online":
        return Replica(endpoint, -1, is_responsive=False)
    # An idle replica reports once a second.
    return Replica(endpoint, int(fields.get("offset", 0)), is_responsive=fields.get("lag") in ("0", "1"))


class ReplicaWait:
    """Makes writes wait for the replicas. One that misses a WAIT, or slows every write, is skipped for a while."""

    def __init__(self) -> None:
        self.is_permitted = False
        self.awaited = 0
        """Number of replicas that a write waits for."""
        self._resumed_offset = 0
        """Writes up to this offset were confirmed with fewer copies."""
        self._has_written = False
        self._retry_at = -math.inf
        self._was_slow = False
        self._slowed_seconds = 0.0

    def holders(self, replication: Replication, excluded: Collection[Endpoint]) -> list[Replica]:
        """Return the replicas that have all confirmed writes. WAIT names none, so they are the most advanced ones."""
        current = replication.having(self._resumed_offset)
        current.sort(key=lambda each: (-each.offset, each.endpoint in excluded))
        return current[: self.awaited]

    async def send(self, send: Send, commands: Sequence[Command], online: int) -> tuple[list[Reply], int]:
        """Return the replies, and how many replicas have kept up. Raises `ResponseError` if the server is no master."""
        self._has_written = True
        awaited = self.awaited
        if not awaited:
            return await send(commands), 0
        wait = ("WAIT", awaited, WAIT_MILLISECONDS)
        began = time.monotonic()
        waited = 0.0
        if self._was_slow or self._slowed_seconds:
            # Only the master's clock tells a slow replica from a slow network or a busy service.
            *replies, before, copies, after = await send([*commands, ("TIME",), wait, ("TIME",)])
            waited = _seconds_between(before, after)
        else:
            *replies, copies = await send([*commands, wait])
        if isinstance(copies, NoPermissionError):
            self.is_permitted = False
            return replies, 0
        if isinstance(copies, ResponseError):
            raise copies
        elapsed = time.monotonic() - began
        self._was_slow = elapsed > SLOW_SECONDS
        if waited > max(SLOW_SECONDS, SLOW_SHARE * elapsed):
            self._slowed_seconds = min(self._slowed_seconds + waited, PATIENCE_SECONDS)
            if self._slowed_seconds >= PATIENCE_SECONDS:
                return replies, min(copies, awaited - 1)
        elif waited <= SLOW_SECONDS and awaited >= online:  # Every replica has been quick.
            self._slowed_seconds = max(self._slowed_seconds - SLOW_SECONDS, 0.0)
        return replies, copies

    def reduce(self, replicas: int) -> None:
        """Wait for at most so many replicas, for a while."""
        self.awaited = min(self.awaited, replicas)
        self._retry_at = time.monotonic() + RETRY_SECONDS

    async def resume(self, send: Send, replication: Replication) -> None:
        """Wait for all responsive replicas again, if it is time to."""
        if not self.is_permitted and time.monotonic() >= self._retry_at:
            (answer,) = await send([("WAIT", 0, 1)])
            self.is_permitted = not isinstance(answer, ResponseError)
            if not self.is_permitted:
                self.reduce(0)
        if time.monotonic() >= self._retry_at and len(replication.responsive) > self.awaited:
            if self._has_written:
                self._resumed_offset = max(self._resumed_offset, replication.acknowledged_by(self.awaited))
            self.awaited = len(replication.responsive)


def _seconds_between(before: Reply, after: Reply) -> float:
    """Subtract two replies to TIME."""
    if isinstance(before, ResponseError) or isinstance(after, ResponseError):
        return 0.0
    return int(after[0]) - int(before[0]) + (int(after[1]) - int(before[1])) / 1e6
