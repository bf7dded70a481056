"""Measures the space used by undelivered MQTT messages (backlogs), and applies backpressure.

While that space is full, a new QoS 1 or 2 message is treated according to the subscribers that would receive it:

- A connected subscriber that keeps up needs no space, so it never blocks the message.
- A subscriber with a short backlog may still use a small extra margin. This keeps abandoned sessions from blocking the
  messages for all other devices.
- Any other subscriber blocks the message. An MQTT publisher then waits, and a publisher that uses another protocol is
  refused.

With `BlockPublishers`, the queue of a shared subscription has no limit of its own, so it counts as one such subscriber.
"""

from collections.abc import Callable, Container
from functools import cache
from typing import NamedTuple

from forebay.common.qualified_names import split
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.broker.queue import Queue
from forebay.store.budgets.alarms import HYSTERESIS
from forebay.store.budgets.quotas import RESERVED_SHARE, Quota
from forebay.store.mqtt.backlogs.feed import MESSAGE_BYTES, Feed
from forebay.store.mqtt.backlogs.feeds import Feeds, has_addressee
from forebay.store.mqtt.backlogs.message_log import MessageLog
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.quotas import BacklogVerdict
from forebay.store.mqtt.sessions.session import ClientSession
from forebay.store.mqtt.sessions.shared_groups import SharedGroups
from forebay.store.mqtt.wire.topics import swap_separators
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.store.queueing.publishing.pending_confirm import Full

DISK_MARGIN = 0.1
"""Fraction by which a virtual host's undelivered MQTT messages may grow after its disk space is full."""
MEMORY_SETTING, DISK_SETTING = "spec.memory.limit", "spec.mqtt.maxBacklogBytes"


class Shortage(NamedTuple):
    """Describes a virtual host's lack of disk space or memory for undelivered MQTT messages.

    For a disk shortage, `used` and `left` are in bytes. For a memory shortage, they are numbers of messages.
    """

    is_memory: bool
    used: float
    left: float
    """The margin that remains for undelivered MQTT messages after the normal space limit is reached.

    A subscriber whose backlog is at least this large blocks new messages. There are two exceptions: connected
    subscribers that keep up, and offline subscribers whose backlogs may be trimmed.
    """
    may_trim: bool = True
    """Whether undelivered MQTT messages may be dropped to end this shortage.

    It is False if something other than these messages has used up the memory. The sessions' backlogs then stop growing,
    but lose nothing.
    """

    @property
    def setting(self) -> str:
        """The path of the Store setting to raise in order to end this shortage."""
        return MEMORY_SETTING if self.is_memory else DISK_SETTING


