"""Deletes the messages that a search finds, wherever they wait in their queue.

A message is deleted if it is ready, waits for its ordering key, or waits for a redelivery. It stays if a consumer holds
it, or if it is being dead-lettered. No other message is fetched, so the others keep their order and delivery counts.
"""

from bisect import bisect_right
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from typing import cast

from forebay.common.errors import FailedPreconditionError, UnavailableError, invalid_field
from forebay.msgstore.queue_index.records import ranges
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.backing.positions import get_levels
from forebay.store.backing.priority_queue import RANK
from forebay.store.backing.registry import BUILT_IN
from forebay.store.backing.run import Span, spans_of
from forebay.store.backing.variable_queue import VariableQueue
from forebay.store.queueing.delivery.chosen_messages import ChosenMessages
from forebay.store.queueing.live_queue import LiveQueue
from forebay.store.queueing.selection.matching import Matcher, Visibility, check_length
from forebay.store.queueing.selection.search import PAGE_MESSAGES, Search
from forebay.store.queueing.selection.trace import Action

FRUITLESS_ROUNDS = 2
"""Number of attempts that find nothing before a deletion ends. One can miss messages that are paged out meanwhile."""
JOINED_BYTES = 4 << 20
"""Size up to which the matches of several pages are deleted together."""
_SEQ_MASK = (1 << RANK) - 1

OnDeleted = Callable[[Iterable[pb.Message]], None]


def checked_matcher(request: pb.DeleteMessagesRequest, is_visible: Visibility = None) -> Matcher:
    """Return the matcher of a request. Raises `InvalidArgumentError` if the request is invalid."""
    matcher = Matcher(request.selector, is_visible)
    if matcher.is_empty and not request.ends:
        raise invalid_field("selector", "is empty: select the messages, or call Purge to delete all")
    check_length("taken_ms", request.taken_ms)
    return matcher


async def delete(
    live: LiveQueue, search: Search, request: pb.DeleteMessagesRequest, on_deleted: OnDeleted
) -> pb.DeleteMessagesResponse:
    """Delete or count the matches of `search`. The deletion is durable after the queue's next commit."""
    spec = live.core.spec
    if spec.implementation != BUILT_IN:
        raise FailedPreconditionError(
            f"queue {spec.name} has its own storage, which deletes no single messages: use `forebay store purge`"
        )
    response, times = pb.DeleteMessagesResponse(ends=search.ends), frozenset(request.taken_ms)
    async for page in _joined(search.pages(), live):
        if live.ended or live.failed:  # Its successor may use the positions again.
            raise UnavailableError(f"queue {spec.name} stopped: try again")
        live.claim.check_unclaimed()
        for rank, found in _by_level([each for each in page if each.message.taken_ms in times] if times else page):
            seqs = list(found)
            level = _LevelDeletion(live, len(get_levels(live.core.backing)) - 1 - rank)
            if request.dry_run:
                deleted = level.count(seqs)
                response.held += len(seqs) - deleted
            else:
                gone = await level.delete(seqs, found)
                on_deleted(found[seq].message for seq in gone)
                deleted = len(gone)
                response.held += len(level.held(sorted(set(seqs) - gone)))
            response.deleted += deleted
    response.next = search.next
    return response


def _by_level(page: Sequence[pb.Delivery]) -> Iterator[tuple[int, dict[int, pb.Delivery]]]:
    """Yield the rank of each priority level in a page, with its deliveries by sequence number."""
    start = 0
    while start < len(page):
        rank = page[start].position >> RANK
        end = bisect_right(page, rank, start, key=lambda delivery: delivery.position >> RANK)
        yield rank, {each.position & _SEQ_MASK: each for each in page[start:end]}
        start = end


