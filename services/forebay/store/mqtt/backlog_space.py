"""Holds up the publishers of a virtual host that would add to its backlogs when their space is used up."""

from functools import cache

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.budgets.alarms import HYSTERESIS
from forebay.store.budgets.quotas import RESERVED_SHARE, Quota
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.feed import Feed
from forebay.store.mqtt.feeds import Feeds
from forebay.store.mqtt.message_log import MessageLog
from forebay.store.mqtt.session import ClientSession
from forebay.store.mqtt.topics import swap_separators
from forebay.store.queueing.publishing.admission import Admission
from forebay.store.queueing.publishing.incoming_batch import IncomingBatch
from forebay.util.qualified_names import split

INDEX_SHARE = 0.75
"""The part of the memory for MQTT messages that the positions of stored ones may take."""
SHORT_SHARE, MARGIN = 0.0001, 0.1
"""Parts of the space: that below which a feed is short, and that which short feeds may take beyond the limit."""


class BacklogSpace:
    """Subscribers that are connected and keep up, or have only a short backlog, are served even then."""

    def __init__(self, context: Context, feeds: Feeds) -> None:
        self.full: dict[str, str] = {}
        """The problem and remedy, by virtual host."""
        self._context = context
        self._feeds = feeds
        self._used = 0.0
        """The fraction of the disk space or of the memory, whichever is higher."""
        self._used_when_full = 0.0
        tenants = context.quotas.tenants
        self._disk = Quota(tenants, "backlog bytes", lambda: context.settings.max_backlog_bytes)
        self._memory = Quota(
            tenants, "bytes of backlog positions", lambda: int(context.shares().mqtt_messages * INDEX_SHARE)
        )

    def measure(self, log: MessageLog) -> dict[str, str]:
        """Return the new value for `full`."""
        index_bytes = log.index_bytes
        self._used = max(log.size_bytes / self._disk.budget(), index_bytes / self._memory.budget())
        if not self.full:
            self._used_when_full = self._used
        if self._used < 1 - 2 * RESERVED_SHARE:
            return {}
        self._disk.clear()
        self._memory.clear()
        feed_bytes = max(1, log.feed_bytes.total())
        retained = self._context.quotas.retained_bytes.counts
        for host, size in log.sizes.items():
            self._disk.add(host, 0, max(0, size - retained[host]))
            self._memory.add(host, 0, index_bytes * log.feed_bytes[host] // feed_bytes)
        full = {}
        for quota, setting in (self._memory, "spec.memory.limit"), (self._disk, "spec.mqtt.maxBacklogBytes"):
            reserves = quota.reserves()
            for host, used in quota.costs.items():
                margin = used * HYSTERESIS * (host in self.full)
                if used and not reserves.unused(host) and reserves.room(host) <= margin:
                    problem = f"the MQTT backlogs of the virtual host {host!r} are full"
                    full[host] = f"{problem}: let its clients catch up, delete their sessions, or raise {setting}"
        return full

    def problem(self, message: pb.Message) -> str:
        """Return why a message with QoS 1 or 2 cannot be stored now; empty if it can."""
        problem = self.full.get(split(message.exchange)[0], "")
        return (
            problem
            if problem and any(map(self._accumulates, self._matching(message.exchange, message.address)))
            else ""
        )

    def _accumulates(self, feed: Feed[ClientSession]) -> bool:
        is_short = feed.size(feed.first, feed.end) < SHORT_SHARE * self._disk.budget()
        if not feed.key.acknowledged or (is_short and self._used < max(1, self._used_when_full) + MARGIN):
            return False
        return feed.first < feed.end or len(feed.online) < feed.members

    def _matching(self, exchange: str, address: str) -> list[Feed[ClientSession]]:
        return self._feeds.matching(split(exchange)[0], swap_separators(address))

    def review(self, incoming: IncomingBatch, admission: Admission) -> None:
        """Change what the log has admitted. MQTT clients wait before they publish, so it refuses only the others."""
        messages = incoming.messages
        if self.full:
            foreign = (at for at in admission.kept if not (messages.targets and messages.read[at].HasField("mqtt")))
            if refused := {
                at: why for at in foreign if (why := self.problem(pb.Message.FromString(incoming.contents[at])))
            }:
                admission.refuse(refused)
        if messages.targets:
            return  # Only gRPC reports that nothing has stored a message.

        @cache
        def is_kept(exchange: str, address: str) -> bool:
            return any(feed.key.persistent and feed.key.acknowledged for feed in self._matching(exchange, address))

        @cache
        def is_heard(exchange: str, address: str) -> bool:
            return any(feed.online for feed in self._matching(exchange, address))

        read = messages.read
        admission.passing = {
            at for at in admission.kept if not (read[at].retain or is_kept(read[at].exchange, read[at].address))
        }
        admission.forwarded = {at for at in admission.passing if is_heard(read[at].exchange, read[at].address)}
