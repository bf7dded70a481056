"""Request/reply queries: sending them to peers, and passing those of peers to local handlers."""

from collections.abc import Callable, Iterable, Mapping
from itertools import count
from math import inf
from typing import NamedTuple

from forebay.common.library_log import LibraryLogger
from forebay.protocols.conduit.declarations.deferred_actions import DeferredActions
from forebay.protocols.conduit.declarations.peer_declarations import PeerDeclarations
from forebay.protocols.conduit.errors import NotAgreedError, TooManyQueriesError
from forebay.protocols.conduit.session.peer import Peer
from forebay.protocols.conduit.uri.index import UriIndex
from forebay.protocols.conduit.wire.messages import Query, Reply

HANDLER_FAILED = "a handler failed"
"""The error text that the requester of a query gets if a local query handler has failed.

It is short, so that it fits into any datagram.
"""

log = LibraryLogger(__name__)


class IncomingQuery(NamedTuple):
    """A request that a peer has sent to this node's query handlers, with its URI and payload."""

    peer: Peer
    query: int
    """The ID of the query, chosen by the peer that sent it."""
    uri: str
    payload: bytes


class QueryReply(NamedTuple):
    """A reply to a query that this node has sent, or a final marker which says that no more replies follow."""

    query: int
    peer_id: bytes
    """The ID of the peer that replied. It is empty in the final `QueryReply`, which only ends the query."""
    uri: str
    payload: bytes
    final: bool = False
    """Whether this object is not a real reply, but only signals that the query has no more replies."""
    unanswered: tuple[bytes, ...] = ()
    """The IDs of the peers that did not finish answering the query.

    For example, they timed out or disconnected, or their query handler failed. It is set only when `final` is True.
    """


Answers = tuple[tuple[str, bytes], ...]
"""The replies to a query, as pairs of URI and payload."""


class _OpenQuery:
    """A query that is waiting for replies."""

    __slots__ = ("awaited", "deadline", "on_reply", "silent")

    def __init__(self, on_reply: Callable[[QueryReply], None], deadline: float) -> None:
        self.on_reply = on_reply
        self.deadline = deadline
        self.awaited: dict[int, bytes] = {}
        self.silent: list[bytes] = []


class _OpenAnswer:
    """A peer's query that is waiting for local handlers."""

    __slots__ = ("handlers", "problem")

    def __init__(self, handlers: int, problem: str) -> None:
        self.handlers = handlers
        self.problem = problem


class Queryable:
    """A local query handler for a URI or pattern."""

    __slots__ = ("answer", "number", "uri")

    def __init__(
        self, number: int, uri: str, answer: Callable[[IncomingQuery], Iterable[tuple[str, bytes]] | None]
    ) -> None:
        self.number = number
        self.uri = uri
        self.answer = answer
        """The function that handles a query.

        It returns the replies as pairs of URI and payload, or returns None if it will send them later.
        """


