"""Writes each sample to all the outgoing channels that are needed to reach its subscribers.

If a channel is full, the publisher's congestion policy decides whether to wait, drop, spill or fail.
"""

from collections.abc import Callable, Mapping, Sequence
from math import inf
from typing import Any

from forebay.protocols.conduit.errors import WindowFullError
from forebay.protocols.conduit.reliability.item_encoder import ItemEncoder
from forebay.protocols.conduit.reliability.publisher import MAX_BLOCKED, Congestion, Publisher, Write
from forebay.protocols.conduit.reliability.receipts import Origin
from forebay.protocols.conduit.reliability.writer import ConduitWriter


class FanOut:
    """Writes one publisher's samples to all the channels that lead to its subscribers.

    The publisher can write only as fast as the slowest of those channels accepts samples. Publishers that do not use
    that channel are not slowed down.
    """

    __slots__ = ("_aliases", "conduit", "origin", "writers")

    def __init__(
        self,
        conduit: int,
        writers: Sequence[ConduitWriter],
        origin: Origin,
        aliases: Mapping[ConduitWriter, ItemEncoder[Any]] | None = None,
    ) -> None:
        """Create an object that writes the same samples to the outgoing channels of all `writers`.

        `conduit` is the channel ID under which the samples are published. Normally all writers use the same sample
        encoder. `aliases` maps a writer to the encoder that it must use instead.
        """
        self._aliases = aliases or {}
        self.conduit = conduit
        self.writers = writers
        self.origin = origin

    def check[T](self, encoder: ItemEncoder[T], items: Sequence[T]) -> bool:
        """Return whether any of these samples or messages may have to be split into fragments on some channel.

        Raises `SampleTooLargeError` if one cannot be sent at all.
        """
        large = False
        for writer in self.writers:
            large |= writer.check(self._aliases.get(writer, encoder), items)
        return large

    def publish(
        self, publisher: Publisher, samples: Sequence[bytes], now: float, spill: Callable[[Sequence[bytes]], None]
    ) -> Write:
        """Write a publisher's samples to all of its outgoing channels.

        The publisher's congestion policy decides what happens to samples that do not fit into the transmit windows.
        With the SPILL policy, they are passed to the callback `spill`. Raises `SampleTooLargeError`, `WindowFullError`.
        """
        settings, encoder = publisher.settings, publisher.encoder
        if not settings.reliable or settings.congestion is Congestion.BLOCK:
            return self.write(encoder, samples, now, now + settings.deadline, reliable=settings.reliable)
        large, write = self.check(encoder, samples), Write(samples)
        if not publisher.spilling:
            write.written = self._put(encoder, samples, now, publisher.position, large=large)
            publisher.written += write.written
        if write.pending:
            publisher.congested(write, samples[write.written :], self.conduit, spill)
        return write

    def write[T](
        self, encoder: ItemEncoder[T], items: Sequence[T], now: float, deadline: float = inf, *, reliable: bool
    ) -> Write:
        """Write samples or messages to all of the outgoing channels, and return a `Write` that tracks the progress.

        Reliable items that do not fit into a transmit window wait for space until `deadline`. Raises
        `SampleTooLargeError`, or `WindowFullError` if too many writes are already waiting.
        """
        large, writers, publisher = self.check(encoder, items), self.writers, self.origin.publisher
        if reliable:
            for writer in writers:
                if writer.waiting >= MAX_BLOCKED:
                    raise WindowFullError(self.conduit, 0, len(items))
            position = publisher.position if publisher else 0
            parts = [
                writer.write(
                    self._aliases.get(writer, encoder), items, now, deadline, self.origin, position, large=large
                )
                for writer in writers
            ]
            for part in parts:
                if part.written < len(items):
                    self._note_full()
                    return _joined(Write(items, deadline), parts, publisher)
            write = parts[0]
        else:
            for writer in writers:
                writer.send(self._aliases.get(writer, encoder), items, now, large=large)
            write = Write.completed(items)
        if publisher:
            publisher.written += len(items)
        return write

    def unspill(self, publisher: Publisher, samples: Sequence[bytes], now: float) -> int:
        """Write samples that were read back from a publisher's overflow queue to its outgoing channels.

        Return how many of them, from the first, were written or dropped. A sample is dropped if it is too large for a
        peer that joined while it was queued.
        """
        encoder, fitting = publisher.encoder, samples
        if not self._accepts(encoder, samples):
            fitting = samples[: next(at for at, sample in enumerate(samples) if not self._accepts(encoder, [sample]))]
        written = self._put(encoder, fitting, now, publisher.position, large=self.check(encoder, fitting))
        publisher.written += written
        if written < len(fitting) or len(fitting) == len(samples):
            return written
        publisher.dropped += 1
        return written + 1

    def _accepts[T](self, encoder: ItemEncoder[T], items: Sequence[T]) -> bool:
        return all(writer.accepts(self._aliases.get(writer, encoder), items) for writer in self.writers)

    def _put[T](self, encoder: ItemEncoder[T], items: Sequence[T], now: float, position: int, *, large: bool) -> int:
        """Write samples or messages to all channels, and return how many were written.

        Writing stops at the first one that does not fit into the transmit window of every channel.
        """
        writers, written = self.writers, 0
        if len(writers) == 1:
            encoder = self._aliases.get(writers[0], encoder)
            return 0 if writers[0].blocked else writers[0].put(encoder, items, now, self.origin, position, large=large)
        while rest := items[written:]:
            capacities = [
                writer.capacity_for(self._aliases.get(writer, encoder), rest, large=large) for writer in writers
            ]
            if not (count := min(capacities)):
                writers[capacities.index(0)].conduit.drain()
                self._note_full()
                break
            for writer in writers:
                aliased = self._aliases.get(writer, encoder)
                writer.put(aliased, rest[:count], now, self.origin, position + written, large=large)
            written += count
        return written

    def note_local_subscribers(self) -> None:
        """Mark each outgoing channel with a full transmit window as delaying the subscribers on this node.

        Those subscribers get the same samples, so they wait as long as the publisher does.
        """
        for writer in self.writers:
            if not writer.has_room(1, 1):
                writer.delays_local = True

    def _note_full(self) -> None:
        """Record on each full outgoing channel which other channels carry the same samples.

        A sample is written to all of them together, so one full channel delays the others.
        """
        if len(self.writers) > 1:
            for writer in self.writers:
                if not writer.has_room(1, 1):
                    writer.companions[self.origin.publisher or self.origin.uri] = self.writers


def _joined(write: Write, parts: Sequence[Write], publisher: Publisher | None) -> Write:
    """Combine the per-channel writes `parts` of the same samples into the one result `write`.

    `write` counts a sample as written once every channel has accepted it, and finishes when all parts have finished.
    """
    open_parts = {part for part in parts if part.pending}

    def progressed(_part: Write) -> None:
        written = min(part.written for part in parts)
        if publisher:
            publisher.written += written - write.written
        write.written = written

    def done(finished: Write) -> None:
        open_parts.discard(finished)
        if open_parts:
            return
        progressed(finished)
        if error := next((part.error for part in parts if part.error), None):
            write.fail(error)
            return
        if publisher:
            publisher.expired += write.pending
        write.expire()

    for part in open_parts:
        part.progressed, part.done = progressed, done
    progressed(write)
    return write