class BacklogSpace:
    """Tracks the disk and memory that MQTT backlogs use, and decides which messages must wait for space.

    Subscribers that are connected and keep up need no space, so they never make a message wait.
    """

    def __init__(self, context: Context, feeds: Feeds, groups: SharedGroups) -> None:
        self.full: dict[str, str] = {}
        """The virtual hosts whose backlog space is full, each with a message that states the problem and remedy."""
        self.filling: dict[str, str] = {}
        """The same for the other virtual hosts that have used at least half of their space."""
        self.group_bytes: dict[str, dict[str, int]] = {}
        """The size of each shared subscription's queue at the last `count_groups`, by virtual host and queue name."""
        self._group_totals: dict[str, int] = {}
        self._groups = groups
        self._context = context
        self._feeds = feeds
        self._shortages: dict[str, list[Shortage]] = {}
        self._bytes_when_full: dict[str, int] = {}
        self._memory = context.quotas.backlogs
        self._disk = Quota(context.quotas.tenants, "backlog bytes", lambda: context.settings.max_backlog_bytes)

    def count_memory(self, log: MessageLog) -> None:
        """Update how much memory each virtual host is charged for indexing its undelivered MQTT messages.

        A host is charged for the message lists of its topic filters, plus a proportional share of the remaining memory
        of the message log's index.
        """
        self._memory.clear()
        retained = self._context.quotas.retained.counts
        # The index grows with the number of messages, whatever their size.
        listed = {host: log.feed_bytes[host] + MESSAGE_BYTES * retained[host] for host in log.sizes}
        rest = (log.index_bytes - log.feed_bytes.total()) / max(1, sum(listed.values()))
        for host, weight in listed.items():
            self._memory.add(host, 0, log.feed_bytes[host] + int(rest * weight))

    def count_groups(self) -> None:
        """Measure the queues of the shared subscriptions, unless `TrimOffline` gives them limits of their own."""
        self.group_bytes = {}
        for queue in () if self._context.trims_offline() else self._groups.queues():
            self.group_bytes.setdefault(split(queue.spec.name)[0], {})[queue.spec.name] = queue.total_bytes
        self._group_totals = {host: sum(sizes.values()) for host, sizes in self.group_bytes.items()}

    def stored_bytes(self, log: MessageLog, host: str) -> int:
        """Return the size of the messages that wait for a virtual host's MQTT sessions, counting each message once."""
        return max(0, log.sizes[host] - self._context.quotas.retained_bytes.counts[host])

    def measure(self, log: MessageLog, recovering: Container[str] = ()) -> dict[str, list[Shortage]]:
        """Return the shortages of disk space or memory for undelivered MQTT messages, by virtual host.

        A stricter threshold applies to a host that is already listed in `full` or in `recovering`. Its shortage lasts
        until about a tenth of its space is free.
        """
        stopped = {host for host, shortages in self._shortages.items() if not shortages[0].may_trim}
        self._shortages = {}
        uncounted = log.index_bytes - self._memory.total_cost
        if self.full or abs(uncounted) > self._memory.margin or not self._memory.is_ample(abs(uncounted)):
            self._measure_memory(log, recovering, stopped)
        used = log.size_bytes + sum(self._group_totals.values())
        if self.full or used >= self._disk.budget() * (1 - 2 * RESERVED_SHARE):
            self._measure_disk(log, recovering)
        return self._shortages

    def room(self, log: MessageLog, host: str) -> tuple[int, int]:
        """Return how many more bytes of disk and of memory a virtual host may use for unsent MQTT messages."""
        self._count_disk(log)
        self.count_memory(log)
        memory = self._memory.reserves().room(host) - 2 * self._memory.margin
        return self._disk.reserves().room(host), memory

    def half_full(self, log: MessageLog) -> dict[str, str]:
        """Return the virtual hosts that have used half of their space, but not all, with the setting to raise.

        Call `count_memory` first.
        """
        self._count_disk(log)
        found = {}
        for quota, setting in (self._memory, MEMORY_SETTING), (self._disk, DISK_SETTING):
            reserves = quota.reserves()
            for host, used in quota.costs.items():
                if self._disk.costs[host] and host not in self.full and used >= reserves.room(host):
                    found[host] = setting
        return found

    def _spare(self, host: str, used: int, recovering: Container[str]) -> float:
        return used * HYSTERESIS if host in self.full or host in recovering else 0

    def _measure_memory(self, log: MessageLog, recovering: Container[str], stopped: Container[str]) -> None:
        """Record which virtual hosts lack memory for the unsent messages of their MQTT sessions.

        `stopped` lists the hosts for which the previous measurement decided to block new messages, but not to drop
        existing ones.
        """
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
        for host, size in self._group_totals.items():
            self._disk.add(host, 0, size)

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
        """Return the reason why there is no space for this QoS 1 or 2 message now, or "" if there is space."""
        host = split(message.exchange)[0]
        groups = map(self._groups.queue, self._groups.matching(host, swap_separators(message.address)))
        is_blocked = self._feeds_block(message) or any(map(self._group_blocks, groups))
        return self.full.get(host, "") if is_blocked else ""

    def _feeds_block(self, message: pb.Message) -> bool:
        is_full = split(message.exchange)[0] in self.full
        return is_full and any(map(self._must_wait, self._matching(message.exchange, message.address)))

    def _group_blocks(self, queue: Queue) -> bool:
        host = split(queue.spec.name)[0]
        if host not in self.full or host not in self.group_bytes:
            return False
        keeps_up = queue.consumer_count and not queue.ready_messages
        size = queue.total_bytes
        return not keeps_up and any(not s.is_memory and size >= s.left for s in self._shortages.get(host, ()))

    def _must_wait(self, feed: Feed[ClientSession]) -> bool:
        keeps_up = feed.first == feed.end and len(feed.online) == feed.members
        if keeps_up or not feed.key.acknowledged:
            return False
        is_trimmed = not feed.online and self._context.trims_offline()
        count = 0 if is_trimmed else feed.end - feed.first
        size = 0 if is_trimmed else feed.size(feed.first, feed.end)
        return any(
            (count if short.is_memory else size) >= short.left for short in self._shortages.get(feed.key.host, ())
        )

    def _matching(self, exchange: str, address: str) -> list[Feed[ClientSession]]:
        return self._feeds.matching(split(exchange)[0], swap_separators(address))

    def _refuse(self, incoming: IncomingBatch, admission: Admission, blocks: Callable[[pb.Message], bool]) -> None:
        """Refuse the messages that `blocks` selects, except those of MQTT publishers, which have waited for space."""
        messages = incoming.messages
        refused = {}
        for at in admission.kept:
            if not (messages.publisher.is_trusted and messages.read[at].HasField("mqtt")):
                message = pb.Message.FromString(incoming.contents[at])
                if (problem := self.full.get(split(message.exchange)[0])) and blocks(message):
                    refused[at] = Full(problem)
        if refused:
            admission.refuse(refused)

    def review_group(self, incoming: IncomingBatch, queue: Queue, admission: Admission) -> None:
        """Refuse a batch's messages for `queue` if it belongs to a shared subscription that has no space for them."""
        if queue.spec.name in self._groups.names and self._group_blocks(queue):
            self._refuse(incoming, admission, lambda _: True)

    def review(self, incoming: IncomingBatch, admission: Admission) -> None:
        """Update `admission`, which says which messages of a published batch the MQTT message log accepts.

        A message is refused if there is no space to keep it for its subscribers. For a gRPC publisher, also record
        which messages no session will store.
        """
        messages = incoming.messages
        if self.full:
            self._refuse(incoming, admission, self._feeds_block)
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
            at
            for at in (*admission.kept, *admission.duplicates)
            if not (read[at].retain or is_kept(read[at].exchange, read[at].address))
        }
        admission.forwarded = {at for at in admission.passing if is_heard(read[at].exchange, read[at].address)}
