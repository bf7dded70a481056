"""Applies the limits of each session, and frees the shared space by dropping what was never promised."""

import asyncio
from collections.abc import Callable, Collection
from heapq import nlargest

from forebay.store.mqtt.backlog_space import INDEX_SHARE, BacklogSpace
from forebay.store.mqtt.context import Context, Drop
from forebay.store.mqtt.feeds import Feeds
from forebay.store.mqtt.message_log import MessageLog
from forebay.store.mqtt.session import ClientSession

SESSIONS_PER_TURN = 200
"""Work after which the event loop gets a turn."""
CUT = 0.9
"""Factor by which each round shortens the longest queues of messages in memory."""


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
        if full := self._space.measure(log):
            for session in self._sessions:
                if session.connection and session.key.host in full:
                    self._dropped(session, "backlog-limit", session.outbox.drop_transient(only_stored=True))
            log.flush()
            full = self._space.measure(log)
        known = self._space.full
        self._space.full = {
            host: known[host] if host in known and not everywhere else f"{problem}; {self._name_largest(host)}"
            for host, problem in full.items()
        }

    def _name_largest(self, host: str) -> str:
        sessions = (each for each in self._sessions if each.key.host == host)
        largest = nlargest(3, sessions, key=lambda each: each.outbox.size_bytes + each.outbox.in_flight_bytes)
        return "the largest have the client IDs " + ", ".join(f"{each.key.client_id!r:.60}" for each in largest)

    def limit_memory(self, retained: int) -> None:
        """Shorten the longest queues of messages in memory. `retained` is the number of retained messages."""
        log = self._log
        share = self._context.shares().mqtt_messages
        limit = share - min(log.index_bytes, share * INDEX_SHARE)
        threshold = limit
        while log.entry_bytes(retained) > threshold:
            threshold = limit * CUT
            weights = {each: each.outbox.weight for each in self._sessions}
            if not (cap := max(weights.values(), default=0) * CUT):
                return
            for session, weight in weights.items():
                if weight > cap:
                    self._dropped(session, "backlog-limit", session.outbox.shed(weight - cap))
