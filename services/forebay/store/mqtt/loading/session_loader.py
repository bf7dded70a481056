"""Loads the sessions and subscriptions of another broker."""

from collections.abc import Iterator, Sequence

from forebay.common.errors import ServiceError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.mqtt.connections.handshake import limit_expiry
from forebay.store.mqtt.context import Context
from forebay.store.mqtt.loading.ledger import Ledger, digest
from forebay.store.mqtt.loading.logins import Logins
from forebay.store.mqtt.loading.outcomes import Outcomes
from forebay.store.mqtt.sessions.session import ClientSession, TopicSubscription
from forebay.store.mqtt.sessions.sessions import Sessions
from forebay.store.mqtt.wire.errors import MqttError, Reason
from forebay.store.mqtt.wire.fields import is_valid_text
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import Options
from forebay.store.mqtt.wire.topics import Filter


class SessionLoader:
    """Imports sessions from another broker.

    Each session is added together with its subscriptions, because a client that resumes it will not subscribe again.
    """

    def __init__(self, context: Context, sessions: Sessions, logins: Logins, ledger: Ledger) -> None:
        self._context = context
        self._sessions = sessions
        self._logins = logins
        self._ledger = ledger

    def load(self, host: str, sessions: Sequence[pb.LoadedSession]) -> Outcomes:
        """Import another broker's sessions and subscriptions, skipping those that were imported before.

        They are written to disk at the next flush of the session table.
        """
        digests = [digest for session in sessions for digest in _digests(host, session)]
        outcomes = Outcomes(digests, self._ledger.known(digests))
        first = 0
        for loaded in sessions:
            items = range(first, first := first + 1 + len(loaded.subscriptions))
            try:
                self._load(host, loaded, items, outcomes)
            except (MqttError, ServiceError) as error:
                outcomes.refuse(items, error)
        self._ledger.add(outcomes.final)
        return outcomes

    def _load(self, host: str, loaded: pb.LoadedSession, items: range, outcomes: Outcomes) -> None:
        if not loaded.expiry_seconds or 0 < loaded.ends_ms <= self._context.now_ms:
            outcomes.set(items, pb.LOAD_OUTCOME_EXPIRED)
            return
        key = self._logins.key_of(host, loaded.user, loaded.client_id)
        session = self._sessions.by_key.get(key)
        if session is None and outcomes.is_open(items[0]):
            session = self._create(key, loaded)
            outcomes.set(items[:1], pb.LOAD_OUTCOME_LOADED)
        for item, subscription in zip(items[1:], loaded.subscriptions, strict=True):
            if session and session.id and outcomes.is_open(item) and subscription.filter not in session.subscriptions:
                try:
                    self._subscribe(session, subscription)
                except MqttError as error:
                    outcomes.refuse([item], error)
                else:
                    outcomes.set([item], pb.LOAD_OUTCOME_LOADED)
        outcomes.set(items, pb.LOAD_OUTCOME_SUPERSEDED)

    def _create(self, key: ClientKey, loaded: pb.LoadedSession) -> ClientSession:
        expiry = limit_expiry(self._context.settings, loaded.expiry_seconds)
        latest_ms = self._context.now_ms + expiry * 1000
        session = self._sessions.create_offline(key, expiry, min(loaded.ends_ms or latest_ms, latest_ms))
        if loaded.uncompleted:
            session.outbox.in_flight.update(dict.fromkeys(loaded.uncompleted))
            self._sessions.dispatcher.unsaved.add(session)
            self._sessions.dispatcher.save(session)
        return session

    def _subscribe(self, session: ClientSession, loaded: pb.LoadedSubscription) -> None:
        """Add a subscription that is imported from another broker to a session.

        The client's permissions apply as usual, so it receives only the topics that it may read.
        """
        parsed = Filter.parse(loaded.filter)
        if parsed.group or not is_valid_text(loaded.filter):
            problem = f"the filter {loaded.filter!r:.80} is shared or has control characters"
            raise MqttError(Reason.INVALID_FILTER, f"{problem}: let the client subscribe again")
        options = Options(loaded.qos, loaded.no_local, loaded.retain_as_published, identifier=loaded.identifier)
        subscription = TopicSubscription(parsed, options, self._sessions.dispatcher.log.next)
        self._sessions.subscriptions.add(session, loaded.filter, subscription)


def _digests(host: str, session: pb.LoadedSession) -> Iterator[int]:
    yield digest(host, session.user, session.client_id)
    for subscription in session.subscriptions:
        yield digest(host, session.user, session.client_id, subscription.filter)
