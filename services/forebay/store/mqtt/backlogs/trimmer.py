"""Drops undelivered MQTT messages when a session exceeds its limits, or the space shared by all sessions is full.

- Each session loses its expired messages, and then its oldest messages until it is within its own limits.
- When the space that the sessions share is full, connected sessions first lose their stored QoS 0 messages, which have
  no delivery guarantee.
- With the `TrimOffline` policy, the largest backlogs of offline sessions are then shortened until a tenth of the space
  is free. No backlog is cut below the fraction `KEPT` of the average backlog, because small backlogs have not caused
  the shortage. Clients that still have time to reconnect after a restart lose nothing.
- If connected clients use most of the space, publishers wait. While some of the extra margin for short backlogs is
  left, an offline session then loses messages only if its backlog is larger than that of every connected client.
"""

import asyncio
from collections.abc import Callable, Collection
from functools import partial
from heapq import nlargest
from math import ceil, inf

from forebay.api.v1alpha1 import BacklogOverflow
from forebay.store.mqtt.backlogs.backlog_space import BacklogSpace, Shortage
from forebay.store.mqtt.backlogs.feeds import Feeds
from forebay.store.mqtt.backlogs.message_log import MessageLog
from forebay.store.mqtt.context import Context, Drop
from forebay.store.mqtt.sessions.session import ClientSession

SESSIONS_PER_TURN = 200
"""Number of sessions processed before yielding to the event loop."""
CUT = 0.9
"""Factor by which the largest session backlog shrinks in each round of dropping MQTT messages.

It applies both to stored messages and to QoS 0 messages in memory.
"""
KEPT = 0.8
"""Fraction of the average backlog size below which an offline session's backlog is not trimmed for space.

Sessions with short backlogs thus lose no messages.
"""
MOST = 0.5
"""Share of the MQTT backlog space in use above which connected clients count as the cause of a shortage.

If their backlogs together exceed this share, no offline session's backlog is cut below the longest backlog of a
connected client. That protection ends when the extra margin (`Shortage.left`) is used up.
"""


