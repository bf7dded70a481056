"""Applies the limits of each session, and frees the shared space at the expense of those that hold the most.

- A session drops what has expired, and then its oldest messages beyond its own limits.
- When the shared space is full, connected sessions first drop their stored messages with QoS 0, which promise nothing.
- With `TrimOffline`, the largest offline backlogs are then cut until a tenth of the space is free. One below `KEPT` of
  the average is spared, since it has not caused the shortage. So is a client that may still reconnect after a restart.
- If connected clients hold most of the space, offline backlogs no larger than theirs are spared, and publishers wait.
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
"""Work after which the event loop gets a turn."""
CUT = 0.9
"""Factor by which each round shortens the longest backlogs, or the longest queues of messages in memory."""
KEPT = 0.8
"""An offline session keeps at least this fraction of the average backlog, so a short one is never trimmed."""
MOST = 0.5
"""Connected clients that hold this part of the space are the cause of a shortage."""


class Trimmer:
    """Serves one run of the log. `dropped` is that of `Dispatcher`."""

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
        """Drop what has expired, and then what exceeds the limits of a session."""
        settings = self._context.settings
        outbox = session.outbox
        if outbox.has_unsent:
            self._dropped(session, "expired", outbox.backlog.drop_expired(self._context.now_ms))
            self._dropped(
                session, "session-limit", outbox.trim(settings.max_session_messages, settings.max_session_bytes)
            )

    async def run(self, *, everywhere: bool = False) -> None:
        """Trim the sessions that have new messages, or all, and then stop or release publishers."""
        log = self._log
        settings = self._context.settings
        grown = self._feeds.grown
        self._feeds.grown = set()
        is_long = log.count > settings.max_session_messages or log.size_bytes > settings.max_session_bytes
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
        known = self._space.full
        self._space.full = {
            host: known[host] if host in known and not everywhere else self._describe(host, shortages[-1])
            for host, shortages in full.items()
        }

    def has_offline_backlog(self, host: str) -> bool:
        """Return whether any session of a virtual host could be trimmed."""
        now_ms = self._context.now_ms
        return any(each.key.host == host and _is_behind(each) and each.is_absent(now_ms) for each in self._sessions)

    async def free(self, host: str, size: int) -> None:
        """Trim offline sessions until the backlogs of a virtual host have lost this many bytes."""
        used = partial(self._space.stored_bytes, self._log, host)
        cap = used() - size
        await self._trim_offline(host, Shortage(False, used(), inf), lambda: used() > cap)

    async def _trim_offline(self, host: str, shortage: Shortage, lacks: Callable[[], bool]) -> None:
        """Lower a cap on the backlogs of offline sessions until there is space, or the connected ones hold too much."""
        weigh = _messages if shortage.is_memory else _bytes
        behind = [each for each in self._sessions if each.key.host == host and _is_behind(each)]
        now_ms = self._context.now_ms
        weights = {each: weigh(each) for each in behind if each.is_absent(now_ms)}
        least = max(1, shortage.used * KEPT / max(1, len(behind)))
        connected = [weigh(each) for each in behind if each not in weights]
        if shortage.left > 0 and sum(connected) > shortage.used * MOST:
            least = max([least, *connected])  # Their publishers wait, and smaller backlogs have the margin.
        cap: float = max(weights.values(), default=0)
        while cap > least and lacks():
            cap = max(least, cap * CUT)
            for number, session in enumerate([each for each, weight in weights.items() if weight > cap], 1):
                if session.is_absent(now_ms):
                    self._shorten(session, weigh, cap)
                if not number % SESSIONS_PER_TURN:
                    await asyncio.sleep(0)
            self._log.flush()

    def _lacks(self, host: str, shortage: Shortage) -> bool:
        present = self._space.measure(self._log, recovering={host}).get(host, ())
        return any(each.may_trim and each.is_memory == shortage.is_memory for each in present)

    def _shorten(self, session: ClientSession, weigh: Callable[[ClientSession], int], cap: float) -> None:
        """Drop the oldest messages of an offline session, beginning with those that it has not acknowledged."""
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

    def _describe(self, host: str, shortage: Shortage) -> str:
        remedies = ["let its clients catch up", "delete their sessions", f"or raise {shortage.setting}"]
        if not self._context.trims_offline():
            remedies.insert(0, f"set spec.mqtt.backlogOverflow to {BacklogOverflow.TRIM_OFFLINE}")
        largest = nlargest(3, (each for each in self._sessions if each.key.host == host), key=_bytes)
        names = ", ".join(f"{each.key.client_id!r:.60}" for each in largest)
        problem = f"the MQTT backlogs of the virtual host {host!r} are full"
        return f"{problem}: {', '.join(remedies)}; the largest have the client IDs {names}"

    def limit_memory(self) -> None:
        """Shorten the longest queues of messages in memory. They may use half of what the state and the cache leave."""
        log = self._log
        if log.entry_bytes() <= self._context.shares().deliveries:
            return
        limit = self._context.quotas.unsent_limit()
        threshold = limit
        while log.entry_bytes() > threshold:
            threshold = limit * CUT
            weights = {each: each.outbox.weight for each in self._sessions if each.outbox.has_unsent}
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
