"""Republishes the dead letters at the head of a queue, within the limits of a console action."""

import asyncio
import time
from collections.abc import Sequence

from forebay.client import Delivery, Publisher
from forebay.client.settings import PublishSettings
from forebay.client.store.client import Store
from forebay.client.store.replays import RouteProbes, give_back, is_dead_letter, replayed_message
from forebay.client.store.selection import REPLAY_MESSAGES
from forebay.client.store.target import PublishTarget
from forebay.pb.store.v1 import store_pb2 as pb

type LetterId = tuple[int, int]


class HeadReplay:
    """Republishes up to `limit` dead letters of the queue `source`, and removes each once its copy is confirmed."""

    def __init__(self, source: pb.QueueStatus, target: PublishTarget, limit: int) -> None:
        self.replayed: set[LetterId] = set()
        self.doubtful: set[LetterId] = set()
        """The replayed letters that may still be in the queue, because the connection was lost."""
        self._source = source
        self._target = target
        self._limit = limit
        self._probes = RouteProbes()

    async def run(self, store: Store, queue: str, deadline: float, idle_seconds: float) -> str:
        """Replay until the limit or the monotonic time `deadline`. Return any other reason for stopping, or ""."""
        prefetch = min(self._limit, REPLAY_MESSAGES)
        consumer = store.consume(queue, prefetch=prefetch, consumer="console", exclusive=True, forwarding=True)
        async with consumer, store.publisher(settings=PublishSettings(forwarding=True)) as publisher:
            while (len(self.replayed) < self._limit or self.doubtful) and time.monotonic() < deadline:
                try:
                    async with asyncio.timeout(idle_seconds):
                        letters = await consumer.read()
                except TimeoutError:
                    return f"the queue has delivered no message for {idle_seconds:g} s"
                try:
                    first_left = await self._move(letters, publisher)
                finally:
                    give_back(letters, consumer)
                moved = self.replayed.intersection(map(_identity, letters))
                self.doubtful = self.doubtful - moved if await consumer.flush() else self.doubtful | moved
                if first_left and not first_left.lost:
                    return "" if len(self.replayed) == self._limit else "the next message is not a dead letter"
        return ""

    async def _move(self, letters: Sequence[Delivery], publisher: Publisher) -> Delivery | None:
        """Replay letters in order. Return the first that exceeds the limit or is not a dead letter, if any."""
        batch: list[tuple[Delivery, pb.Message]] = []
        first_left = None
        for letter in letters:
            if _identity(letter) in self.replayed:  # Its acknowledgement was lost.
                letter.ack()
                continue
            if len(self.replayed) + len(batch) == self._limit or not is_dead_letter(letter.message):
                first_left = letter
                break
            message = replayed_message(letter.message, self._source, self._target)
            batch.append((letter, message))
            if self._probes.is_probe(message):
                await self._publish(batch, publisher)
                batch = []
        await self._publish(batch, publisher)
        return first_left

    async def _publish(self, batch: Sequence[tuple[Delivery, pb.Message]], publisher: Publisher) -> None:
        async def move(letter: Delivery, message: pb.Message) -> None:
            await publisher.publish(message)
            self.replayed.add(_identity(letter))
            letter.ack()

        for outcome in await asyncio.gather(*(move(*pair) for pair in batch), return_exceptions=True):
            if outcome is not None:
                raise outcome


def _identity(letter: Delivery) -> LetterId:
    # A restart may reuse the position of a transient message.
    return letter.position, letter.message.taken_ms
