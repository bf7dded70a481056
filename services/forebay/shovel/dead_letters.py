"""Publishes a shovel's undeliverable messages to its dead-letter destination, in a separate task.

If the source is a Store, other messages keep moving while that destination is blocked. With a Router as the source,
they move until about one batch of dead letters is waiting. With a conduit subscription, they wait.
"""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress

from forebay.client.shovel import ADDRESS_HEADER, REASON_HEADER, SHOVEL_HEADER
from forebay.common.clock import Clock
from forebay.shovel.endpoints import BATCH_BYTES, BATCH_MESSAGES, Envelope, Source, size_of
from forebay.shovel.progress import MAX_PROBLEM_LENGTH, Progress
from forebay.shovel.sender import Sender

SLOW_SECONDS = 2.0
"""Time without a confirm after which the dead-letter destination counts as blocked."""
CHECK_SECONDS = 0.2
REREAD_MESSAGES_PER_SECOND, REREAD_BYTES_PER_SECOND = 2000, 4 << 20
"""Limits on the average rate at which a shovel reads skipped messages from its source again.

The shovel skips undeliverable messages when they cannot be dead-lettered yet and do not fit in memory. The rate is
limited because reading them again delays other messages.
"""


class DeadLetters:
    """Publishes a shovel's undeliverable messages to its dead-letter destination.

    The messages stay unacknowledged at the source until that destination has confirmed them. About one batch of them is
    kept in memory, and the shovel waits for room for further ones. It skips them instead if that destination is slow or
    failing and the source can redeliver them later. Each connection to the source has its own instance.
    """

    def __init__(
        self,
        shovel: str,
        source: Source,
        sender: Sender,
        acknowledge: Callable[[Sequence[Envelope]], None],
        progress: Progress,
        clock: Clock,
    ) -> None:
        self._shovel = shovel
        self._source = source
        self._sender = sender
        self._acknowledge = acknowledge
        self._progress = progress
        self._clock = clock
        self._queued: list[Envelope] = []
        self._count = self._bytes = 0
        """The number (`_count`) and total size (`_bytes`) of the dead letters that are queued or being sent."""
        self._skipped = self._skipped_bytes = 0
        self._added = asyncio.Event()
        self._confirmed = asyncio.Event()
        self.busy_since: float | None = None
        """The time since which dead letters have been waiting without progress, or None if none are waiting.

        It is reset whenever the dead-letter destination confirms some of them.
        """

    async def add(self, undeliverable: Sequence[tuple[Envelope, str]]) -> None:
        """Queue undeliverable messages for the dead-letter destination, waiting for room if necessary.

        They are skipped instead if there is no room, that destination is slow or failing, and the source can redeliver
        them. If the source's acknowledgements are cumulative, this method also waits until the queued messages are
        confirmed.
        """
        source = self._source
        self._progress.dead_letters_waiting += len(undeliverable)
        source.hold(len(undeliverable))
        if not await self._wait(self._has_room, give_up=source.redelivers):
            self._skipped += len(undeliverable)
            self._skipped_bytes += size_of([envelope for envelope, _ in undeliverable])
            return
        letters = [dead_letter(envelope, reason, self._shovel) for envelope, reason in undeliverable]
        if not self._count:
            self.busy_since = self._clock.monotonic()
        self._queued += letters
        self._count += len(letters)
        self._bytes += size_of(letters)
        self._added.set()
        if source.cumulative:
            await self._wait(lambda: not self._count, give_up=False)

    async def run(self) -> None:
        """Publish dead letters until cancelled."""
        while True:
            await self._added.wait()
            self._added.clear()
            await self._sender.deliver(self._take(), self._on_confirmed, give_up=False)

    async def finish(self) -> None:
        """Wait until the dead letters in memory are confirmed, unless their destination is blocked."""
        await self._wait(lambda: not self._count, give_up=True)

    async def wait_for_reread(self, previous: float) -> None:
        """Wait until the shovel should read skipped dead letters from its source again.

        Undeliverable messages are skipped when they do not fit into memory. They stay unacknowledged, so the source can
        redeliver them. `previous` is the time of the last such redelivery.
        """
        while True:
            await self._clock.sleep(CHECK_SECONDS if self._skipped else SLOW_SECONDS)
            cost = self._skipped / REREAD_MESSAGES_PER_SECOND + self._skipped_bytes / REREAD_BYTES_PER_SECOND
            if self._skipped and not self._count and self._clock.monotonic() >= previous + cost:
                return

    def _take(self) -> list[Envelope]:
        letters, self._queued = self._queued, []
        return letters

    def _has_room(self) -> bool:
        return self._count < BATCH_MESSAGES and self._bytes < BATCH_BYTES

    async def _wait(self, condition: Callable[[], bool], *, give_up: bool) -> bool:
        """Wait until `condition` holds, and return True.

        With `give_up`, return False early if the dead-letter destination is failing or slow.
        """
        while not condition():
            is_slow = self.busy_since is not None and self._clock.monotonic() - self.busy_since > SLOW_SECONDS
            if give_up and (is_slow or self._sender.health.problem):
                return False
            self._confirmed.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(CHECK_SECONDS):
                    await self._confirmed.wait()
        return True

    def _on_confirmed(self, letters: Sequence[Envelope], _: int) -> None:
        self._count -= len(letters)
        self._bytes -= size_of(letters)
        self.busy_since = self._clock.monotonic() if self._count else None
        self._progress.count_dead_letters(len(letters), letters[-1].message.headers[REASON_HEADER])
        self._source.hold(-len(letters))
        if not self._source.cumulative:
            self._acknowledge(letters)
        self._confirmed.set()


def dead_letter(envelope: Envelope, reason: str, shovel: str) -> Envelope:
    """Return a copy of an undeliverable message for publishing to the dead-letter destination.

    The copy does not expire, and has headers that say why and where the message was undeliverable.
    """
    message = envelope.message
    # Only a message that has been a dead letter before can be in a cycle of them. Any other must get through, whatever
    # count its publisher gave it, or it would block the dead letters behind it.
    hops = envelope.hops if REASON_HEADER in message.headers else 0
    notes = {REASON_HEADER: reason[:MAX_PROBLEM_LENGTH], SHOVEL_HEADER: shovel, ADDRESS_HEADER: envelope.address}
    message.headers.update(notes)
    message.ClearField("transient")
    message.ClearField("deaths")
    return envelope._replace(content=message.SerializeToString(), hops=hops, expiry=None)
