"""Delivers message batches to one destination of a shovel, with retries.

Expired messages are handed back to the caller. On request, so are messages that cannot be delivered.
"""

from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from random import Random

import structlog

from forebay.common.backoff import Backoff, BackoffSettings
from forebay.common.clock import Clock
from forebay.common.errors import ForebayError
from forebay.shovel.endpoints import BATCH_MESSAGES, Destination, Envelope, GradualDestination, OpenDestination, Outcome
from forebay.shovel.failing import FailingMessages
from forebay.shovel.progress import EndpointHealth

BACKOFF = BackoffSettings(0.1, 2.0)
LARGE_PROBE_BACKOFF = BackoffSettings(0.1, 60.0)
PROBE_BYTES_PER_SECOND = 32 * 1024
"""Average bandwidth in bytes per second that the retries of one large message may use.

While the destination keeps refusing that message, the delay between retries is stretched to fit this rate.
"""
WINDOW_GROWTH = 4

log = structlog.stdlib.get_logger(__name__)


@dataclass
class Remainder:
    """The messages of a batch that were not delivered."""

    expired: list[Envelope] = field(default_factory=list)
    undeliverable: list[tuple[Envelope, str]] = field(default_factory=list)
    is_withdrawn: bool = False
    """Whether delivery of the batch was stopped early on request, by a call of `Sender.withdraw`."""


class Sender:
    """Delivers message batches to one destination, reconnecting and retrying for as long as that takes.

    The first attempt sends only one message, and so does the first attempt after each failure. This keeps retries
    cheap. It also preserves order: a destination that recovers in the middle of a batch would otherwise receive the end
    of that batch first.
    """

    def __init__(self, open_destination: OpenDestination, health: EndpointHealth, clock: Clock, max_hops: int) -> None:
        self.health = health
        self.failing = FailingMessages(clock)
        self._open = open_destination
        self._clock = clock
        self._max_hops = max_hops
        self._backoff = Backoff(LARGE_PROBE_BACKOFF, clock, Random())  # noqa: S311 only used for jitter
        self._connection = AsyncExitStack()
        self._destination: Destination | None = None
        self._window = 1
        self._is_withdrawing = False

    def withdraw(self) -> None:
        """Make the running `deliver` call return early, and cancel its messages that have not reached a receiver.

        `deliver` still waits until the other messages are confirmed. This works only for a destination that confirms
        messages one by one (a `GradualDestination`).
        """
        if isinstance(self._destination, GradualDestination):
            self._is_withdrawing = True
            self._destination.withdraw()

    def abandon(self) -> Sequence[Envelope]:
        """Return the messages that the destination has confirmed, but that a cancelled `deliver` has not reported."""
        return self._destination.abandon() if isinstance(self._destination, GradualDestination) else ()

    async def deliver(
        self, batch: Sequence[Envelope], confirmed: Callable[[Sequence[Envelope], int], None], *, give_up: bool
    ) -> Remainder:
        """Deliver a batch of messages with retries, and return those that were not delivered.

        If `give_up` is true, messages that the destination refuses to accept are returned. Otherwise they are retried
        too. Messages at which a handler has raised an exception are left in `failing`, for a later call.

        The callback `confirmed` is called after each attempt in which the destination confirmed messages. It gets those
        messages, and the number of them that were duplicates.
        """
        remainder = Remainder()
        while batch := self._unexpired(batch, remainder):
            sent, unsent = batch[: self._window], batch[self._window :]
            outcome = await self._attempt(sent)
            undeliverable = [envelope for envelope, _ in outcome.undeliverable]
            raised = without([envelope for envelope, _ in outcome.raised], undeliverable)
            if done := without(sent, [*outcome.retry, *undeliverable, *raised]):
                confirmed(done, outcome.duplicates)
            if give_up:
                remainder.undeliverable += outcome.undeliverable
            finished = [*done, *undeliverable] if give_up else done
            left = without(sent, [*finished, *raised]) if len(done) < len(sent) else []
            if self._is_withdrawing and (left or unsent):
                remainder.is_withdrawn = True
                break
            stuck = outcome.undeliverable[0][1] if undeliverable and not give_up else ""
            problem = stuck or outcome.problem or (outcome.raised[0][1] if raised else "")
            if finished:
                # A destination that takes some messages is slow, not failing.
                self._backoff.reset()
                self.health.report("")
            elif problem:
                self.health.fail(problem, undeliverable=bool(stuck))
            is_outage = raised and not (finished or self.failing.handler_works)
            if (left and (stuck or outcome.problem)) or is_outage:
                await self._back_off((left or raised)[0])
            elif len(sent) == self._window:
                self._window = min(self._window * WINDOW_GROWTH, BATCH_MESSAGES)
            batch = [*left, *unsent]
        return remainder

    def _unexpired(self, batch: Sequence[Envelope], remainder: Remainder) -> Sequence[Envelope]:
        now = self._clock.monotonic()
        expired = [item for item in batch if item.expiry and item.expiry.at <= now]
        remainder.expired += expired
        return without(batch, expired)

    async def _back_off(self, probe: Envelope) -> None:
        self._window = 1
        # Without a connection, an attempt transfers nothing.
        size = len(probe.content) if self._destination else 0
        await self._clock.sleep(min(self._backoff.fail(), max(BACKOFF.max_delay, size / PROBE_BYTES_PER_SECOND)))

    async def _attempt(self, batch: Sequence[Envelope]) -> Outcome:
        looping = [item for item in batch if item.hops >= self._max_hops]
        outcome = await self._send(allowed) if (allowed := without(batch, looping)) else Outcome()
        outcome.undeliverable += [(item, _hop_limit(item.hops)) for item in looping]
        self.failing.judge(batch, outcome)
        return outcome

    async def _send(self, batch: Sequence[Envelope]) -> Outcome:
        try:
            if self._destination is None:
                self._destination = await self._connection.enter_async_context(self._open())
            return await self._destination.send(batch, self.health.report)
        except Exception as error:  # noqa: BLE001 nothing is acknowledged, so a retry is always safe
            await self.close()
            return Outcome(list(batch), describe(error))

    async def close(self) -> None:
        """Disconnect."""
        self._destination, self._window = None, 1
        try:
            await self._connection.aclose()
        except ForebayError as error:
            log.debug("disconnecting failed", problem=str(error))


def without(batch: Sequence[Envelope], others: Sequence[Envelope]) -> Sequence[Envelope]:
    """Return the messages of `batch` in their original order, leaving out those that are in `others`."""
    if not others:
        return batch
    excluded = set(map(id, others))
    return [envelope for envelope in batch if id(envelope) not in excluded]


def _hop_limit(hops: int) -> str:
    return f"the message has passed {hops} Shovels, which reaches the hop limit: break the cycle, or raise spec.maxHops"


def describe(error: Exception) -> str:
    """Return the text that describes an error in the shovel's status.

    An error other than a `ForebayError` is also logged with its traceback.
    """
    if isinstance(error, ForebayError):
        return str(error)
    log.error("unexpected error", exc_info=error)
    return f"unexpected {type(error).__name__}: see the shovel's log"
