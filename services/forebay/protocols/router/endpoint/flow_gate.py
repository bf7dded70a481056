"""Flow control of one thread: pauses it while a recipient is full or a send window is exhausted.

A full recipient sends xoff, and later xon. In case that is lost, the sender repeats ntf-xon ("notify with xon").
During a wait, the thread can get an allowance: it goes on until it has sent that many messages to the full queue.

- The recipient has finished no message for the block limit: one message, since it may need a lock of the sender.
- The recipient cannot tell: the same for the handler alone, which a thread further down the chain may be waiting for.
  No alarm reports the growth of that queue, so the interval doubles with each message.
- The wait is part of a cycle: one message for the handler, so a handler that does not add to the queue keeps running.
- The cycle closes again: a larger allowance each time. Senders outside the cycle pause, or they would refill it.
- The recipient does not answer for the block limit: the wait ends. A full window stays, because it bounds memory.

While a caller drains `until_room`, only a cycle gives an allowance, and no wait ends for lack of an answer.
"""

import asyncio
import math
from collections.abc import Callable, Collection, Container
from dataclasses import dataclass
from typing import Protocol

from forebay.protocols.router.endpoint.turn import CURRENT_TURN, Destination, current_turn, note_wait
from forebay.protocols.router.flow_control import FlowSettings
from forebay.protocols.router.thread_queue import QueueLimits
from forebay.runtime import Clock
from forebay.util.library_log import LibraryLogger

ROUTER = ""
"""Stands for the router among the senders that wait for a thread's xon."""
PROBES_PER_BLOCK_LIMIT = 4
"""Minimum number of chances that a working recipient gets to answer."""
PROMPT_PROBE_SECONDS = 0.005
"""The shortest delay between probes. A known cycle stands still until one returns."""
STEP_FACTOR = 4
"""Each allowance in a cycle is this multiple of the last, up to this fraction of a queue."""
RECOVERY_INTERVALS = 2
"""Block limits without a stall after which an alarm ends. With fewer, each message of a slow handler would renew it."""

log = LibraryLogger(__name__)


class SendWindow(Protocol):
    """The messages to one recipient that the sender still holds: an outbox, or the backlog of a balancer."""

    recipient: str
    nbytes: int
    full: bool
    awaits_handler: bool
    """Whether the window reopens only when messages are handled."""

    def threads(self) -> list[str]:
        """Return the addresses of the threads whose receipts reopen the window."""


@dataclass(slots=True)
class Wait:
    """One cause of a pause. Times are monotonic seconds."""

    cause: str | SendWindow
    """The recipient that has sent xoff, or a full send window."""
    overdue_at: float
    allowed_at: float
    """When the wait began, or a stall last gave an allowance."""
    interval: float
    """The time from then until a stall gives another one."""
    allowance: int = 0
    """Messages that the handler may still send to the recipient."""
    stops_producers: bool = True
    may_be_stalled: bool = False
    step: int = 0
    """The last allowance that a cycle has given."""
    round: int = 0
    """The last round of probes that was sent before that."""


