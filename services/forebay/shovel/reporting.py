"""Reports a shovel's progress in three forms: a gRPC status response, health problems and metrics."""

from collections.abc import Iterator, Mapping
from datetime import timedelta

from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily, Metric

from forebay.api.v1alpha1 import Shovel
from forebay.common.plurals import Count
from forebay.pb.shovel.v1 import shovel_pb2 as pb
from forebay.runtime.service import GRACE_SECONDS, Degradation
from forebay.shovel.configuration import ResolvedEndpoint
from forebay.shovel.progress import Progress

PREFIX = "forebay_shovel"
STALL_SECONDS = 60.0
"""Seconds that a shovel may wait for a confirm before it reports itself as degraded.

This applies only while its destinations report no error that would explain the wait.
"""
DEAD_LETTER_SECONDS = 900.0
"""Seconds for which a shovel reports itself as degraded after a message was dead-lettered or has expired."""


def status(shovel: Shovel, endpoints: Mapping[str, ResolvedEndpoint], progress: Progress) -> pb.GetShovelResponse:
    """Build the response to GetShovel."""
    described = {
        role: pb.Endpoint(
            kind=endpoint.spec.kind,
            name=endpoint.spec.name,
            address=endpoint.address,
            target=endpoint.spec.target,
            problem=progress.health[role].problem,
            failures=progress.health[role].failures,
        )
        for role, endpoint in endpoints.items()
    }
    return pb.GetShovelResponse(
        name=shovel.metadata.name,
        state=_state(shovel, progress),
        source=described["source"],
        destination=described["destination"],
        dead_letter=described.get("deadLetter"),
        delivered=progress.delivered,
        duplicates=progress.duplicates,
        dead_lettered=progress.dead_lettered,
        dead_letter_reason=progress.dead_letter_reason,
        dead_letters_waiting=progress.dead_letters_waiting,
        expired=progress.expired,
        hop_limited=progress.hop_limited,
        backlog=progress.backlog,
        lag=timedelta(seconds=progress.lag),
        lagging=_is_lagging(shovel, progress),
    )


def _is_lagging(shovel: Shovel, progress: Progress) -> bool:
    return progress.lag > shovel.spec.max_lag.total_seconds()


def _state(shovel: Shovel, progress: Progress) -> pb.ShovelState:
    if shovel.spec.pause:
        return pb.SHOVEL_STATE_PAUSED
    if any(health.problem for health in progress.health.values()):
        return pb.SHOVEL_STATE_RETRYING
    return pb.SHOVEL_STATE_RUNNING if progress.connected else pb.SHOVEL_STATE_STARTING


def warnings(shovel: Shovel, progress: Progress) -> Iterator[Degradation]:
    """Yield a warning if the shovel is running normally, but its lag exceeds `spec.maxLag`.

    That can happen after a burst of messages.
    """
    if _state(shovel, progress) == pb.SHOVEL_STATE_RUNNING and _is_lagging(shovel, progress):
        problem = "messages have waited in the source for over spec.maxLag: speed up the destination"
        yield Degradation("Behind", problem, "Shovel", shovel.metadata.name)


def degradations(shovel: Shovel, progress: Progress, now: float, busy_since: float | None) -> Iterator[Degradation]:
    """Yield a `Degradation` for each persistent problem of the shovel, with causes before their effects.

    `busy_since` is the time of the last progress on the messages in flight, or None if there are none.
    """
    for role, endpoint in shovel.spec.endpoints().items():
        health = progress.health[role]
        where = f"{role} {endpoint.kind} {endpoint.name or '(remote)'}, {endpoint.target}"
        waiting = (
            "messages" if role == "destination" else f"{Count(progress.dead_letters_waiting, 'undeliverable message')}"
        )
        if health.problem and health.undeliverable:
            remedy = "set spec.deadLetter" if role == "destination" else "choose another Store in spec.deadLetter"
            problem = (
                f"{where}, does not take a message, and {waiting} wait in the source: {health.problem}; or {remedy}"
            )
            yield Degradation("MessageUndeliverable", problem)
        elif health.seconds > GRACE_SECONDS and role == "source":
            yield Degradation("SourceFailing", f"{where}: {health.problem}")
        elif health.seconds > GRACE_SECONDS:
            yield Degradation("DestinationFailing", f"{where}: {health.problem}; {waiting} wait in the source")
    is_explained = progress.destination.problem or progress.dead_letter.problem
    if busy_since is not None and now - busy_since > STALL_SECONDS and not is_explained:
        problem = f"nothing was confirmed for over {STALL_SECONDS:g} s: look for a stuck recipient or subscriber"
        yield Degradation("DestinationFailing", problem)
    if progress.dead_lettered_at is not None and now - progress.dead_lettered_at < DEAD_LETTER_SECONDS:
        problem = f"messages were dead-lettered, most recently because {progress.dead_letter_reason}"
        yield Degradation("MessagesDeadLettered", problem)
    if progress.expired_at is not None and now - progress.expired_at < DEAD_LETTER_SECONDS:
        problem = "messages expired before the destination took them: fix or speed up the destination, or raise the TTL"
        yield Degradation("MessagesExpired", problem)


def metrics(shovel: Shovel, progress: Progress) -> Iterator[Metric]:
    """Yield a snapshot of all metrics."""
    for name, text, count in (
        ("delivered", "Messages that the destination has confirmed.", progress.delivered),
        ("duplicates", "Delivered messages that the destination already had.", progress.duplicates),
        ("dead_lettered", "Undeliverable messages that were dead-lettered.", progress.dead_lettered),
        ("expired", "Messages that expired while they waited in the shovel.", progress.expired),
        ("hop_limited", "Deliveries from the source that had reached spec.maxHops.", progress.hop_limited),
    ):
        yield CounterMetricFamily(f"{PREFIX}_{name}", text, value=count)
    for name, text, value in (
        ("backlog", "Unacknowledged messages in the source.", progress.backlog),
        ("dead_letters_waiting", "Those that wait for the dead-letter destination.", progress.dead_letters_waiting),
        ("lag_seconds", "Time for which the oldest unacknowledged message has waited.", progress.lag),
        ("max_lag_seconds", "The value of spec.maxLag.", shovel.spec.max_lag.total_seconds()),
    ):
        yield GaugeMetricFamily(f"{PREFIX}_{name}", text, value=value)
    failures = CounterMetricFamily(f"{PREFIX}_failures", "Failed attempts to use an endpoint.", labels=["endpoint"])
    for role in shovel.spec.endpoints():
        failures.add_metric([role], progress.health[role].failures)
    yield failures
