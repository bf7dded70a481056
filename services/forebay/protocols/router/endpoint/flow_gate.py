"""Flow control of one thread: pauses it while a recipient is full or a send window is exhausted."""

import asyncio
from collections.abc import Callable
from typing import NamedTuple, Protocol

from forebay.protocols.router.endpoint.turn import Destination, current_turn, note_wait
from forebay.protocols.router.flow_control import FlowSettings, Throttle, Waiters
from forebay.runtime import Clock

ROUTER = ""
"""Stands for the router among the senders that wait for a thread's xon."""
PROBES_PER_BLOCK_LIMIT = 4
"""Minimum number of chances that a working recipient gets to answer."""
CYCLIC_WAIT = 0
"""The ID of every wait that is known to be part of a cycle."""


class SendWindow(Protocol):
    """The messages to one recipient that the sender still holds: an outbox, or the backlog of a balancer."""

    recipient: str
    nbytes: int
    full: bool
    awaits_handler: bool
    """Whether the window reopens only when messages are handled."""

    def threads(self) -> list[str]:
        """Return the addresses of the threads whose receipts reopen the window."""


class Wait(NamedTuple):
    """One cause of a pause: an xoff, or a full send window."""

    id: int
    threads: list[str]
    awaits_handler: bool


class FlowGate:
    """Tracks what a thread is waiting for, and wakes its handler loop and `drain` callers.

    A wait that is part of a cycle does not stop the handler. It stops the sources of new work instead: producers, which
    call `drain` from outside a handler, and senders that are not part of the cycle.

    Probes cannot see a cycle that passes through a lock or an HTTP call. When an xoff has lasted for the block limit,
    the handler runs until it sends to that recipient. This happens once for each wait, which bounds the queue.
    """

    def __init__(
        self,
        settings: FlowSettings,
        clock: Clock,
        request_xon: Callable[[str], None],
        on_overdue: Callable[[str], None],
        send_probes: Callable[[], None],
    ) -> None:
        """`request_xon` sends ntf-xon to a recipient. `on_overdue` is called when a wait reaches the block limit."""
        self.paused = False
        """Whether producers must wait."""
        self.held = False
        """Whether the thread must pause before it handles more messages."""
        self.waiters = Waiters()
        """Senders that are waiting for this thread's xon."""
        self.cycle_senders: set[str] = set()
        """The threads that wait for this one in a cycle. Empty unless a wait is cyclic."""
        self._throttle = Throttle(settings)
        self._full: set[SendWindow] = set()
        self._cyclic: set[str | SendWindow] = set()
        self._retrying: set[str] = set()
        """The recipients whose xoff has stopped holding the handler."""
        self._clock = clock
        self._request_xon = request_xon
        self._on_overdue = on_overdue
        self._send_probes = send_probes
        self._probe_interval = min(settings.max_probe_interval, settings.block_limit / PROBES_PER_BLOCK_LIMIT)
        self._producers: list[asyncio.Future[None]] = []
        self._handlers: list[asyncio.Future[None]] = []
        """Like `_producers`, for calls of `drain` from a handler."""
        self._sleeping: asyncio.Future[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._probe_timer: asyncio.TimerHandle | None = None
        self._closed = False

    @property
    def blockers(self) -> list[str]:
        """Recipients that the thread is waiting for."""
        return self._throttle.blockers

    @property
    def has_producer(self) -> bool:
        """Whether code outside a handler is waiting in `drain`."""
        return bool(self._producers)

    def waits(self) -> list[Wait]:
        """Return the causes of the pause."""
        xoffs = [Wait(self._wait_id(each), [each], awaits_handler=False) for each in self.blockers]
        return xoffs + [Wait(self._wait_id(each), each.threads(), each.awaits_handler) for each in self._full]

    def _wait_id(self, cause: str | SendWindow) -> int:
        return CYCLIC_WAIT if cause in self._cyclic else hash(cause)

    def holds_back(self, sender: str) -> bool:
        """Return whether a sender must pause in place of this thread, whose handler runs only to end a cycle."""
        return bool(self.cycle_senders) and sender != ROUTER and sender not in self.cycle_senders

    def xoff(self, blocker: str) -> None:
        """Pause, because a recipient is full."""
        if self._throttle.xoff(blocker, self._clock.monotonic()):
            self._pause()
            self._arm()
        else:
            self.end_retry(blocker)

    def end_retry(self, blocker: str) -> None:
        """Hold the handler again, because the thread has sent to a recipient that it still waits for."""
        if blocker in self._retrying:
            self._retrying.remove(blocker)
            self._update()

    def xon(self, blocker: str) -> None:
        """Stop waiting for a recipient that has capacity again or no longer exists."""
        if self._throttle.xon(blocker):
            self._end_wait(blocker)

    def working(self, blocker: str) -> None:
        """Go on waiting for a recipient that works through its queue."""
        now = self._clock.monotonic()
        self._throttle.progress(blocker, now)
        if self._throttle.take_retry(blocker, now):
            self._retrying.add(blocker)
            self._update()

    def window_full(self, window: SendWindow) -> None:
        """Pause, because a send window is full."""
        if window not in self._full:
            self._full.add(window)
            self._pause()

    def received(self, window: SendWindow) -> None:
        """Note that a recipient makes progress, and resume if that has reopened its window."""
        if not self.paused:
            return
        self._throttle.progress(window.recipient, self._clock.monotonic())
        if not window.full and window in self._full:
            self._full.discard(window)
            self._end_wait(window)

    def break_cycle(self, wait_id: int, sender: str) -> bool:
        """Let the handler run despite a wait that leads back here through `sender`. Return whether that is new."""
        causes: list[str | SendWindow] = [*self.blockers, *self._full]
        cause = next((each for each in causes if wait_id in (hash(each), self._wait_id(each))), None)
        if cause is None:
            return False
        is_new = cause not in self._cyclic
        self._cyclic.add(cause)
        self.cycle_senders.add(sender)
        self._update()
        return is_new

    def _pause(self) -> None:
        self.paused = self.held = True
        self._arm_probes()

    def _end_wait(self, cause: str | SendWindow) -> None:
        self._cyclic.discard(cause)
        self._retrying.discard(cause)
        if not self._cyclic:
            self.cycle_senders.clear()
        self._update()

    def _update(self) -> None:
        waits = len(self._throttle) + len(self._full)
        self.paused, self.held = waits > 0, waits > len(self._cyclic | self._retrying)
        if not self.held:
            self.wake()
            _release(self._handlers)
        if not self.paused:
            _release(self._producers)

    async def drain(self, thread: Destination) -> None:
        """Wait until the gate's thread may send again or has ended."""
        if not self._stops_caller():
            # Yield, so that a tight send loop does not starve other tasks.
            await asyncio.sleep(0)
        while self._stops_caller():
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            waiters = self._handlers if current_turn() else self._producers
            waiters.append(waiter)
            note_wait(thread, waiter)
            try:
                await waiter
            except asyncio.CancelledError:
                # A pause can last for hours, during which callers with a timeout come and go.
                if waiter in waiters:
                    waiters.remove(waiter)
                raise

    def _stops_caller(self) -> bool:
        return self.paused and not self._closed and (self.held or current_turn() is None)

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

    def _arm(self) -> None:
        """Schedule the timer for the next ntf-xon or block limit."""
        if self._timer is None and not self._closed and (due := self._throttle.next_due()) is not None:
            delay = max(0.0, due - self._clock.monotonic())
            self._timer = asyncio.get_running_loop().call_later(delay, self._on_timer)

    def _on_timer(self) -> None:
        """Repeat ntf-xon where it is due, and stop waiting for recipients past the block limit."""
        self._timer = None
        now = self._clock.monotonic()
        for blocker in self._throttle.overdue(now):
            self._on_overdue(blocker)
            self._end_wait(blocker)
        for blocker in self._throttle.repeats(now):
            self._request_xon(blocker)
        self._arm()

    def _arm_probes(self) -> None:
        if self._probe_timer is None and not self._closed and self._probe_interval:
            self._probe_timer = asyncio.get_running_loop().call_later(self._probe_interval, self._on_probe_timer)

    def _on_probe_timer(self) -> None:
        self._probe_timer = None
        if self.paused:
            self._arm_probes()
            self._send_probes()

    def close(self) -> None:
        """Cancel the timers and release all `drain` callers."""
        self._closed = True
        for timer in (self._timer, self._probe_timer):
            if timer is not None:
                timer.cancel()
        _release(self._handlers)
        _release(self._producers)


def _release(waiters: list[asyncio.Future[None]]) -> None:
    for waiter in waiters:
        if not waiter.done():
            waiter.set_result(None)
    waiters.clear()
