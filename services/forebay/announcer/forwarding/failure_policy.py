"""Decides what to do after a request to an upstream tracker has failed.

- If the tracker answers `retry in: never`, it is disabled. Most other failures are temporary, so they disable a tracker
  only if `fail_threshold` is set and reached.
- HTTP 429 suspends the tracker, because its rate limit applies to all torrents. The suspension lasts as long as
  Retry-After asks, within fixed bounds.
- If the tracker asks for a short delay with `retry in`, the request is retried after that delay. If the delay is long,
  the request is dropped, because the client will announce again. If a failure response has no `retry in`, its
  `interval` counts as the delay.
- HTTP 400, 403 or 404 without a `failure reason` is not retried, because the same request would fail again.
- Any other failure is retried with exponential backoff. After the last attempt, the torrent is not announced to that
  tracker for a minute.
"""

from dataclasses import dataclass, fields, replace
from enum import Enum, auto
from typing import NamedTuple

from forebay.announcer.forwarding.interval import MAX_SCHEDULED_WAIT
from forebay.announcer.forwarding.outcome import FailureCause, UpstreamFailure
from forebay.announcer.forwarding.settings import ForwardingSettings

MIN_SUSPENSION = 10.0
"""Lower bound, in seconds, for a suspension that the tracker requests."""
MAX_SUSPENSION = 3600.0
"""Upper bound, in seconds, for a suspension that the tracker requests."""
FAILURE_COOLDOWN = 60.0
"""Seconds before a torrent is announced to a forwarder again after all attempts failed."""


@dataclass(frozen=True, slots=True)
class PolicyOverrides:
    """Retry and suspension settings of one upstream tracker.

    Each overrides the `ForwardingSettings` field of the same name, unless it is None.
    """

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
    """Send no announces to the upstream tracker until it is enabled again or its settings change."""
    SUSPEND = auto()
    """Send the forwarder nothing for a while."""
    RETRY = auto()
    """Send the same request again after a delay."""
    COMPLETE = auto()
    """Do not retry, and send this tracker no regular announce of the torrent until its requested delay has passed."""
    GIVE_UP = auto()
    """Do not retry, and send this tracker no regular announce of the torrent for `FAILURE_COOLDOWN` seconds."""


class FailureDecision(NamedTuple):
    """What to do after a failed upstream request, with the seconds of the delay or suspension."""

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
