"""Parses a Redis master's report on its replicas, and decides how many must confirm each write."""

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
"""Fraction of a write's total time above which its wait for replicas (Redis WAIT) counts as slow.

The wait must also take longer than `SLOW_SECONDS`.
"""
PATIENCE_SECONDS = 3.0
"""Total seconds that writes may spend in slow waits for Redis replicas before a slow replica is skipped.

The value is high enough that a brief load peak does not make writes skip a replica. A quick WAIT command lowers the
running total only a little, because it does not prove that the replica is fast: after a script that changed nothing,
there is nothing to wait for.
"""
RETRY_SECONDS = 5.0
"""Seconds after which writes wait again for a replica that was skipped for being slow or unresponsive.

It is also the delay before retrying the WAIT command after Redis denied permission for it.
"""


class Replica(NamedTuple):
    """A replica that is connected to the master."""

    endpoint: Endpoint
    offset: int
    """The replication offset that the replica has acknowledged, or -1 during its initial synchronization."""
    is_responsive: bool


class Replication(NamedTuple):
    """A Redis master's replication offset and its replicas, as reported by INFO REPLICATION.

    The default values mean that no replica is known to have any write.
    """

    offset: int = sys.maxsize
    replicas: Sequence[Replica] = ()

    @classmethod
    def parse(cls, reply: Reply) -> Replication:
        """Read the reply to INFO REPLICATION."""
        if isinstance(reply, ResponseError):
            return cls()
        info = parse_info(reply)
        replicas = [_parse_replica(line) for name, line in info.items() if name.removeprefix("slave").isdecimal()]
        return cls(int(info.get("master_repl_offset", sys.maxsize)), replicas)

    @property
    def responsive(self) -> list[Replica]:
        """The replicas that have reported to the master recently, and are therefore worth waiting for."""
        return [replica for replica in self.replicas if replica.is_responsive]

    def without_backups(self) -> Replication:
        """Return a copy without backup clients such as `redis-cli --rdb`, which are listed as replicas with port 0."""
        return self._replace(replicas=[replica for replica in self.replicas if replica.endpoint.port])

    def count_alive(self) -> int:
        """Count the replicas that have reported to the master recently, or are in their initial sync.

        An unresponsive replica is left out. It may have reconnected from a new address, and would then be counted
        twice.
        """
        return len({replica.endpoint for replica in self.replicas if replica.is_responsive or replica.offset < 0})

    def having(self, offset: int = 0) -> list[Replica]:
        """Return the replicas that have acknowledged all writes up to this replication offset."""
        return [replica for replica in self.replicas if replica.offset >= offset]

    def acknowledged_by(self, copies: int) -> int:
        """Return the highest replication offset that at least `copies` replicas have acknowledged.

        If `copies` is not positive or exceeds the number of online replicas, return the master's offset. The master's
        offset is usually ahead of the replicas, because the WAIT command itself advances it, and they acknowledge that
        only a second later.
        """
        offsets = sorted((replica.offset for replica in self.having()), reverse=True)
        return offsets[copies - 1] if 0 < copies <= len(offsets) else self.offset

    def could_promote_another(self, report: MasterReport, holders: Collection[Replica]) -> bool:
        """Return whether a failover could promote a Redis replica that lacks some writes, according to `report`.

        `report` is one Sentinel's view, and `holders` are the replicas that have all the writes. The check mostly
        compares numbers of replicas instead of addresses, because a Sentinel may know a replica by its host name while
        the master knows it by its IP address.
        """
        excluded = report.excluded or ()
        connected = [replica.endpoint for replica in self.replicas]
        held = [holder.endpoint for holder in holders if holder.endpoint not in excluded]
        promotable = report.replicas - len(excluded)
        if len(held) < max(promotable, sum(endpoint not in excluded for endpoint in connected)):
            return True
        unmatched = [endpoint for endpoint in held if endpoint not in report.promotable]
        if unmatched and all(_is_ip_address(server.host) for server in (*unmatched, *report.promotable)):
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
    """Makes writes to a Redis master wait until its replicas have them, using the WAIT command.

    If a replica does not acknowledge a write in time, or keeps slowing writes down, writes stop waiting for it during
    the next `RETRY_SECONDS`.
    """

    def __init__(self) -> None:
        self.is_permitted = False
        self.awaited = 0
        """Number of replicas that a write waits for."""
        self._resumed_offset = 0
        """The lowest replication offset at which `holders` may count a Redis replica as having all successful writes.

        A replica that writes did not wait for, such as a slow one, may lack some of those writes. So when `resume`
        starts waiting for more replicas, it advances this offset to cover the successful writes so far. The offset
        stays 0 if nothing has been written yet.
        """
        self._has_written = False
        self._retry_at = -math.inf
        self._was_slow = False
        self._slowed_seconds = 0.0

    def holders(self, replication: Replication, excluded: Collection[Endpoint]) -> list[Replica]:
        """Return the replicas that have every write that was reported to its caller as successful.

        Redis' WAIT command tells how many replicas have a write, but not which. They are taken to be the replicas with
        the highest replication offsets.
        """
        current = replication.having(self._resumed_offset)
        current.sort(key=lambda replica: (-replica.offset, replica.endpoint in excluded))
        return current[: self.awaited]

    async def send(self, send: Send, commands: Sequence[Command], online: int) -> tuple[list[Reply], int]:
        """Send write commands to the Redis master, and wait for its replicas with the WAIT command.

        WAIT is skipped if writes currently wait for no replica. Return the commands' replies, and the number of
        replicas that acknowledged them quickly enough. Raises `ResponseError` if the server is not a master.
        """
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
        """Wait for at most `replicas` replicas during the next `RETRY_SECONDS`."""
        self.awaited = min(self.awaited, replicas)
        self._retry_at = time.monotonic() + RETRY_SECONDS

    async def resume(self, send: Send, replication: Replication) -> None:
        """Make writes wait for all responsive replicas again, if some were skipped and `RETRY_SECONDS` is over."""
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
    """Return the seconds between two replies to Redis' TIME command, or 0 if either is an error."""
    if isinstance(before, ResponseError) or isinstance(after, ResponseError):
        return 0.0
    return int(after[0]) - int(before[0]) + (int(after[1]) - int(before[1])) / 1e6
