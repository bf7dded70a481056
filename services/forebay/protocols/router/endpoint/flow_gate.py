"""Flow control for one Router thread, which pauses while a recipient is full.

The thread also pauses while it has too many unacknowledged messages, that is, while a send window is full. A full
recipient sends the signal xoff, and sends xon when it has room again. Because xon can be lost, the paused sender
periodically asks for it with the signal ntf-xon ("notify with xon").

A pause could last forever, so a paused thread sometimes gets an allowance: a number of messages that it may send to the
full recipient anyway. The rules are:

- If the recipient has not finished any message for `block_limit` seconds, the sender may send one message. The
  recipient may be waiting for a lock that the paused sender holds.
- If the recipient cannot say whether it has stalled, only the sender's handler may send one message, because a thread
  further down the chain may be waiting for that handler. No alarm reports the growing queue in this case, so the
  interval between these messages doubles each time.
- If several threads wait for each other in a cycle, the handler may send one message. A handler that sends nothing to
  the full queue does not use up this allowance, and so keeps running.
- Each time that the same deadlock recurs, the allowance grows. Senders outside the cycle are paused meanwhile, because
  they would refill the queues.
- If the recipient is unreachable, and so does not answer for `block_limit` seconds, the sender resumes. A full send
  window still pauses it, because the window limits memory use.

While a call of `drain(until_room=True)` is waiting, only a deadlock gives an allowance, and the sender does not resume
because a recipient fails to answer.
"""

import asyncio
import math
from collections.abc import Callable, Collection, Container
from dataclasses import dataclass
from typing import Protocol

from forebay.common.clock import Clock
from forebay.common.library_log import LibraryLogger
from forebay.protocols.router.endpoint.turn import CURRENT_TURN, Destination, current_turn, note_wait
from forebay.protocols.router.flow_control import FlowSettings
from forebay.protocols.router.thread_queue import QueueLimits

ROUTER = ""
"""A placeholder address that represents the router in a full endpoint's list of paused senders.

It is listed while the router buffers broadcasts for the endpoint, so that the router learns when there is room again.
"""
PROBES_PER_BLOCK_LIMIT = 4
"""Minimum number of times per `block_limit` timeout that a paused sender checks if its recipient is alive."""
PROMPT_PROBE_SECONDS = 0.005
"""Minimum seconds between the probes with which a paused Router thread checks for a deadlock.

It is short, because threads that wait for each other make no progress until a probe has detected that.
"""
STEP_FACTOR = 4
"""The factor by which a paused sender's allowance grows each time that the same deadlock recurs.

The allowance is the number of messages that the sender may send to its full recipient to break the deadlock. It is
capped at a quarter of the sender's queue limit or of its current queue length, whichever is larger.
"""
RECOVERY_INTERVALS = 2
"""How long a stalled recipient must keep making progress before the alarm about it is cleared.

The value is a multiple of the `block_limit` timeout. With a shorter time, a slow handler would clear the alarm and
raise it again with every message. The alarm is cleared sooner if the recipient stops pausing the sender.
"""

log = LibraryLogger(__name__)


class SendWindow(Protocol):
    """A bounded buffer of a sender's unfinished messages to one recipient or one load-balanced group."""

    recipient: str
    nbytes: int
    full: bool
    awaits_handler: bool
    """Whether a message stays in this send window until it is handled, rather than only until it is received."""

    def threads(self) -> list[str]:
        """Return the addresses of the endpoints whose acknowledgements would free space in this window."""


@dataclass(slots=True)
class Wait:
    """One reason why a Router thread may not send: a full recipient or a full send window.

    Times are monotonic seconds.
    """

    cause: str | SendWindow
    """The recipient that has asked the thread to pause (xoff), or the send window that is full."""
    overdue_at: float
    allowed_at: float
    """The time at which the sender was last allowed to send a message despite a stalled recipient.

    Until that first happens, it is the time at which the pause began.
    """
    interval: float
    """Seconds from `allowed_at` until the thread may again send a message to a stalled recipient."""
    allowance: int = 0
    """Number of messages that the paused sender's handler may still send, although the recipient is full."""
    stops_producers: bool = True
    may_be_stalled: bool = False
    step: int = 0
    """How many messages the paused sender was last allowed to send to the full recipient to break a deadlock."""
    round: int = 0
    """The value of `FlowGate.round` when the sender was last allowed to send to break a deadlock.

    Deadlock probes from that round or earlier are outdated and are ignored.
    """


