"""The state of each forwarder, and the registry that carries it across configuration changes."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, ValuesView
from enum import StrEnum
from itertools import count
from typing import NamedTuple

from forebay.announcer.forwarding.circuit_breaker import RECENT_SUCCESS, CircuitBreaker, is_tracker_fault
from forebay.announcer.forwarding.failure_policy import FailureAction, FailureDecision
from forebay.announcer.forwarding.forwarder_spec import ForwarderSpec
from forebay.announcer.forwarding.isolation import Isolation, RequestTimer
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure
from forebay.announcer.forwarding.settings import ForwardingSettings

NO_SLOT = -1
"""Placeholder for an upstream tracker that has no index (slot) in the per-torrent tables of announce times.

A tracker gets its slot when it is first configured without being paused.
"""
_REFUSALS = FailureCause.FAILURE_REASON, FailureCause.RETRY_NEVER
_WEIGHT = 0.02
"""Weight of a new response time in the moving average."""


class ForwarderRegistry:
    """Holds the runtime state of each forwarder (upstream tracker), by name.

    A forwarder whose settings change counts as a different tracker, and gets a fresh state. `get` and `all` leave out
    paused forwarders. A pause keeps a forwarder's state, so it does not lift a suspension or enable a disabled
    forwarder.
    """

    def __init__(self, changed: Callable[[], None]) -> None:
        """Create an empty registry.

        `changed` is called when a forwarder is added, removed, disabled, suspended or enabled.
        """
        self._on_change = changed
        self._states: dict[str, ForwarderState] = {}
        self._paused: dict[str, ForwarderState] = {}
        self.isolation = Isolation(lambda: (state.timer for state in self.all() if not state.disabled))

    def __len__(self) -> int:
        return len(self._states)

    def get(self, name: str) -> ForwarderState | None:
        """Return a forwarder's state, or None if it is unknown or paused."""
        return self._states.get(name)

    def all(self) -> ValuesView[ForwarderState]:
        """Return a live view of the states of the unpaused forwarders."""
        return self._states.values()

    def with_paused(self) -> Iterator[ForwarderState]:
        """Yield the state of every upstream tracker, including the paused ones."""
        yield from self._states.values()
        yield from self._paused.values()

    def configure(self, specs: Iterable[ForwarderSpec], paused: Iterable[ForwarderSpec] = ()) -> list[ForwarderState]:
        """Replace the set of forwarders. Returns the states of those that were removed, changed or paused."""
        wanted = {spec.name: spec for spec in specs}
        before = {state.name: state for state in self.with_paused()}
        removed = [state for state in self._states.values() if wanted.get(state.name) != state.spec]
        for state in removed:
            del self._states[state.name]
        self._paused = {spec.name: self._state(spec, before) for spec in paused}
        for spec in wanted.values():
            if spec.name not in self._states:
                state = self._state(spec, before)
                # The slot that it had before a pause may have been reassigned.
                state.slot = self._free_slot()
                self._states[spec.name] = state
        self._changed()
        return removed

    def _state(self, spec: ForwarderSpec, before: Mapping[str, ForwarderState]) -> ForwarderState:
        """Return an upstream tracker's state from `before` if its settings are unchanged, or else a new state."""
        state = before.get(spec.name)
        if state is not None and state.spec == spec:
            return state
        return ForwarderState(spec, NO_SLOT, self._changed, self.isolation.invalidate)

    def _changed(self) -> None:
        self.isolation.invalidate()
        self._on_change()

    def _free_slot(self) -> int:
        taken = {state.slot for state in self._states.values()}
        return next(slot for slot in count() if slot not in taken)


class ForwarderCondition(StrEnum):
    """Indicates whether a forwarder receives announces."""

    ENABLED = "ENABLED"
    SUSPENDED = "SUSPENDED"
    """The upstream tracker is temporarily not used, because requests to it have failed.

    The suspension ends at a set time, or when a trial request to the tracker succeeds.
    """
    DISABLED = "DISABLED"
    """The upstream tracker receives no announces until it is enabled again or its settings change."""


class ResponseTimes:
    """Statistics of a forwarder's successful responses. Times are in seconds."""

    def __init__(self) -> None:
        self.mean: float | None = None
        """Exponential moving average of the response time; None before the first response."""
        self.samples = 0
        self.last_interval: float | None = None
        """Announce interval in the last response."""
        self.last_answer: float | None = None
        """Monotonic time of the last response."""

    def add(self, seconds: float, interval: float, now: float) -> None:
        """Record a response that took `seconds`."""
        self.mean = seconds if self.mean is None else self.mean + _WEIGHT * (seconds - self.mean)
        self.samples += 1
        self.last_interval = interval
        self.last_answer = now


class LastError(NamedTuple):
    """A forwarder's most recent failure or refusal."""

    cause: FailureCause
    reason: str
    at: float
    """Monotonic time of the failure."""