class FlowGate:
    """Tracks what a thread is waiting for, and wakes its handler loop and producers, which call `drain` outside it."""

    def __init__(
        self,
        settings: FlowSettings,
        limits: QueueLimits,
        clock: Clock,
        *,
        request_xon: Callable[[str], None],
        send_probes: Callable[[], None],
        on_overdue: Callable[[str], None],
        on_stalled: Callable[[Collection[str]], None],
    ) -> None:
        """`on_stalled` is called regularly with the stalled recipients, and once more when there are none."""
        self.paused = False
        """Whether the thread has a wait."""
        self.held = False
        """Whether the thread must pause before it handles more messages."""
        self.released_at = 0.0
        """When the thread last stopped being held."""
        self.waits: dict[str | SendWindow, Wait] = {}
        self.round = 0
        """The number of times that the thread has sent probes."""
        self.waiters: dict[str, None] = {}
        """Senders that are waiting for this thread's xon, in order."""
        self.cycle_senders: set[str] = set()
        """The threads that wait for this one in a cycle. Empty unless this one has to add to a full queue."""
        self.awaiting_fill = 0.0
        """The fullest queue whose handler has awaited this thread since its last allowance in a cycle."""
        self._settings = settings
        self._limits = limits
        self._clock = clock
        self._request_xon = request_xon
        self._send_probes = send_probes
        self._on_overdue = on_overdue
        self._on_stalled = on_stalled
        self._alarm_at = 0.0
        self._stalled: dict[str, float] = {}
        """The recipients that the alarm names, each with the time of its last stall."""
        self._delay = settings.repeat
        self._producers: list[asyncio.Future[bool]] = []
        """Calls of `drain`. The result is whether the call returns even if another caller has sent since."""
        self._handlers: list[asyncio.Future[bool]] = []
        self._room_waiters = 0
        """Number of the calls of `drain_until_room`."""
        self._has_named_option = False
        self._sleeping: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._closed = False

    @property
    def blockers(self) -> list[str]:
        """The recipients that have sent xoff and no xon since."""
        return [cause for cause in self.waits if isinstance(cause, str)]

    def holds_back(self, sender: str) -> bool:
        """Return whether a sender must pause in place of this thread, whose handler runs only to end a cycle."""
        return bool(self.cycle_senders) and sender != ROUTER and sender not in self.cycle_senders

    def pause(self, cause: str | SendWindow) -> None:
        """Start waiting for a full recipient or window. A repeated call changes nothing."""
        if cause in self.waits:
            return
        now = self._clock.monotonic()
        limit = self._settings.block_limit
        self.waits[cause] = Wait(cause, overdue_at=now + limit, allowed_at=now, interval=limit)
        if not self.paused:
            self._alarm_at = now + limit
            self._delay = self._settings.repeat
            self._arm(self._delay)
        self.paused = self.held = True

    def resume(self, cause: str | SendWindow) -> None:
        """Stop waiting for a recipient or window that has capacity again or no longer exists."""
        if self.waits.pop(cause, None):
            self._end_stalls({cause} if self.waits else self._stalled)
            if self.cycle_senders and not any(wait.step for wait in self.waits.values()):
                self.cycle_senders.clear()
            self._update()

    def received(self, window: SendWindow) -> None:
        """Note that a recipient is reachable, and resume if that has reopened its window."""
        if self.paused:
            self._heard(window.recipient)
            if not window.full:
                self.resume(window)

    def _heard(self, recipient: str) -> Wait | None:
        if wait := self.waits.get(recipient):
            wait.overdue_at = self._clock.monotonic() + self._settings.block_limit
        return wait

    def answered(self, recipient: str, stalled_seconds: float | None) -> None:
        """Handle the answer to a probe: the time for which a recipient has finished no message, if it can tell."""
        now, limit = self._clock.monotonic(), self._settings.block_limit
        is_stalled = stalled_seconds is not None and stalled_seconds >= limit
        if is_stalled and self.paused and now >= self._alarm_at:
            is_new = recipient not in self._stalled
            self._stalled[recipient] = now
            if is_new:
                self._on_stalled(self._stalled)
        elif now - self._stalled.get(recipient, now) >= RECOVERY_INTERVALS * limit:
            self._end_stalls({recipient})
        if wait := self._heard(recipient):
            wait.may_be_stalled = is_stalled or stalled_seconds is None
            if is_stalled:
                wait.interval = limit
            if wait.may_be_stalled and now >= wait.allowed_at + wait.interval and not self._room_waiters:
                wait.allowed_at = now
                if not (is_stalled or wait.allowance):
                    wait.interval *= 2
                wait.allowance = max(wait.allowance, 1)
                wait.stops_producers &= not is_stalled
                if is_stalled:
                    self._name_option(recipient)
                self._update()

    def found_cycle(self, wait: Wait, probe_round: int, sender: str, queued: int) -> None:
        """Give an allowance for a wait whose probe has returned through `sender`. The thread has `queued` messages."""
        if wait.allowance or probe_round <= wait.round:
            return
        if wait.step:
            self.cycle_senders.add(sender)
        largest = max(self._limits.high, queued) // STEP_FACTOR
        wait.allowance = wait.step = max(1, min(wait.step * STEP_FACTOR, largest))
        wait.round = self.round
        self.awaiting_fill = 0.0
        self._update()
        if self.held:
            self.probe_promptly()

    def sent(self, cause: str | SendWindow, nbytes: int) -> None:
        """Charge a message other than a reply to the wait for its recipient or window, if there is one."""
        if (wait := self.waits.get(cause)) is None:
            return
        wait.stops_producers = True
        # A task that a handler has started counts as that handler, which could otherwise start any number of them.
        if wait.allowance and CURRENT_TURN.get():
            cost = 1 + nbytes * self._limits.high // self._limits.high_bytes
            wait.allowance = max(0, wait.allowance - cost)
            self.held |= not wait.allowance
            if wait.step and not wait.allowance:
                self.probe_promptly()

    def _update(self) -> None:
        if self.held and all(wait.allowance for wait in self.waits.values()):
            self.held = False
            self.released_at = self._clock.monotonic()
            self.wake()
            _release(self._handlers)
        self.paused = bool(self.waits)
        if not self._stops_producers():
            # During a stall every producer goes on, because any of them may hold what the recipient needs.
            _release(self._producers, unconditionally=self.paused)

    async def drain(self, thread: Destination) -> None:
        """Wait until the gate's thread may send again or has ended."""
        if not self._stops_caller():
            # Yield, so that a tight send loop does not starve other tasks.
            await asyncio.sleep(0)
        while self._stops_caller():
            waiter: asyncio.Future[bool] = asyncio.get_running_loop().create_future()
            waiters = self._handlers if current_turn() else self._producers
            waiters.append(waiter)
            note_wait(thread, waiter)
            try:
                if await waiter:
                    return
            except asyncio.CancelledError:
                # A pause can last for hours, during which callers with a timeout come and go.
                if waiter in waiters:
                    waiters.remove(waiter)
                raise

    async def drain_until_room(self, thread: Destination) -> None:
        """Like `drain`, without the allowances for a recipient that has stalled or does not answer."""
        for wait in self.waits.values():
            wait.stops_producers = True
            if not wait.step:
                wait.allowance = 0
                self.held = True
        self._room_waiters += 1
        try:
            await self.drain(thread)
        finally:
            self._room_waiters -= 1

    def _name_option(self, recipient: str) -> None:
        if (self._producers or self._handlers) and not self._has_named_option:
            self._has_named_option = True
            remedy = "to let a timeout around it fire, call drain(until_room=True)"
            log.warning("drain returns although a stalled recipient is full", recipient=recipient, remedy=remedy)

    def _stops_caller(self) -> bool:
        return self.paused and not self._closed and (self.held if current_turn() else self._stops_producers())

    def _stops_producers(self) -> bool:
        return any(wait.stops_producers for wait in self.waits.values())

    def wake(self) -> None:
        """Wake the handler loop."""
        sleeping = self._sleeping
        if sleeping is not None and not sleeping.done():
            sleeping.set_result(None)

    async def sleep(self) -> None:
        """Wait for `wake`."""
        self._sleeping = asyncio.get_running_loop().create_future()
        try:
            await self._sleeping
        finally:
            self._sleeping = None

    def probe_promptly(self) -> None:
        """Send the next probes early, because a cycle may be waiting for this thread."""
        self._arm(0)

    def _arm(self, delay: float) -> None:
        """Have the timer fire within a delay."""
        loop, settings = asyncio.get_running_loop(), self._settings
        delay = min(delay, settings.max_probe_interval, settings.block_limit / PROBES_PER_BLOCK_LIMIT)
        due = loop.time() + max(delay, PROMPT_PROBE_SECONDS)
        if self._closed or (self._timer and self._timer.when() <= due):
            return
        if self._timer:
            self._timer.cancel()
        self._timer = loop.call_at(due, self._on_timer)

    def _on_timer(self) -> None:
        """Repeat ntf-xon and the probes, and stop waiting for recipients that do not answer."""
        self._timer = None
        for blocker in self.blockers:
            if self.waits[blocker].overdue_at <= self._clock.monotonic() and not self._room_waiters:
                self._name_option(blocker)
                self._on_overdue(blocker)
                self.resume(blocker)
            else:
                self._request_xon(blocker)
        if self._stalled:
            self._on_stalled(self._stalled)  # A router that has restarted has lost the alarm.
        if self.paused:
            self.round += 1
            self._delay = min(self._delay * 2, self._settings.max_probe_interval)
            self._arm(self._delay)
            self._send_probes()

    def _end_stalls(self, causes: Container[object]) -> None:
        if self._stalled:
            self._stalled = {recipient: at for recipient, at in self._stalled.items() if recipient not in causes}
            self._on_stalled(self._stalled)

    def close(self) -> None:
        """Cancel the timer and release all `drain` callers."""
        self._closed = True
        self._alarm_at = math.inf
        if self._timer:
            self._timer.cancel()
        self._end_stalls(self._stalled)
        _release(self._handlers)
        _release(self._producers)


def _release(waiters: list[asyncio.Future[bool]], *, unconditionally: bool = False) -> None:
    for waiter in waiters:
        if not waiter.done():
            waiter.set_result(unconditionally)
    waiters.clear()