class FlowGate:
    """Pauses a Router thread while its recipients are full, and resumes it afterwards.

    Resuming wakes its handler and the callers of `drain`.
    """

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
        """Create the flow control state of a Router thread, which is not paused at first.

        `on_stalled` is called regularly with the addresses of the full recipients that make no progress. It is called
        once more, with no addresses, when the last stall ends.
        """
        self.paused = False
        """Whether this Router thread is paused, because a recipient's queue or a send window is full."""
        self.held = False
        """Whether flow control currently keeps this Router thread's handler from handling further messages."""
        self.released_at = 0.0
        """The monotonic time at which the endpoint's handler last resumed after a flow control pause."""
        self.waits: dict[str | SendWindow, Wait] = {}
        self.round = 0
        """The number of times that the thread has sent deadlock probes to the recipients that it waits for."""
        self.waiters: dict[str, None] = {}
        """The addresses of the senders that this Router thread has paused, in the order in which they were paused.

        A sender is paused because this thread's queue is full, or while a deadlock is being broken. The placeholder
        `ROUTER` stands for the router.
        """
        self.cycle_senders: set[str] = set()
        """The addresses of the senders that wait for this Router thread as part of a deadlock.

        The set is empty unless this thread must send to a full queue to break that deadlock.
        """
        self.awaiting_fill = 0.0
        """How full the fullest queue is among the endpoints whose handlers have been waiting for this endpoint.

        To break a deadlock, the endpoint with the fullest queue is allowed to continue. In that comparison, this
        endpoint counts as at least this full. The value is reset whenever this endpoint is allowed to send in order to
        break a deadlock.
        """
        self._settings = settings
        self._limits = limits
        self._clock = clock
        self._request_xon = request_xon
        self._send_probes = send_probes
        self._on_overdue = on_overdue
        self._on_stalled = on_stalled
        self._alarm_at = 0.0
        self._stalled: dict[str, float] = {}
        """The recipients listed in this sender's stalled-recipient alarm.

        Each address maps to the last time at which that recipient was found to be stalled.
        """
        self._delay = settings.repeat
        self._producers: list[asyncio.Future[bool]] = []
        """One future for each call of `drain` that is waiting outside of a message handler.

        If a future's result is True, its call returns at once. If it is False, the call first checks again whether it
        may send, because another caller may have filled the recipient in the meantime.
        """
        self._handlers: list[asyncio.Future[bool]] = []
        self._room_waiters = 0
        """Number of tasks that are currently waiting in `drain_until_room`."""
        self._has_named_option = False
        self._sleeping: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._closed = False

    @property
    def blockers(self) -> list[str]:
        """The recipients that have asked this thread to pause, and have not told it to resume yet."""
        return [cause for cause in self.waits if isinstance(cause, str)]

    def holds_back(self, sender: str) -> bool:
        """Return whether `sender` must stay paused even if this endpoint's queue has room.

        That is the case while this endpoint is working its way out of a deadlock and `sender` is not part of that
        deadlock. Such a sender would only refill the queue.
        """
        return bool(self.cycle_senders) and sender != ROUTER and sender not in self.cycle_senders

    def pause(self, cause: str | SendWindow) -> None:
        """Pause this sender, because a recipient's queue or the send buffer for a recipient is full.

        `cause` is that recipient's address or that buffer. A repeated call changes nothing.
        """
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
        """Remove one reason for pausing this sender.

        `cause` is a recipient or a send buffer that has room again or no longer exists.
        """
        if self.waits.pop(cause, None):
            self._end_stalls({cause} if self.waits else self._stalled)
            if self.cycle_senders and not any(wait.step for wait in self.waits.values()):
                self.cycle_senders.clear()
            self._update()

    def received(self, window: SendWindow) -> None:
        """Record that a recipient has acknowledged messages.

        If the send buffer `window` for it is no longer full, it stops pausing this sender.
        """
        if self.paused:
            self._heard(window.recipient)
            if not window.full:
                self.resume(window)

    def _heard(self, recipient: str) -> Wait | None:
        if wait := self.waits.get(recipient):
            wait.overdue_at = self._clock.monotonic() + self._settings.block_limit
        return wait

    def answered(self, recipient: str, stalled_seconds: float | None) -> None:
        """Handle a full recipient's answer to the question whether it is still working.

        `stalled_seconds` is the time for which it has finished no message, if known.
        """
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
        """Break a detected deadlock by letting this paused endpoint send some messages to its full recipient.

        A deadlock is detected when a probe that this endpoint sent comes back to it. `sender` is the endpoint that
        passed the probe back. `queued` is the number of messages in this endpoint's own queue.
        """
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
        """Record that a paused sender has sent a message to a full recipient or send window (`cause`).

        A handler may be allowed a few such messages, for example to break a deadlock. A message from a handler is
        deducted from that allowance, and a large message counts as several. Do not call this for replies.
        """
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
        """Wait until flow control lets this Router thread send again, or until the thread has ended."""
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
        """Wait until the thread may send again. Keep waiting even if a recipient has stalled or does not answer."""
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
        """Wake the task that runs this Router thread's handler, if it is sleeping."""
        sleeping = self._sleeping
        if sleeping is not None and not sleeping.done():
            sleeping.set_result(None)

    async def sleep(self) -> None:
        """Suspend the endpoint's handler loop until `wake` is called."""
        self._sleeping = asyncio.get_running_loop().create_future()
        try:
            await self._sleeping
        finally:
            self._sleeping = None

    def probe_promptly(self) -> None:
        """Send the next deadlock probes without the usual delay.

        This is for when this Router thread may be one of several that wait for each other.
        """
        self._arm(0)

    def _arm(self, delay: float) -> None:
        """Schedule the flow control timer, unless it is already due earlier.

        `delay` is in seconds. It is capped by the flow settings, and raised to at least `PROMPT_PROBE_SECONDS`.
        """
        loop, settings = asyncio.get_running_loop(), self._settings
        delay = min(delay, settings.max_probe_interval, settings.block_limit / PROBES_PER_BLOCK_LIMIT)
        due = loop.time() + max(delay, PROMPT_PROBE_SECONDS)
        if self._closed or (self._timer and self._timer.when() <= due):
            return
        if self._timer:
            self._timer.cancel()
        self._timer = loop.call_at(due, self._on_timer)

    def _on_timer(self) -> None:
        """Periodically ask each full recipient whether it has room again, and send deadlock probes.

        Stop waiting for a recipient that has not answered in time, unless a call of `drain_until_room` is waiting.
        """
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