class Trimmer:
    """Drops messages from backlogs that exceed their limits. It calls `dropped` to count each session's drops."""

    def __init__(
        self,
        context: Context,
        log: MessageLog,
        feeds: Feeds,
        space: BacklogSpace,
        sessions: Collection[ClientSession],
        dropped: Callable[[ClientSession, Drop, int], None],
    ) -> None:
        self._context = context
        self._log = log
        self._feeds = feeds
        self._space = space
        self._sessions = sessions
        self._dropped = dropped

    def trim(self, session: ClientSession) -> None:
        """Drop the expired messages at the front of a session's backlog, and then enforce the session's limits.

        Unsent messages beyond its count and size limits are dropped, oldest first, beginning with those that have QoS
        0.
        """
        settings = self._context.settings
        outbox = session.outbox
        if outbox.has_unsent:
            self._dropped(session, "expired", outbox.backlog.drop_expired(self._context.now_ms))
            self._dropped(session, "session-limit", outbox.trim(settings.session_limits, settings.qos_0_limits))

    async def run(self, *, everywhere: bool = False) -> None:
        """Apply the limits to the sessions that have new messages or, with `everywhere`, to all sessions.

        Then block or unblock publishers, depending on the space left.
        """
        log = self._log
        max_count, max_bytes = self._context.settings.session_limits
        grown = self._feeds.grown
        self._feeds.grown = set()
        is_long = log.count > max_count or log.size_bytes > max_bytes
        due = {session for feed in grown for session in (feed.readers if is_long else feed.online)}
        for number, session in enumerate(list(self._sessions) if everywhere else due, 1):
            self.trim(session)
            if not number % SESSIONS_PER_TURN:
                await asyncio.sleep(0)
        self._space.count_memory(log)
        if full := self._space.measure(log):
            for session in self._sessions:
                if session.connection and session.key.host in full:
                    self._dropped(session, "backlog-limit", session.outbox.drop_transient(only_stored=True))
            log.flush()
            full = self._space.measure(log)
        if self._context.trims_offline():
            for host, shortages in full.items():
                for shortage in shortages:
                    await self._trim_offline(host, shortage, partial(self._lacks, host, shortage))
            full = self._space.measure(log)
        space = self._space
        settings = {host: shortages[-1].setting for host, shortages in full.items()}
        space.full = self._describe_all("full", settings, {} if everywhere else space.full)
        space.filling = self._describe_all("half full", space.half_full(log), {} if everywhere else space.filling)

    def has_offline_backlog(self, host: str) -> bool:
        """Return whether a virtual host has an offline MQTT session with messages that could be dropped."""
        now_ms = self._context.now_ms
        return any(s.key.host == host and _is_behind(s) and s.is_absent(now_ms) for s in self._sessions)

    async def free(self, host: str, size: int) -> None:
        """Drop messages of a virtual host's offline MQTT sessions, to free `size` bytes of disk space."""
        used = partial(self._space.stored_bytes, self._log, host)
        cap = used() - size
        await self._trim_offline(host, Shortage(False, used(), inf), lambda: used() > cap)

    async def _trim_offline(self, host: str, shortage: Shortage, lacks: Callable[[], bool]) -> None:
        """Shorten the longest backlogs of a virtual host's offline sessions, until `lacks` returns False.

        No backlog is cut below the fraction `KEPT` of the average. If connected clients use most of the space and
        `shortage.left` is positive, no backlog is cut below the longest backlog of a connected client either.
        """
        weigh = _messages if shortage.is_memory else _bytes
        behind = [s for s in self._sessions if s.key.host == host and _is_behind(s)]
        now_ms = self._context.now_ms
        weights = {client: weigh(client) for client in behind if client.is_absent(now_ms)}
        least = max(1, shortage.used * KEPT / max(1, len(behind)))
        connected = [weigh(client) for client in behind if client not in weights]
        if shortage.left > 0 and sum(connected) > shortage.used * MOST:
            least = max([least, *connected])  # Their publishers wait, and smaller backlogs have the margin.
        cap: float = max(weights.values(), default=0)
        while cap > least and lacks():
            cap = max(least, cap * CUT)
            for number, session in enumerate([client for client, weight in weights.items() if weight > cap], 1):
                if session.is_absent(now_ms):
                    self._shorten(session, weigh, cap)
                if not number % SESSIONS_PER_TURN:
                    await asyncio.sleep(0)
            self._log.flush()

    def _lacks(self, host: str, shortage: Shortage) -> bool:
        present = self._space.measure(self._log, recovering={host}).get(host, ())
        return any(short.may_trim and short.is_memory == shortage.is_memory for short in present)

    def _shorten(self, session: ClientSession, weigh: Callable[[ClientSession], int], cap: float) -> None:
        """Drop an offline session's oldest messages until `weigh(session)` is at most `cap`.

        Messages that were sent but not acknowledged go first.
        """
        outbox = session.outbox
        dropped = 0
        for packet_id, delivery in list(outbox.in_flight.items()):
            if delivery and weigh(session) > cap:
                # With QoS 2, the client may have it, and then keeps its identifier until PUBREL.
                outbox.settle(packet_id, awaits_completion=delivery.qos == 2)
                dropped += 1
        excess = ceil(weigh(session) - cap)
        dropped += outbox.backlog.drop(excess, 0) if weigh is _messages else outbox.backlog.drop(0, excess)
        self._dropped(session, "offline-limit", dropped)

    def _describe_all(self, state: str, settings: dict[str, str], known: dict[str, str]) -> dict[str, str]:
        """Describe the backlogs of each virtual host in `settings`, which has the setting that gives it more space."""
        return {host: known.get(host) or self._describe(host, state, setting) for host, setting in settings.items()}

    def _describe(self, host: str, state: str, setting: str) -> str:
        sessions = [(_bytes(s), "client", s.key.client_id) for s in self._sessions if s.key.host == host]
        groups = [(size, "queue", name) for name, size in self._space.group_bytes.get(host, {}).items()]
        largest = nlargest(3, sessions + groups)
        names = ", ".join(f"the {kind} {name!r:.80} ({size:,} bytes)" for size, kind, name in largest if size)
        remedies = "let them catch up, delete them (`forebay store delete-session CLIENT`, `forebay store purge QUEUE`)"
        if not self._context.trims_offline():
            remedies += f", set spec.mqtt.backlogOverflow to {BacklogOverflow.TRIM_OFFLINE}"
        problem = f"the MQTT backlogs of the virtual host {host!r} are {state}"
        return f"{problem}, and the largest belong to {names}: {remedies}, or raise {setting}"

    def limit_memory(self) -> None:
        """Drop unsent QoS 0 messages if all sessions together keep more of them in memory than is allowed.

        The sessions that use the most memory lose messages first. These messages may use half of the memory that
        remains after the Store's other state and its cache.
        """
        log = self._log
        if log.entry_bytes() <= self._context.shares().deliveries:
            return
        limit = self._context.quotas.unsent_limit()
        threshold = limit
        while log.entry_bytes() > threshold:
            threshold = limit * CUT
            weights = {s: s.outbox.weight for s in self._sessions if s.outbox.has_unsent}
            if not (cap := max(weights.values(), default=0) * CUT):
                return
            for session, weight in weights.items():
                if weight > cap:
                    self._dropped(session, "backlog-limit", session.outbox.shed(weight - cap))


def _is_behind(session: ClientSession) -> bool:
    return bool(session.outbox.backlog.heads or session.outbox.in_flight_bytes)


def _messages(session: ClientSession) -> int:
    return session.outbox.backlog.count + len(session.outbox.in_flight)


def _bytes(session: ClientSession) -> int:
    return session.outbox.size_bytes + session.outbox.in_flight_bytes
