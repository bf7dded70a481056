"""Polls one service."""

import asyncio
import re
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress

import structlog

from forebay.client.config import ConfigClient
from forebay.client.service_state import READY, UNKNOWN, UNREACHABLE, state_of
from forebay.common.errors import ForebayError
from forebay.console.audience import Audience
from forebay.console.kind import Kind
from forebay.console.metrics import History
from forebay.console.model import Item
from forebay.console.session import DENIED, Session
from forebay.console.source import ConsoleError, Endpoint, Problem, Ref, Source
from forebay.pb.config.v1 import config_pb2
from forebay.runtime.config.servicer import reported_spill_usage
from forebay.runtime.monitoring.status_page import Health
from forebay.runtime.service import SpillBacklog

POLL_SECONDS = 2.0
POLL_TIMEOUT = 8.0
OUTAGES = frozenset(
    {"SpillUnavailable", "NoPrimary", "DiskFull", "FeedLogFull", "DiskAlarm", "MemoryAlarm", "NotListening"}
    | {"LinkDown", "PeerMisconfigured", "QueueCrashed", "SubscriptionBlocked", "ReplicasAlarm"}
    | {"ForwarderDisabled", "ForwarderUnavailable", "NotReached", "LoginRefused", "PeerUnreachable"}
    | {"SourceFailing", "DestinationFailing", "MessageUndeliverable"}
)
"""The reasons in a service's status that mean that messages have stopped flowing.

The console shows these as failures, and all other reasons as warnings.
"""
REMEDIES = {
    "CatalogUnsaved": "Free space on the volume.",
    "CatchingUp": "Wait until it is in sync.",
    "CertificatesUnreadable": "Replace the files, or the Secret that they come from, before they expire.",
    "DeadLettersBlocked": "Create, reattach or drain the queue that is bound to the dead-letter routing key.",
    "DeadLettersSetAside": "Replay them, repair their target and run `forebay store resend`, or purge them.",
    "DestinationFailing": "Check the destination. The shovel retries by itself.",
    "DetachedDataExpired": "Restore a backup if you need these messages.",
    "LinkDown": "Check that the other router is running, and spec.addresses of the RouterLink.",
    "MessagesDeadLettered": "Fix the cause, then replay them from the queue at spec.deadLetter.address.",
    "MirrorsMissing": "Check the pods of these mirrors. Do not delete the primary's pod until they are in sync.",
    "NotFollowing": "If this persists, check its log, and that it reaches the API server and the other pods.",
    "NotListening": "Free the port, or correct spec.listeners or its Secret.",
    "NotPersistent": "Set spec.spillRef, or fix the Spill.",
    "PeerMisconfigured": "Correct the Peerfeed or its Secret.",
    "PeerUnlinked": "Check that the other router is running, and spec.peers.",
    "QueueCrashed": "See the Store's log, and check its disk.",
    "SamplesLost": "Check the peer's network link, and the limits of the subscription or Spill.",
    "SnapshotFailed": "Free space on the volume.",
    "SourceFailing": "Check the source. The shovel retries by itself.",
    "SpillUnavailable": "Check that Redis is running, is reachable and has free memory.",
}
"""Advice to show for a problem, by its reason. It covers the problems whose own message has no remedy."""
TABLES = {
    "forebay conduit subscriptions list": "Subscriptions",
    "forebay outfeed refusals": "Refusals",
    "forebay router alarms": "Alarms",
    "forebay store bindings": "Bindings",
    "forebay store queue": "Blocked ordering keys",
}
"""The commands that problems recommend, each with the console's table that shows the same."""

log = structlog.stdlib.get_logger(__name__)


