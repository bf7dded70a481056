"""Measures the space of the backlogs, and holds up the publishers that would add to the large ones when it is full.

While the space is full, a message with QoS 1 or 2 depends on the backlogs that it would join:

- Subscribers that are connected and keep up need no space, so they hold up nobody.
- A short backlog may grow within a margin, so that abandoned sessions do not stop the other devices.
- Any other backlog makes an MQTT publisher wait. Publishers of other protocols are refused.
"""

from collections.abc import Container
from functools import cache
from typing import NamedTuple

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.budgets.alarms import HYSTERESIS
from forebay.store.budgets.quotas import RESERVED_SHARE, Quota
from forebay.store.mqtt.backlogs.feed import MESSAGE_BYTES, Feed
from forebay.store.mqtt.backlogs.feeds import Feeds, has_addressee
from forebay.store.mqtt.backlogs.message_log import MessageLog
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.quotas import BacklogVerdict
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.wire.topics import swap_separators
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.util.qualified_names import split

DISK_MARGIN = 0.1
"""Fraction by which the backlogs of a virtual host may still grow once they are full."""


class Shortage(NamedTuple):
    """The resource of which a virtual host has too little. Its amounts are in bytes, or for memory in messages."""

    is_memory: bool
    used: float
    left: float
    """What remains of the margin. Only a backlog that is smaller than this may grow."""
    may_trim: bool = True
    """False if other state has caused it. The backlogs then only stop growing."""

    @property
    def setting(self) -> str:
        """The setting that enlarges the resource."""
        return "spec.memory.limit" if self.is_memory else "spec.mqtt.maxBacklogBytes"


