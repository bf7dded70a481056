"""Searches all queues that a client may read, including their failed jobs and the delayed messages."""

import asyncio
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from forebay.client.store.selector import Selector
from forebay.common.errors import NotFoundError, PermissionDeniedError, ServiceError
from forebay.common.qualified_names import SEPARATOR, split
from forebay.pb.store.v1 import store_pb2 as pb

DELAYED = "amq.delayed"


class Match(NamedTuple):
    """A message that `Store.search` has found."""

    queue: str
    """Name of the queue that has it; `amq.delayed` if its delay has not ended."""
    failed: bool
    """Whether it is one of that queue's failed jobs."""
    delivery: pb.Delivery
    """The message, as `Store.browse` yields it."""


@dataclass
class SearchResult:
    """The result of `Store.search`."""

    matches: list[Match] = field(default_factory=list)
    """The messages that were found."""
    unsearched: list[str] = field(default_factory=list)
    """The places that were not searched to their end, each with the reason."""


def _places(queues: Sequence[pb.QueueStatus], *, only_failed: bool) -> list[tuple[str, bool]]:
    """Return each place with messages as its queue, and whether it is the failed jobs. The smallest comes first."""
    sized = [(queue.failed, queue.name, True) for queue in queues if queue.failed]
    if not only_failed:
        sized += [(queue.messages, queue.name, False) for queue in queues if _may_have_messages(queue)]
        if all(split(queue.name)[1] != DELAYED for queue in queues):  # It is not listed for a StoreUser.
            hosts = {"".join(queue.name.partition(SEPARATOR)[:2]) * (SEPARATOR in queue.name) for queue in queues}
            sized += [(max(sized)[0] if sized else 0, host + DELAYED, False) for host in hosts]
    return [(name, failed) for _, name, failed in sorted(sized)]


def _may_have_messages(queue: pb.QueueStatus) -> bool:
    return bool(queue.messages) or queue.state != pb.QUEUE_STATE_RUNNING


async def search(
    queues: Sequence[pb.QueueStatus],
    find: Callable[[str, Selector], AsyncGenerator[pb.FindResponse]],
    select: Selector,
    limit: int,
    seconds: float,
) -> SearchResult:
    """Search `queues` with `find`, for at most `limit` matches and `seconds`."""
    result, deadline = SearchResult(), asyncio.get_running_loop().time() + seconds

    async def search_place(queue: str, failed: bool) -> str:
        try:
            async with asyncio.timeout_at(deadline), aclosing(find(queue, replace(select, failed=failed))) as responses:
                async for response in responses:
                    result.matches += (Match(queue, failed, delivery) for delivery in response.deliveries)
                    if len(result.matches) > limit:
                        return f"{limit} matches were found"
        except TimeoutError:
            return f"the search has taken {seconds:g} s"
        except NotFoundError, PermissionDeniedError:
            pass
        except ServiceError as error:
            result.unsearched.append(f"{_label(queue, failed)}: {error}")
        return ""

    ending = ""
    for place in _places(queues, only_failed=select.failed):
        if ending := ending or await search_place(*place):
            result.unsearched.append(f"{_label(*place)}: {ending}")
    del result.matches[limit:]
    return result


def _label(queue: str, failed: bool) -> str:
    return f"the failed jobs of {queue}" if failed else queue
