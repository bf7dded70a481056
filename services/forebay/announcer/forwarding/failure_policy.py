"""Decides whether a failed upstream request is retried, abandoned, or blocks its forwarder.

- `retry in: never` disables the forwarder. Other failures do so only at a `fail_threshold`, since most pass.
- HTTP 429 suspends it, because that limit applies to all torrents. The suspension follows Retry-After, within bounds.
- A short `retry in` is retried after that delay. After a long one the job ends, because the client will announce again.
- HTTP 400, 403 or 404 without a failure reason ends the job, because the same request would fail again.
- Any other failure is retried with exponential backoff. After the last attempt, the torrent rests for a minute.
"""

from __future__ import annotations

from dataclasses import dataclass, fields, replace
from enum import Enum, auto
from typing import TYPE_CHECKING, NamedTuple

from forebay.announcer.forwarding.interval import MAX_SCHEDULED_WAIT
from forebay.announcer.forwarding.outcome import FailureCause

if TYPE_CHECKING:
    from forebay.announcer.forwarding.outcome import UpstreamFailure
    from forebay.announcer.forwarding.settings import ForwardingSettings

MIN_SUSPENSION = 10.0
"""Lower bound, in seconds, for a suspension that the tracker requests."""
MAX_SUSPENSION = 3600.0
"""Upper bound, in seconds, for a suspension that the tracker requests."""
FAILURE_COOLDOWN = 60.0
"""Seconds before a torrent is announced to a forwarder again after all attempts failed."""


@dataclass(frozen=True, slots=True)
class PolicyOverrides:
    """One forwarder's overrides of the `ForwardingSettings` fields with the same names. None inherits."""

    suspension: float | None = None
    attempts: int | None = None
    retry_base: float | None = None
    fail_threshold: int | None = None

    def apply_to(self, settings: ForwardingSettings) -> ForwardingSettings:
        """Return the settings with these overrides applied."""
        overrides = {field.name: value for field in fields(self) if (value := getattr(self, field.name)) is not None}
        return replace(settings, **overrides) if overrides else settings


NO_OVERRIDES = PolicyOverrides()


class FailureAction(Enum):
    """The reaction to a failed request."""

    DISABLE = auto()
    """Send the forwarder nothing until it is enabled or its spec changes."""
    SUSPEND = auto()
    """Send the forwarder nothing for a while."""
    RETRY = auto()
    """Send the same request again after a delay."""
    COMPLETE = auto()
    """Finish the job, and do not announce the torrent to the forwarder for a while."""
    GIVE_UP = auto()
    """Like `COMPLETE`, but the request counts as failed."""


class FailureDecision(NamedTuple):
    """An action and its delay in seconds."""

    action: FailureAction
    seconds: float = 0


def decide(failure: UpstreamFailure, attempt: int, settings: ForwardingSettings) -> FailureDecision:
    """Choose the reaction to a failure. `attempt` counts from 1."""
    if failure.cause is FailureCause.RETRY_NEVER:
        return FailureDecision(FailureAction.DISABLE)
    if failure.cause is FailureCause.TOO_MANY_REQUESTS:
        return FailureDecision(FailureAction.SUSPEND, _suspension(failure, settings))
    if failure.wait is not None:
        return FailureDecision(
            FailureAction.RETRY if failure.wait < MAX_SCHEDULED_WAIT else FailureAction.COMPLETE, failure.wait
        )
    if attempt < settings.attempts and failure.cause is not FailureCause.REJECTED:
        return FailureDecision(FailureAction.RETRY, settings.retry_base * 2.0**attempt)
    return FailureDecision(FailureAction.GIVE_UP, FAILURE_COOLDOWN)


def _suspension(failure: UpstreamFailure, settings: ForwardingSettings) -> float:
    if failure.wait is None:
        return settings.suspension
    return min(MAX_SUSPENSION, max(MIN_SUSPENSION, failure.wait))