class BacklogSpace:
    """Subscribers that are connected and keep up need no space, so they are always served."""

    def __init__(self, context: Context, feeds: Feeds) -> None:
        self.full: dict[str, str] = {}
        """The problem and remedy, by virtual host."""
        self._context = context
        self._feeds = feeds
        self._shortages: dict[str, list[Shortage]] = {}
        self._bytes_when_full: dict[str, int] = {}
        self._memory = context.quotas.backlogs
        self._disk = Quota(context.quotas.tenants, "backlog bytes", lambda: context.settings.max_backlog_bytes)

    def count_memory(self, log: MessageLog) -> None:
        """Charge each virtual host for its feeds, and for its part of the rest of the log's index."""
        self._memory.clear()
        retained = self._context.quotas.retained.counts
        # The index grows with the number of messages, whatever their size.
        listed = {host: log.feed_bytes[host] + MESSAGE_BYTES * retained[host] for host in log.sizes}
        rest = (log.index_bytes - log.feed_bytes.total()) / max(1, sum(listed.values()))
        for host, weight in listed.items():
            self._memory.add(host, 0, log.feed_bytes[host] + int(rest * weight))

    def stored_bytes(self, log: MessageLog, host: str) -> int:
        """Return the size of the backlogs of a virtual host, counting each message once."""
        return max(0, log.sizes[host] - self._context.quotas.retained_bytes.counts[host])

    def measure(self, log: MessageLog, recovering: Container[str] = ()) -> dict[str, list[Shortage]]:
        """Return the virtual hosts without space. Those that are `full` or `recovering` need a tenth to spare."""
        stopped = {host for host, shortages in self._shortages.items() if not shortages[0].may_trim}
        self._shortages = {}
        uncounted = log.index_bytes - self._memory.total_cost
        if self.full or abs(uncounted) > self._memory.margin or not self._memory.is_ample(abs(uncounted)):
            self._measure_memory(log, recovering, stopped)
        if self.full or log.size_bytes >= self._disk.budget() * (1 - 2 * RESERVED_SHARE):
            self._measure_disk(log, recovering)
        return self._shortages

    def room(self, log: MessageLog, host: str) -> tuple[int, int]:
        """Return the bytes of disk and of memory that the backlogs of a virtual host can add before they are full."""
        self._count_disk(log)
        self.count_memory(log)
        memory = self._memory.reserves().room(host) - 2 * self._memory.margin
        return self._disk.reserves().room(host), memory

    def _spare(self, host: str, used: int, recovering: Container[str]) -> float:
        return used * HYSTERESIS if host in self.full or host in recovering else 0

    def _measure_memory(self, log: MessageLog, recovering: Container[str], stopped: Container[str]) -> None:
        """`stopped` has the virtual hosts whose backlogs were small, and had only ceased to grow."""
        self.count_memory(log)
        limits = self._context.quotas.backlog_limits()
        pending = log.count - self._context.quotas.retained.counts.total()
        for host, used in self._memory.costs.items():
            verdict = limits.judge(host, used, self._spare(host, used, recovering), is_stopped=host in stopped)
            if verdict is BacklogVerdict.GROW or not log.feed_bytes[host]:
                continue
            messages = pending * log.feed_bytes[host] / log.feed_bytes.total()
            may_trim = verdict is BacklogVerdict.TRIM
            left = limits.room(host, used) / MESSAGE_BYTES if may_trim else 0
            self._shortages[host] = [Shortage(True, messages, left, may_trim)]

    def _count_disk(self, log: MessageLog) -> None:
        self._disk.clear()
        for host in log.sizes:
            self._disk.add(host, 0, self.stored_bytes(log, host))

    def _measure_disk(self, log: MessageLog, recovering: Container[str]) -> None:
        self._count_disk(log)
        reserves = self._disk.reserves()
        earlier = self._bytes_when_full
        self._bytes_when_full = {}
        for host, used in self._disk.costs.items():
            if used and not reserves.unused(host) and reserves.room(host) <= self._spare(host, used, recovering):
                # The margin starts here, since a burst or a lowered limit must not leave short backlogs without one.
                start = self._bytes_when_full[host] = earlier.get(host, used) if host in self.full else used
                left = start * DISK_MARGIN - max(0, used - start)
                self._shortages.setdefault(host, []).append(Shortage(False, used, left))

    def problem(self, message: pb.Message) -> str:
        """Return why a message with QoS 1 or 2 cannot be stored now; empty if it can."""
        problem = self.full.get(split(message.exchange)[0], "")
        return (
            problem if problem and any(map(self._must_wait, self._matching(message.exchange, message.address))) else ""
        )

    def _must_wait(self, feed: Feed[ClientSession]) -> bool:
        keeps_up = feed.first == feed.end and len(feed.online) == feed.members
        if keeps_up or not feed.key.acknowledged:
            return False
        is_trimmed = not feed.online and self._context.trims_offline()
        count = 0 if is_trimmed else feed.end - feed.first
        size = 0 if is_trimmed else feed.size(feed.first, feed.end)
        return any((count if each.is_memory else size) >= each.left for each in self._shortages.get(feed.key.host, ()))

    def _matching(self, exchange: str, address: str) -> list[Feed[ClientSession]]:
        return self._feeds.matching(split(exchange)[0], swap_separators(address))

    def review(self, incoming: IncomingBatch, admission: Admission) -> None:
        """Change what the log has admitted. MQTT clients wait before they publish, so it refuses only the others."""
        messages = incoming.messages
        if self.full:
            is_trusted = messages.publisher.is_trusted
            foreign = (at for at in admission.kept if not (is_trusted and messages.read[at].HasField("mqtt")))
            if refused := {
                at: why for at in foreign if (why := self.problem(pb.Message.FromString(incoming.contents[at])))
            }:
                admission.refuse(refused)
        if not messages.publisher.learns_if_unstored:
            return

        @cache
        def is_kept(exchange: str, address: str) -> bool:
            return any(feed.key.persistent and feed.key.acknowledged for feed in self._matching(exchange, address))

        @cache
        def is_heard(exchange: str, address: str) -> bool:
            feeds = self._matching(exchange, address)
            if messages.forwarding:
                return any(has_addressee(feed, swap_separators(address)) for feed in feeds)
            return any(feed.online for feed in feeds)

        read = messages.read
        admission.passing = {
            at for at in admission.kept if not (read[at].retain or is_kept(read[at].exchange, read[at].address))
        }
        admission.forwarded = {at for at in admission.passing if is_heard(read[at].exchange, read[at].address)}
