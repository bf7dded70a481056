"""Loads article bodies for sending: recent ones from memory, older ones from the message store."""

import asyncio
from collections import deque
from collections.abc import Coroutine, Iterable, Sequence

from forebay.msgstore import COLD, MessageStore
from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.sending.feed import Bodies, OnLoaded

RECENT_BYTES = 4 << 20
"""Maximum size in bytes of the in-memory cache of recent article bodies.

Peers that keep up with the feed are served from this cache, and cause no disk reads.
"""


class BodyCache:
    """A cache of recent article bodies, in wire form, in front of the message store."""

    def __init__(self, store: MessageStore) -> None:
        self._store = store
        self._recent: dict[bytes, bytes] = {}
        self._order: deque[bytes] = deque()
        """The keys of `_recent`, oldest first."""
        self._recent_bytes = 0
        self._fetches: set[asyncio.Task[None]] = set()

    def add(self, bodies: Iterable[tuple[bytes, bytes]]) -> None:
        """Cache newly accepted bodies, evicting the oldest."""
        recent, order = self._recent, self._order
        new = {key: body for key, body in bodies if key not in recent}
        recent.update(new)
        order.extend(new)
        size = self._recent_bytes + sum(map(len, new.values()))
        while size > RECENT_BYTES:
            size -= len(recent.pop(order.popleft()))
        self._recent_bytes = size

    def load(self, tokens: Sequence[ArticleRef], on_loaded: OnLoaded) -> Bodies | None:
        """Return the bodies of these articles in order, or None if some must be read from disk first.

        In that case, `on_loaded` receives the bodies later.
        """
        keys = [token.key for token in tokens]
        recent = self._recent
        absent = [key for key in keys if key not in recent]
        if not absent:
            return [recent[key] for key in keys]
        read = self._store.read(absent)
        found = [body for body in read if body is not COLD]
        if len(found) < len(absent):
            self._spawn(self._fetch(keys, on_loaded))
            return None
        if len(absent) == len(keys):
            return found
        remaining = iter(found)
        return [recent[key] if key in recent else next(remaining) for key in keys]

    def _spawn(self, fetch: Coroutine[None, None, None]) -> None:
        task = asyncio.get_running_loop().create_task(fetch)
        self._fetches.add(task)
        task.add_done_callback(self._fetches.discard)

    async def _fetch(self, keys: list[bytes], on_loaded: OnLoaded) -> None:
        try:
            bodies = await self._store.fetch(keys)
        except Exception as error:  # noqa: BLE001 - the connection that waits reports it
            on_loaded(error)
        else:
            on_loaded(bodies)

    async def close(self) -> None:
        """Wait for pending reads."""
        await asyncio.gather(*self._fetches)
