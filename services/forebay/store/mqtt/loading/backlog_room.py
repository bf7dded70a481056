"""Checks that the sessions have space for a message before it is imported from another broker.

Accepting the message and dropping it later would lose it for good, because a repeated import skips the messages that
were already accepted.
"""

from collections import Counter

from forebay.store.broker.internal_queue import MAX_SHELVED_BYTES
from forebay.store.mqtt.backlogs.feed import FEED_BYTES, MESSAGE_BYTES
from forebay.store.mqtt.backlogs.message_log import PIN_BYTES
from forebay.store.mqtt.server import MqttServer
from forebay.store.mqtt.sessions.session import ClientSession

STAMP_BYTES = 32
"""An upper bound on the bytes of metadata that are added to a message when it is stored for MQTT."""


class BacklogRoom:
    """Tracks the backlog space that one request to import another broker's MQTT state uses in a virtual host."""

    def __init__(self, server: MqttServer, host: str) -> None:
        self._settings = server.context.settings
        self._full = server.space.full.get(host, "")
        self._disk, self._memory = server.space.room(server.sessions.dispatcher.log, host)
        self._messages: Counter[ClientSession] = Counter()
        self._bytes: Counter[ClientSession] = Counter()

    def reserve(self, session: ClientSession, size: int, *, feeds: int, is_unsent: bool, is_first: bool) -> str:
        """Reserve space to queue an imported message for one session. Return "", or why there is no space.

        A message is stored once for all sessions, so its disk space is reserved only for the first one (`is_first`).
        """
        size += STAMP_BYTES
        outbox = session.outbox
        count = outbox.backlog.count + self._messages[session] + is_unsent
        size_bytes = outbox.size_bytes + self._bytes[session] + size
        max_count, max_bytes = self._settings.session_limits
        if count > max_count or size_bytes > max_bytes:
            problem = f"the backlog of the client {session.key.client_id!r} is full"
            return f"{problem}: raise spec.mqtt.maxSessionMessages or maxSessionBytes"
        disk = size if is_first else 0
        memory = MESSAGE_BYTES * feeds + (MAX_SHELVED_BYTES + PIN_BYTES if is_first else 0)
        if session not in self._bytes:
            memory += FEED_BYTES * feeds
        if self._full:
            return self._full
        if disk >= self._disk or memory >= self._memory:
            setting = "spec.mqtt.maxBacklogBytes" if disk >= self._disk else "spec.memory.limit"
            return f"the MQTT backlogs have no room for more: raise {setting}"
        self._disk -= disk
        self._memory -= memory
        self._messages[session] += is_unsent
        self._bytes[session] += size
        return ""


class Gaps:
    """Keeps each session's messages in order while they are imported from another broker.

    Once a message is refused, the session's later messages are refused too. A retry can then import them in order.
    """

    def __init__(self) -> None:
        self._first: dict[str, tuple[int, str]] = {}

    def problem(self, session: ClientSession, message_id: int) -> str:
        """Return why an imported message must be refused to keep its session's messages in order, or "".

        That is the case if an earlier message for the session was refused. The block is lifted when that earlier
        message is offered again.
        """
        first, problem = self._first.get(session.id, (message_id, ""))
        if message_id > first:
            return problem
        self._first.pop(session.id, None)
        return ""

    def add(self, session: ClientSession, message_id: int, problem: str) -> None:
        """Record that an imported message of a session was refused, unless an earlier one already was."""
        self._first.setdefault(session.id, (message_id, problem))

    def clear(self) -> None:
        """Forget which messages an earlier import refused, so that later messages are accepted again."""
        self._first.clear()
