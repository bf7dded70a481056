"""Loads article bodies for sending: recent ones from memory, older ones from the message store."""

import asyncio
from collections import OrderedDict
from collections.abc import Coroutine, Iterable, Sequence
from operator import itemgetter

from forebay.msgstore import COLD, MessageStore
from forebay.outfeed.sending.feed import Bodies, OnLoaded
from forebay.outfeed.token import Token

_key = itemgetter(1)

RECENT_BYTES = 4 << 20
"""Size of the cache of recent articles. Peers that keep up with the feed cause no disk reads."""


class BodyCache:
    """A cache of recent article bodies, in wire form, in front of the message store."""

    def __init__(self, store: MessageStore) -> None:
        self._store = store
        self._recent: OrderedDict[bytes, bytes] = OrderedDict()
        """Bodies by key, oldest first."""
        self._recent_bytes = 0
        self._fetches: set[asyncio.Task[None]] = set()

    def add(self, bodies: Iterable[tuple[bytes, bytes]]) -> None:
        """Cache newly accepted bodies, evicting the oldest."""
        recent = self._recent
        for key, body in bodies:
            if key not in recent:
                recent[key] = body
                self._recent_bytes += len(body)
        while self._recent_bytes > RECENT_BYTES:
            self._recent_bytes -= len(recent.popitem(last=False)[1])

    def load(self, tokens: Sequence[Token], on_loaded: OnLoaded) -> Bodies | None:
        """Return the bodies in order, or None if a disk read is needed; `on_loaded` then receives them."""
        keys = list(map(_key, tokens))
        bodies = list(map(self._recent.get, keys))
        absent = [key for key, body in zip(keys, bodies, strict=True) if body is None]
        if not absent:
            return bodies
        read = self._store.read(absent)
        if COLD in read:
            self._spawn(self._fetch(keys, on_loaded))
            return None
        found = (body for body in read if body is not COLD)
        return [next(found) if body is None else body for body in bodies]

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
