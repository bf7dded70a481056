"""Implements the Withdraw call, which cancels the delivery of articles to all peers.

It marks the articles in the feed log as no longer needed.
"""

import asyncio
from collections.abc import Sequence

from forebay.common.cancellation import shielded
from forebay.common.errors import FieldViolation, InvalidArgumentError, ResourceExhaustedError
from forebay.outfeed.article_ref import ArticleRef, message_key
from forebay.outfeed.components import OutfeedComponents
from forebay.outfeed.incoming.article import message_id_problem, printable_id
from forebay.pb.outfeed.v1 import outfeed_pb2 as pb

MAX_MESSAGE_IDS = 1000
BATCH = 20
"""Articles to withdraw before yielding to the event loop."""
RETRY_SECONDS = 5.0


def check_message_ids(message_ids: Sequence[str]) -> None:
    """Validate the message IDs of a Withdraw request.

    Raises `InvalidArgumentError` if there are too many, or if one is malformed.
    """
    if len(message_ids) > MAX_MESSAGE_IDS:
        raise _invalid(f"{len(message_ids)} are over the limit of {MAX_MESSAGE_IDS}: use several calls")
    for message_id in map(str.encode, message_ids):
        if message_id_problem(message_id):
            raise _invalid(f"{printable_id(message_id).decode()!r} is not a message ID: write it as <name@domain>")


def _invalid(problem: str) -> InvalidArgumentError:
    return InvalidArgumentError(f"message_ids: {problem}", violations=[FieldViolation("message_ids", problem)])


async def withdraw(components: OutfeedComponents, message_ids: Sequence[str]) -> list[pb.Withdrawal]:
    """Cancel the delivery of these articles to all peers, and return the result for each message ID.

    The cancellation survives a crash only once the feed log has been flushed. Call this module's function `record` to
    ensure that.
    """
    await components.masterfeed.written()
    finder = components.storage.finder
    await finder.catch_up(components.masterfeed.fan_out.head)
    # In the order of the feed log, the articles of a batch need the fewest reads.
    distinct = sorted(set(map(str.encode, message_ids)), key=finder.candidates)
    results: dict[bytes, pb.Withdrawal] = {}
    for first in range(0, len(distinct), BATCH):
        for name, tokens in finder.find(distinct[first : first + BATCH]).items():
            results[name] = _withdraw_one(components, name, tokens)
        for peer in components.peers:
            peer.feed.withdrawals.settle()
        await asyncio.sleep(0)
    return [results[name.encode()] for name in message_ids]


def _withdraw_one(components: OutfeedComponents, message_id: bytes, found: list[ArticleRef]) -> pb.Withdrawal:
    storage = components.storage
    feeds = components.masterfeed.peerfeeds
    head = components.masterfeed.fan_out.head
    tokens = [token for token in found if token.seq < head]
    peers = 0
    for number in storage.feedlog.peers.values():
        if released := storage.feedlog.release(number, tokens):
            peers += 1
            if feed := feeds.get(number):
                feed.withdrawals.add(released)
    if peers:
        state = pb.ARTICLE_STATE_WAITING
    elif storage.history.seen(message_key(message_id)):
        state = pb.ARTICLE_STATE_FINISHED
    else:
        state = pb.ARTICLE_STATE_UNKNOWN
    return pb.Withdrawal(message_id=message_id.decode(), state=state, peers=peers)


async def record(components: OutfeedComponents) -> None:
    """Flush the feed log, so that the articles cancelled by `withdraw` stay cancelled after a crash.

    Raises `ResourceExhaustedError` if the disk is full.
    """
    feedlog = components.storage.feedlog
    needed = feedlog.next_flush
    for _ in range(2):  # On a full disk, the first flush frees the reserve.
        await shielded(components.peers.flush())
        if feedlog.flushed >= needed:
            return
    problem = "the disk is full, so a crash would undo the withdrawal: free disk space, and repeat the call"
    raise ResourceExhaustedError(problem, reason="DISK_FULL", retry_after=RETRY_SECONDS)