class Watcher:
    """Polls one service, and keeps the latest state and metric history of the service and its parts.

    Each service has its own watcher, so that a slow service does not delay the others.
    """

    def __init__(self, service: Ref, source: Source, kinds: Mapping[str, Kind], audience: Audience) -> None:
        self._service = service
        self._source = source
        self._kinds = kinds
        self._audience = audience
        self._rested = 0.0
        """Seconds by which the next poll was put off because nobody was looking."""
        self._session: Session | None = None
        self._polling = asyncio.Lock()
        self.items: Sequence[Item] = [Item(service, Health.UNKNOWN, "connecting")]
        self.problems: Sequence[Problem] = ()
        """The warnings and errors that the service reports.

        They include errors about resources that it has not applied.
        """
        self.attempted = asyncio.Event()
        """An event that is set once a poll has succeeded or failed, and cleared while the next one is put off."""

    async def run(self) -> None:
        """Poll until cancelled. Reconnect after a failure, since the pod or the certificate may have changed."""
        while True:
            try:
                async with self._source.connect(self._service) as endpoint:
                    await self._poll_periodically(endpoint)
            except TimeoutError:
                self._fail(f"no response within {POLL_TIMEOUT:g} s")
            except ConsoleError as error:
                self.problems = ()
                self._fail(error.message, error.remedy)
            except ForebayError as error:
                self._fail(str(error))
            except Exception as error:
                log.exception("the console cannot poll a service", kind=self._service.kind, name=self._service.name)
                self._fail(f"unexpected {type(error).__name__}", "Report this bug with the traceback in the log.")
            await asyncio.sleep(self._source.interval)

    async def refresh(self) -> None:
        """Poll the service immediately, so that the page shows the effect of a user's action.

        Errors are ignored here, because the periodic poll handles them.
        """
        if self._session:
            with suppress(TimeoutError, ForebayError):
                await self._poll(self._session)

    @asynccontextmanager
    async def session(self, *, shared: bool) -> AsyncIterator[Session]:
        """Yield a `Session`, which holds the gRPC clients for calling the service.

        With `shared`, it is the session that is used for polling. Otherwise it is a new one that is closed after the
        block, so that its calls cannot be retried later.
        """
        if self._session is None:
            raise ConsoleError(
                f"{self._service.kind} {self._service.name} is unreachable", self._source.diagnose(self._service)
            )
        if shared:
            yield self._session
        else:
            async with Session(self._service, self._session.endpoint) as session:
                yield session

    async def _poll_periodically(self, endpoint: Endpoint) -> None:
        async with Session(self._service, endpoint) as session:
            try:
                while True:
                    await self._poll(session)
                    self._session = session
                    self._rested = await self._audience.rest(POLL_SECONDS, len(self.items), self.attempted)
            finally:
                self._session = None

    async def _poll(self, session: Session) -> None:
        observe = self._kinds[self._service.kind].observe
        assert observe is not None  # noqa: S101 - only services are watched
        reported: list[Problem] = []
        status = None
        async with self._polling, asyncio.timeout(POLL_TIMEOUT):
            try:
                if status := await session.attempt(session.client(ConfigClient).status()):
                    reported = status_problems(self._service, status)
                items = await observe(session)
            except ForebayError as error:
                if not status or state_of(status) == READY:
                    raise
                items = self._unobserved()
                items[0].report(Health.FAILED, "Unavailable", str(error), self._source.diagnose(self._service))
            finally:
                # If the other calls fail, the status may say why.
                self.problems, failures = reported, session.take_problems()
        own, *children = items
        own.problems += failures
        if status:
            adopt_state(own, status)
            own.spill_backlogs = [SpillBacklog(b.name, b.memory_bytes) for b in status.spill_backlogs]
            own.spill_usage = reported_spill_usage(status)
        if own.data is None and (not status or own.state == READY):
            denied = any(failure.reason == DENIED for failure in failures)
            own.health, own.state = Health.UNKNOWN, "access denied" if denied else UNKNOWN
            own.has_reported_state = False
        for child in children:
            child.owner = self._service
        self._record(items)

    def _record(self, items: Sequence[Item]) -> None:
        now, histories = time.time(), {item.ref: item.history for item in self.items}
        for item in items:
            item.history = histories.get(item.ref) or History(self._kinds[item.ref.kind].metrics)
            item.readings = item.history.record(now, item.values, self._rested)
        self.items, self._rested = items, 0.0
        self.attempted.set()

    def _unobserved(self) -> list[Item]:
        """Return what the console shows for the service and its parts while it cannot be polled.

        Each keeps its metric history, but has the state "unknown" and no current values.
        """
        return [
            Item(item.ref, Health.UNKNOWN, UNKNOWN, owner=item.owner, label=item.label, history=item.history)
            for item in self.items
        ]

    def _fail(self, message: str, remedy: str = "") -> None:
        self.items, self._rested = self._unobserved(), 0.0
        own = self.items[0]
        own.health, own.state = Health.FAILED, UNREACHABLE
        own.report(Health.FAILED, "Unreachable", message, remedy or self._source.diagnose(self._service))
        self.attempted.set()


def adopt_state(service: Item, status: config_pb2.GetStatusResponse) -> None:
    """Set a service's displayed state and health color from its status response.

    The state is the same word that `forebay status` prints.
    """
    service.state = state_of(status)
    service.has_reported_state = True
    if service.state != READY:
        is_outage = not status.ready or any(found.reason in OUTAGES for found in status.degradations)
        service.health = Health.FAILED if is_outage else Health.WARNING
    elif service.health is not Health.IDLE:
        service.health = Health.OK


def _as_table(command: re.Match[str]) -> str:
    return f"the table {TABLES[command[1]]}" if command[1] in TABLES else command[0]


def status_problems(service: Ref, status: config_pb2.GetStatusResponse) -> list[Problem]:
    """Convert a service's status response to the problems that the console shows.

    They cover its current faults, its warnings, and the resources that it refused to apply.
    """
    found = [
        Problem(
            service.sibling(entry.kind, entry.name) if entry.kind not in ("", service.kind) else service,
            Health.FAILED if entry.reason in OUTAGES else Health.WARNING,
            entry.reason,
            re.sub(r"`([^`]+)`", _as_table, entry.message),
            REMEDIES.get(entry.reason, ""),
        )
        for entry in (*status.degradations, *status.warnings)
    ]
    found += [
        Problem(
            Ref(resource.kind, resource.namespace, resource.name),
            Health.WARNING,
            "NotApplied",
            "; ".join(f"{violation.field}: {violation.description}" for violation in resource.violations),
            "Correct the manifest and apply it again. The last valid version, if any, stays in effect.",
        )
        for resource in status.resources
        if not resource.applied
    ]
    return found
