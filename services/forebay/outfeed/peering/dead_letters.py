"""Lists, replays and purges a peer's dead letters: articles that are no longer retried automatically."""

from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from forebay.common.errors import FieldViolation, InvalidArgumentError, UnavailableError
from forebay.outfeed.article_ref import ArticleRef, read_token
from forebay.outfeed.peering.drop_reasons import PURGED
from forebay.outfeed.peering.peer import Peer
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb
from forebay.spill import DeadLetter, SpillError

PAGE = 1000
RETRY_SECONDS = 5.0


async def page(peer: Peer, size: int, token: str) -> list[DeadLetter]:
    """Return up to `size` dead letters after the page token.

    Raises `InvalidArgumentError` for an invalid token, and `UnavailableError` if Redis is unavailable.
    """
    milliseconds, dash, number = token.partition("-")
    if token and not (token.isascii() and dash and milliseconds.isdecimal() and number.isdecimal()):
        problem = "is invalid: use next_page_token from the previous page, or omit it for the first page"
        raise InvalidArgumentError(f"page_token: {problem}", violations=[FieldViolation("page_token", problem)])
    with _using_redis(peer):
        await peer.feed.withdrawals.delete_dead_letters()
        return await peer.spool.dead_letters(size, token.encode() or None)


@contextmanager
def _using_redis(peer: Peer) -> Iterator[None]:
    try:
        yield
    except SpillError as error:
        raise _unavailable(peer, error) from error


def _unavailable(peer: Peer, error: SpillError) -> UnavailableError:
    return UnavailableError(f"peer {peer.options.name}: {error}", retry_after=RETRY_SECONDS)


@dataclass(frozen=True)
class DeadLetterFilter:
    """Selects dead letters. The default matches all."""

    message_ids: frozenset[bytes] = frozenset()
    """Message IDs with angle brackets; empty matches any."""
    reason: str = ""
    """Case-insensitive substring of the reason; empty matches any."""

    def matches(self, letter: DeadLetter) -> bool:
        """Return whether this filter selects a dead letter.

        If the filter lists message IDs, it never selects a dead letter whose entry cannot be decoded.
        """
        if self.reason.casefold() not in letter.reason.casefold():
            return False
        if not self.message_ids:
            return True
        token = read_token(letter.data)
        return token is not None and token.message_id in self.message_ids


async def replay(peer: Peer, selection: DeadLetterFilter) -> int:
    """Queue the peer's dead letters that match `selection` for sending again, and return their number.

    Their attempt counts are reset. This also works while Redis is full. Raises `UnavailableError` if the peer's backlog
    in Redis is unavailable.
    """
    if peer.backlog.error and not peer.backlog.is_draining:
        raise _unavailable(peer, peer.backlog.error)
    replayed = 0
    with _using_redis(peer):
        async for letters in _matching(peer, selection):
            if readable := [(letter.id, token) for letter in letters if (token := read_token(letter.data))]:
                replayed += await _replay(peer, readable)
    peer.backlog.wake()
    return replayed


async def purge(peer: Peer, selection: DeadLetterFilter) -> int:
    """Delete matching dead letters, also from a full Redis, and return the count.

    Raises `UnavailableError` if the backlog is unavailable.
    """
    if peer.backlog.error and not peer.backlog.is_draining:
        raise _unavailable(peer, peer.backlog.error)
    purged = 0
    with _using_redis(peer):
        async for letters in _matching(peer, selection):
            purged += await peer.feed.trimmer.dead_letters.delete(letters, PURGED)
    return purged


async def _matching(peer: Peer, selection: DeadLetterFilter) -> AsyncIterator[list[DeadLetter]]:
    await peer.feed.withdrawals.delete_dead_letters()
    after = None
    while letters := await peer.spool.dead_letters(PAGE, after):
        after = letters[-1].id
        yield list(filter(selection.matches, letters))


async def _replay(peer: Peer, letters: list[tuple[bytes, ArticleRef]]) -> int:
    await peer.spool.replay([(letter_id, token._replace(tries=0, failures=0).encode()) for letter_id, token in letters])
    # A crash may leave two dead letters for one article, or one for an article that is also queued.
    sizes = {token.seq: token.size for _, token in letters if peer.backlog.lacks(token.seq)}
    peer.feed.counters.replay(len(sizes), sum(sizes.values()))
    return len(sizes)


def message(letter: DeadLetter) -> pb.DeadLetter:
    """Convert a dead letter to its protobuf message."""
    found = pb.DeadLetter(reason=letter.reason, tries=letter.tries)
    found.dead_letter_time.FromMilliseconds(letter.time)
    if token := read_token(letter.data):
        found.message_id = token.message_id.decode("ascii", "replace")
        found.size = token.size
        found.arrival_time.FromMilliseconds(token.arrival)
    return found
