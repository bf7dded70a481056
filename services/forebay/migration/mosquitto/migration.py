"""Sends the content of mosquitto.db to a Store, and counts the outcomes."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from forebay.client.store.client import Store
from forebay.common.clock import Clock
from forebay.migration.destination import MAX_CONTENT_BYTES, TEMPORARY_ERRORS, TOO_LARGE
from forebay.migration.mosquitto import batches
from forebay.migration.mosquitto.counts import Account, StateCounts
from forebay.migration.mosquitto.database import Database, Session
from forebay.migration.outages import OutageReporter
from forebay.pb.store.v1 import store_pb2 as pb

RETRY_SECONDS = 1.0


async def read_totals(store: Store) -> pb.MqttTotals:
    """Return a Store's total counts of MQTT state, such as sessions, by sending it an empty load request.

    Raises `ServiceError` if the Store would refuse to load Mosquitto's data.
    """
    return (await store.load_mqtt_state(pb.LoadMqttStateRequest())).totals


class Migration:
    """Loads the sessions and messages of one mosquitto.db file into a Store.

    Methods raise `ServiceError` if the Store denies access, or is unavailable for too long.
    """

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
        """Check that the Store answers and accepts this client. Fail instead of retrying if it is down."""
        self._dropped_before = (await read_totals(self._store)).dropped

    async def move(self, database: Database) -> None:
        """Load Mosquitto's sessions, queued messages and retained messages into the Store.

        The QoS 2 messages whose publishers have not sent PUBREL yet are loaded last. They are the newest messages, and
        they have not been routed yet, so the subscriptions must be loaded before them.
        """
        account = self._account
        sessions = await self._move_sessions(database.sessions)
        await self._move_messages(batches.queued_entries(sessions), account.queued)
        await self._move_messages(map(batches.message_entry, database.retained), account.retained)
        await self._move_messages(batches.unreleased_entries(sessions), account.unreleased)

    async def reconcile(self) -> None:
        """Ask the Store how many sessions, subscriptions and messages it holds, and record that in the counts."""
        account = self._account
        totals = (await self._send(pb.LoadMqttStateRequest())).totals
        account.retained.in_store = totals.retained
        account.sessions.in_store = totals.sessions
        account.subscriptions.in_store = totals.subscriptions
        account.queued.in_store = totals.queued
        account.queued.discarded = max(0, totals.dropped - self._dropped_before)

    async def _move_sessions(self, sessions: Sequence[Session]) -> list[Session]:
        """Load the sessions into the Store, and return those that were neither refused nor expired.

        Only their messages are loaded afterwards.
        """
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
        """Send a request that loads MQTT sessions or messages into the Store, and return the response.

        The request is retried for a limited time while the Store is down or busy. A retry does not create duplicates.
        """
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
