"""The forwarders: their states by name, and what a change of the configuration makes of them."""

from __future__ import annotations

import math
from enum import StrEnum
from itertools import count
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Mapping, ValuesView

    from forebay.announcer.forwarding.forwarderspec import ForwarderSpec
    from forebay.announcer.forwarding.outcome import Cause

NO_SLOT = -1
"""The slot of a forwarder that was never anything but paused."""
_WEIGHT = 0.02
"""What one more response time weighs in their mean."""


class ForwarderRegistry:
    """One state for each forwarder. A changed spec begins a new one: another tracker, enabled and never told.

    A paused one is no forwarder for the time being, but what blocks it, and why, is there again when it goes on.
    """

    def __init__(self, changed: Callable[[], None]) -> None:
        """`changed` is called when there are others, or one is disabled, suspended or enabled."""
        self._changed = changed
        self._states: dict[str, ForwarderState] = {}
        self._paused: dict[str, ForwarderState] = {}

    def __len__(self) -> int:
        return len(self._states)

    def get(self, name: str) -> ForwarderState | None:
        """The state of a forwarder; none where there is no such."""
        return self._states.get(name)

    def all(self) -> ValuesView[ForwarderState]:
        """The states of all but the paused."""
        return self._states.values()

    def with_paused(self) -> Iterator[ForwarderState]:
        """The states of all."""
        yield from self._states.values()
        yield from self._paused.values()

    def configure(self, specs: Iterable[ForwarderSpec], paused: Iterable[ForwarderSpec] = ()) -> list[ForwarderState]:
        """Take these from now on; the states of those that are gone, changed or paused."""
        wanted = {spec.name: spec for spec in specs}
        before = {state.name: state for state in self.with_paused()}
        removed = [state for state in self._states.values() if wanted.get(state.name) != state.spec]
        for state in removed:
            del self._states[state.name]
        self._paused = {spec.name: self._state(spec, before) for spec in paused}
        for spec in wanted.values():
            if spec.name not in self._states:
                state = self._state(spec, before)
                # It may have had one before it was paused, which is another's by now.
                state.slot = self._free_slot()
                self._states[spec.name] = state
        self._changed()
        return removed

    def _state(self, spec: ForwarderSpec, before: Mapping[str, ForwarderState]) -> ForwarderState:
        """The state that there was under this spec, or a new one."""
        state = before.get(spec.name)
        return state if state is not None and state.spec == spec else ForwarderState(spec, NO_SLOT, self._changed)

    def _free_slot(self) -> int:
        taken = {state.slot for state in self._states.values()}
        return next(slot for slot in count() if slot not in taken)


class ForwarderCondition(StrEnum):
    """Whether a forwarder gets announces."""

    ENABLED = "ENABLED"
    SUSPENDED = "SUSPENDED"
    """Not until some time has passed."""
    DISABLED = "DISABLED"
    """Not until a call or a change of its spec."""


class ResponseTimes:
    """Figures of a forwarder's answers. Times are in seconds."""

    def __init__(self) -> None:
        self.mean: float | None = None
        """Exponential mean of the times from request to answer; none: there was no answer yet."""
        self.samples = 0
        self.last_interval: float | None = None
        """The interval of the last answer."""
        self.last_answer: float | None = None
        """When it came."""

    def add(self, seconds: float, interval: float, now: float) -> None:
        """Count an answer that took so long."""
        self.mean = seconds if self.mean is None else self.mean + _WEIGHT * (seconds - self.mean)
        self.samples += 1
        self.last_interval = interval
        self.last_answer = now


class ForwarderState:
    """What is known of one forwarder, under one spec of it. `slot` is its number in the table of torrents."""

    def __init__(self, spec: ForwarderSpec, slot: int, changed: Callable[[], None]) -> None:
        """`changed` is called when it is disabled, suspended or enabled."""
        self.spec = spec
        self.name = spec.name
        self.slot = slot
        self.blocked_until = -math.inf
        """It gets nothing before that; infinite: disabled."""
        self.cause: Cause | None = None
        """Why it was disabled or suspended last."""
        self.reason = ""
        """The same for people."""
        self.failures = 0
        """Failed requests in a row."""
        self.times = ResponseTimes()
        self._changed = changed

    @property
    def disabled(self) -> bool:
        """Whether nothing but a call or a change of its spec brings it back."""
        return self.blocked_until == math.inf

    def condition(self, now: float) -> ForwarderCondition:
        """Whether it gets announces now."""
        if self.disabled:
            return ForwarderCondition.DISABLED
        return ForwarderCondition.SUSPENDED if self.blocked_until > now else ForwarderCondition.ENABLED

    def disable(self, cause: Cause, reason: str) -> None:
        """It gets nothing more until `enable`. The first reason stays."""
        if not self.disabled:
            self.blocked_until, self.cause, self.reason = math.inf, cause, reason
            self._changed()

    def suspend(self, until: float, cause: Cause, reason: str) -> None:
        """It gets nothing until then; what blocks it for longer already stays."""
        if until > self.blocked_until:
            self.blocked_until, self.cause, self.reason = until, cause, reason
            self._changed()

    def enable(self) -> None:
        """It gets announces again, with no failure counted."""
        self.blocked_until, self.cause, self.reason = -math.inf, None, ""
        self.failures = 0
        self._changed()