class ForwarderState:
    """The runtime state of one forwarder (upstream tracker), which is replaced when its settings change.

    `slot` is the forwarder's index in the per-torrent tables of announce times.
    """

    def __init__(
        self,
        spec: ForwarderSpec,
        slot: int,
        changed: Callable[[], None],
        pace_changed: Callable[[], None] = lambda: None,
    ) -> None:
        """Create the state of an upstream tracker.

        `changed` is called when the tracker is disabled, suspended or enabled.
        """
        self.spec = spec
        self.name = spec.name
        self.slot = slot
        self.blocked_until = -math.inf
        """The monotonic time until which this upstream tracker is suspended, or infinity if it is disabled."""
        self.cause: FailureCause | None = None
        """Machine-readable cause of the last suspension or disablement."""
        self.reason = ""
        """Human-readable form of `cause`."""
        self.failures = 0
        """Number of consecutive failed requests to this upstream tracker.

        A request counts only once it is given up, or if its failure makes the circuit breaker suspend the tracker.
        """
        self.errors = 0
        """Attempts that failed or were refused, in total."""
        self.last_error: LastError | None = None
        self.warning = ""
        """The `warning message` of the last response."""
        self.seen_as = b""
        """This announcer's packed IP address as the upstream tracker sees it. Empty until a response reveals it."""
        self.breaker = CircuitBreaker()
        self.timer = RequestTimer(pace_changed)
        self.times = ResponseTimes()
        self._changed = changed
        self._answers_when_blocked = 0

    @property
    def unresolved_error(self) -> LastError | None:
        """The last error of a tracker that has not proved that it works.

        It has had no success since it was added or last blocked, or none for two announce intervals before that error.
        """
        error, times = self.last_error, self.times
        if error is None or not (error.cause in _REFUSALS or is_tracker_fault(error.cause, math.inf)):
            return None
        if times.last_answer is None or times.samples == self._answers_when_blocked:
            return error
        return error if error.at - times.last_answer > max(RECENT_SUCCESS, 2 * (times.last_interval or 0)) else None

    @property
    def disabled(self) -> bool:
        """Whether this upstream tracker receives no announces until it is enabled again or its settings change."""
        return self.blocked_until == math.inf

    def condition(self, now: float) -> ForwarderCondition:
        """Return whether the upstream tracker is enabled, suspended or disabled at the time `now`."""
        if self.disabled:
            return ForwarderCondition.DISABLED
        is_suspended = self.blocked_until > now or self.breaker.is_open
        return ForwarderCondition.SUSPENDED if is_suspended else ForwarderCondition.ENABLED

    def record_response(self) -> None:
        """Record that the tracker works: it accepted or refused an announce."""
        self.failures = 0
        # A late response ends a suspension by the breaker, but no block that the tracker or the user asked for.
        if self.breaker.is_open and not self.disabled and self.cause is not FailureCause.TOO_MANY_REQUESTS:
            self.enable()
        self.breaker.close()

    def record_failure(
        self,
        failure: UpstreamFailure,
        decision: FailureDecision,
        info_hash: bytes,
        settings: ForwardingSettings,
        now: float,
    ) -> None:
        """Record a failed request to this upstream tracker, and suspend or disable the tracker if that is due."""
        self.errors += 1
        self.last_error = LastError(failure.cause, failure.reason, now)
        since_success = math.inf if self.times.last_answer is None else now - self.times.last_answer
        if decision.action is FailureAction.DISABLE:
            self.disable(failure.cause, failure.reason)
        elif decision.action is FailureAction.SUSPEND:
            self.suspend(now + decision.seconds, failure.cause, failure.reason)
        elif failure.cause is FailureCause.FAILURE_REASON:
            self.record_response()
        # Requests that were in flight when a suspension began do not lengthen it.
        elif self.blocked_until <= now and is_tracker_fault(failure.cause, since_success):
            seconds = self.breaker.record_failure(failure.cause, info_hash, settings.suspension)
            if seconds is not None:
                self.suspend(now + seconds, failure.cause, failure.reason)
            self.failures += seconds is not None or decision.action is FailureAction.GIVE_UP
            if 0 < settings.fail_threshold <= self.failures:
                reason = f"{self.failures} consecutive requests failed; last error: {failure.reason}"
                self.disable(FailureCause.TOO_MANY_FAILURES, reason)

    def lift_disablement(self, settings: ForwardingSettings) -> None:
        """Enable a disabled forwarder if the reason for disabling it no longer applies.

        It stays disabled if its tracker answered `retry in: never`, or if it failed too often and a `fail_threshold` is
        still set.
        """
        has_limit = self.cause is FailureCause.TOO_MANY_FAILURES and self.spec.own.apply_to(settings).fail_threshold
        if self.disabled and self.cause is not FailureCause.RETRY_NEVER and not has_limit:
            self.enable()

    def disable(self, cause: FailureCause, reason: str) -> None:
        """Block the forwarder until `enable` is called. If it is already disabled, the first reason is kept."""
        if not self.disabled:
            self.blocked_until, self.cause, self.reason = math.inf, cause, reason
            self._answers_when_blocked = self.times.samples
            self._changed()

    def suspend(self, until: float, cause: FailureCause, reason: str) -> None:
        """Block the forwarder until `until`, unless it is already blocked for longer."""
        if until > self.blocked_until:
            self.blocked_until, self.cause, self.reason = until, cause, reason
            self._answers_when_blocked = self.times.samples
            self._changed()

    def enable(self) -> None:
        """Unblock the forwarder and reset its failure count."""
        self.blocked_until, self.cause, self.reason = -math.inf, None, ""
        self.failures = 0
        self.breaker.close()
        self._changed()
