"""Sends the content of mosquitto.db to a Store, and counts the outcomes."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from forebay.client.store.client import Store
from forebay.migration.destination import MAX_CONTENT_BYTES, TEMPORARY_ERRORS, TOO_LARGE
from forebay.migration.mosquitto import batches
from forebay.migration.mosquitto.counts import Account, StateCounts
from forebay.migration.mosquitto.database import Database, Session
from forebay.migration.outages import OutageReporter
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime.clock import Clock

RETRY_SECONDS = 1.0


async def read_totals(store: Store) -> pb.MqttTotals:
    """Return what a Store holds. Raises `ServiceError` if it would not accept a load."""
    return (await store.load_mqtt_state(pb.LoadMqttStateRequest())).totals


class Migration:
    """One run. Methods raise `ServiceError` if the Store refuses the caller, or stays down for too long."""

    def __init__(
        self, store: Store, account: Account, clock: Clock, retry_seconds: float, warn: Callable[[str], None]
    ) -> None:
        self._store = store
        self._account = account
        self._clock = clock
        self._retry_seconds = retry_seconds
        self._outages = OutageReporter(clock, warn)
        self._dropped_before = 0

    async def start(self) -> None:
        """Check that the Store answers and accepts the caller, without waiting for it."""
        self._dropped_before = (await read_totals(self._store)).dropped

    async def move(self, database: Database) -> None:
        """Load everything. The unreleased messages are the newest, and need the subscriptions."""
        account = self._account
        sessions = await self._move_sessions(database.sessions)
        await self._move_messages(batches.queued_entries(sessions), account.queued)
        await self._move_messages(map(batches.message_entry, database.retained), account.retained)
        await self._move_messages(batches.unreleased_entries(sessions), account.unreleased)

    async def reconcile(self) -> None:
        """Ask the Store what it holds now."""
        account = self._account
        totals = (await self._send(pb.LoadMqttStateRequest())).totals
        account.retained.in_store = totals.retained
        account.sessions.in_store = totals.sessions
        account.subscriptions.in_store = totals.subscriptions
        account.queued.in_store = totals.queued
        account.queued.discarded = max(0, totals.dropped - self._dropped_before)

    async def _move_sessions(self, sessions: Sequence[Session]) -> list[Session]:
        """Return those whose messages can follow."""
        account = self._account
        accepted = []
        sources = iter(sessions)
        for batch in batches.in_batches(map(batches.session_entry, sessions)):
            outcomes = _outcomes(await self._send(pb.LoadMqttStateRequest(sessions=batch)))
            for _, session in zip(batch, sources, strict=False):
                outcome, reason = next(outcomes)
                account.sessions.add(outcome, reason)
                for _ in session.subscriptions:
                    account.subscriptions.add(*next(outcomes))
                if outcome in (pb.LOAD_OUTCOME_REFUSED, pb.LOAD_OUTCOME_EXPIRED):
                    account.queued.add(outcome, reason, len(session.queued))
                    account.unreleased.add(outcome, reason, len(session.unreleased))
                else:
                    accepted.append(session)
        return accepted

    async def _move_messages(self, entries: Iterable[pb.LoadedMessage], counts: StateCounts) -> None:
        for batch in batches.in_batches(entries):
            if len(batch[0].payload) > MAX_CONTENT_BYTES:
                reason = f"a message to {batch[0].topic!r:.260}: {TOO_LARGE}"
                counts.add(pb.LOAD_OUTCOME_REFUSED, reason, max(1, len(batch[0].recipients)))
                continue
            for outcome, reason in _outcomes(await self._send(pb.LoadMqttStateRequest(messages=batch))):
                counts.add(outcome, reason)

    async def _send(self, request: pb.LoadMqttStateRequest) -> pb.LoadMqttStateResponse:
        """Repeat a request while the Store is down or busy. That loads nothing twice."""
        deadline = self._clock.monotonic() + self._retry_seconds
        while True:
            try:
                return await self._store.load_mqtt_state(request)
            except TEMPORARY_ERRORS as error:
                if self._clock.monotonic() >= deadline:
                    raise
                self._outages.report(error)
            await self._clock.sleep(RETRY_SECONDS)


def _outcomes(response: pb.LoadMqttStateResponse) -> Iterator[tuple[pb.LoadOutcome, str]]:
    for index, outcome in enumerate(response.outcomes):
        yield outcome, response.reasons.get(index, "")