class QueryManager:
    """Tracks outgoing and incoming queries. Handlers run on the housekeeping thread."""

    def __init__(self, max_open: int, actions: DeferredActions, remotes: Mapping[int, PeerDeclarations]) -> None:
        self._max_open = max_open
        self._actions = actions
        self._remotes = remotes
        self._open: dict[int, _OpenQuery] = {}
        self._numbers = count(1)
        self._queryables: UriIndex[Queryable] = UriIndex()
        self._unfinished: dict[Peer, dict[int, _OpenAnswer]] = {}
        """The peers' queries that local handlers have not finished, by peer and query ID."""

    def add(self, queryable: Queryable) -> None:
        """Register a query handler."""
        self._queryables.add(queryable.uri, queryable)

    def remove(self, queryable: Queryable) -> None:
        """Unregister a query handler."""
        self._queryables.remove(queryable.uri, queryable)

    def ask(self, uri: str, payload: bytes, on_reply: Callable[[QueryReply], None], deadline: float) -> int:
        """Send a query to the connected peers that can answer it, and return its ID.

        Raises `NotAgreedError`, `TooManyQueriesError`, `SampleTooLargeError`.
        """
        if len(self._open) >= self._max_open:
            raise TooManyQueriesError(self._max_open)
        number = next(self._numbers)
        query = Query(0, False, 0, number, uri, payload)
        peers = [remote.peer for remote in self._remotes.values() if not remote.peer.suspended]
        peers = [peer for peer in peers if peer.device is None or peer.device.publish.overlaps(uri)]
        for peer in peers:
            self._actions.check(peer, query)
        entry = _OpenQuery(on_reply, deadline)
        for peer in peers:
            if self._actions.send(peer, query):
                entry.awaited[peer.index] = peer.peer_id
        if peers and not entry.awaited:
            raise NotAgreedError("Query", "queries")
        self._open[number] = entry
        self._conclude(number, entry)
        return number

    def on_reply_received(self, peer: Peer, reply: Reply) -> None:
        """Handle a peer's reply."""
        entry = self._open.get(reply.query)
        if entry is None or peer.index not in entry.awaited:
            return
        if reply.final:
            del entry.awaited[peer.index]
            if reply.payload:
                # The payload is an error message: the replies are missing or incomplete.
                entry.silent.append(peer.peer_id)
            self._conclude(reply.query, entry)
        else:
            answered = QueryReply(reply.query, peer.peer_id, reply.uri, reply.payload)
            self._actions.defer(lambda _: entry.on_reply(answered))

    def on_query_received(self, peer: Peer, query: Query) -> None:
        """Handle a peer's query."""
        self._actions.defer(lambda _: self._answer(IncomingQuery(peer, query.query, query.uri, query.payload)))

    def answer(self, asked: IncomingQuery, answers: Iterable[tuple[str, bytes]]) -> None:
        """Send a local query handler's replies to the peer that asked, and mark the handler as finished.

        This is for a handler that chose to reply later. Raises `SampleTooLargeError`.
        """
        self._send_replies(asked, tuple(answers))
        self._finish_handler(asked)

    def fail(self, asked: IncomingQuery) -> None:
        """Record that a local handler cannot answer a peer's query, although it had promised a later reply."""
        self._finish_handler(asked, HANDLER_FAILED)

    def remove_peer(self, peer: Peer) -> None:
        """Forget a departed peer. Discard its unanswered queries, and stop waiting for it to answer this node's."""
        self._unfinished.pop(peer, None)
        self.stop_awaiting(peer)

    def stop_awaiting(self, peer: Peer) -> None:
        """Stop waiting for a peer in all open queries, and report it as not having answered."""
        for number, entry in list(self._open.items()):
            if entry.awaited.pop(peer.index, None) is not None:
                entry.silent.append(peer.peer_id)
                self._conclude(number, entry)

    def housekeep(self, now: float) -> None:
        """End the queries whose deadline has passed."""
        for number, entry in list(self._open.items()):
            if entry.deadline <= now:
                entry.silent += entry.awaited.values()
                entry.awaited.clear()
                self._conclude(number, entry)

    def due(self) -> float:
        """Return the earliest deadline among this node's open queries, or infinity if there are none."""
        return min((entry.deadline for entry in self._open.values()), default=inf)

    def _conclude(self, number: int, entry: _OpenQuery) -> None:
        if not entry.awaited:
            del self._open[number]
            end = QueryReply(number, b"", "", b"", final=True, unanswered=tuple(entry.silent))
            self._actions.defer(lambda _: entry.on_reply(end))

    def _answer(self, asked: IncomingQuery) -> None:
        if len(self._unfinished.get(asked.peer, ())) >= self._max_open:
            self._end(asked, f"{self._max_open} of your queries are still open: retry later")
            return
        later, problem = 0, ""
        for queryable in self._queryables.matching(asked.uri):
            try:
                answers = queryable.answer(asked)
                if answers is None:
                    later += 1
                else:
                    self._send_replies(asked, tuple(answers))
            except Exception:
                log.exception("a query could not be answered", uri=asked.uri)
                problem = HANDLER_FAILED
        if later:
            self._unfinished.setdefault(asked.peer, {})[asked.query] = _OpenAnswer(later, problem)
        else:
            self._end(asked, problem)

    def _finish_handler(self, asked: IncomingQuery, problem: str = "") -> None:
        entry = self._unfinished.get(asked.peer, {}).get(asked.query)
        if entry is None:
            return
        entry.handlers -= 1
        entry.problem = entry.problem or problem
        if not entry.handlers:
            del self._unfinished[asked.peer][asked.query]
            self._end(asked, entry.problem)

    def _send_replies(self, asked: IncomingQuery, answers: Answers) -> None:
        replies = [Reply(0, False, False, 0, asked.query, uri, payload) for uri, payload in answers]
        for reply in replies:
            self._actions.check(asked.peer, reply)
        if replies:
            self._actions.send(asked.peer, *replies)

    def _end(self, asked: IncomingQuery, problem: str = "") -> None:
        self._actions.send(asked.peer, Reply(0, False, True, 0, asked.query, "", problem.encode()))