async def _joined(pages: AsyncIterator[list[pb.Delivery]], live: LiveQueue) -> AsyncIterator[list[pb.Delivery]]:
    """Join the pages of a queue in which many messages await a retry, because each deletion looks at all of those."""
    joined: list[pb.Delivery] = []
    size = 0
    async for page in pages:
        joined += page
        if live.dispatcher.redelivery.delayed > PAGE_MESSAGES:
            size += sum(delivery.ByteSize() for delivery in page)
            if size < JOINED_BYTES:
                continue
        yield joined
        joined, size = [], 0
    if joined:
        yield joined


class _LevelDeletion:
    """Deletes messages from one priority level. All sequence numbers are ascending."""

    def __init__(self, live: LiveQueue, level: int) -> None:
        self._core = live.core
        self._dispatcher = live.dispatcher
        self._number = level
        self._level = cast("VariableQueue", get_levels(live.core.backing)[level])

    def held(self, seqs: Sequence[int]) -> list[int]:
        """Return the messages that have been fetched from the level, for whatever purpose."""
        return sorted(set(seqs).difference(*self._level.without_held(list(ranges(seqs)))))

    def count(self, seqs: Sequence[int]) -> int:
        """Return how many of these messages can be deleted."""
        held = self.held(seqs)
        return len(seqs) - len(held) + sum(span.count for span in self._delayed(held)) + len(self._behind_key(held))

    async def delete(self, seqs: Sequence[int], found: dict[int, pb.Delivery]) -> set[int]:
        """Delete these messages if possible, and return those that were deleted."""
        gone: set[int] = set()
        fruitless = 0
        # While the disk is read, messages can change their state, so each round looks at all states again.
        while fruitless < FRUITLESS_ROUNDS and (left := [seq for seq in seqs if seq not in gone]):
            spans = await self._take(left)
            if spans:
                self._remove(spans, found)
            gone.update(*(range(first, first + count) for _, first, count in spans))
            fruitless += not spans
        return gone

    async def _take(self, seqs: Sequence[int]) -> list[Span]:
        """Take some of these messages out of the list in which they wait, and return them as unacknowledged."""
        dispatcher, held = self._dispatcher, self.held(seqs)
        if spans := self._delayed(held):
            dispatcher.redelivery.withdraw(self._chosen(held))
            for span in spans:
                dispatcher.reservations.unowned.held.pop(self._core.backing.position(span), None)
            return spans
        if dispatcher.order is not None and (waiting := self._behind_key(held)):
            return spans_of(await dispatcher.order.hold_waiting(self._number, waiting))
        ready = self._level.without_held(list(ranges(seqs)))
        return spans_of([run.at_level(self._number) for run in await self._level.hold(ready)]) if ready else []

    def _remove(self, spans: Sequence[Span], found: dict[int, pb.Delivery]) -> None:
        core, redelivery = self._core, self._dispatcher.redelivery
        if redelivery.stored and redelivery.stored.due:
            redelivery.stored.forget(spans)
        if redelivery.isolation.suspects or redelivery.isolation.excused:
            redelivery.isolation.clear(spans)
        if core.traces:
            seqs = (seq for _, first, count in spans for seq in range(first, first + count))
            contents = [found[seq].message.SerializeToString() for seq in seqs]
            core.trace_contents(Action(pb.TRACE_KIND_DELETED), spans, contents)
        core.ack(spans)
        core.counters.purged += sum(span.count for span in spans)
        core.wake()

    def _chosen(self, seqs: Sequence[int]) -> ChosenMessages:
        return ChosenMessages(self._number, list(ranges(seqs)))

    def _delayed(self, held: Sequence[int]) -> list[Span]:
        """Return the messages that wait for a redelivery, or for a worker that may reconnect."""
        if not held:
            return []
        dispatcher, chosen = self._dispatcher, self._chosen(held)
        unowned = dispatcher.reservations.unowned.held.values()
        waiting = (*dispatcher.redelivery.delayed_spans(), *self._core.back.spans(), *unowned)
        return [part for span in filter(chosen.overlaps, waiting) for part in chosen.within(span)]

    def _behind_key(self, held: Sequence[int]) -> list[int]:
        order = self._dispatcher.order
        return [] if order is None else [seq for seq in held if order.is_waiting(self._number, seq)]
