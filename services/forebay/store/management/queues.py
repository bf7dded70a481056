"""The two routes of RabbitMQ's management API that KEDA and Flower read: `/api/queues/HOST` and `.../HOST/NAME`."""

import math
import time
from collections import OrderedDict
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.runtime import errors
from forebay.store.access.principal import Principal
from forebay.store.access.user import compile_once
from forebay.store.management.server import Request, Route
from forebay.util.qualified_names import split

PAGE_SIZE, MAX_PAGE_SIZE = 100, 500
RATE_SECONDS = 5.0
"""Minimum interval between the two samples of a rate."""
MAX_SAMPLES = 20_000


class QueueReports:
    """Describes queues as RabbitMQ does. Rates are averages between requests, so unwatched queues cost nothing."""

    def __init__(
        self, queues: Callable[[Principal], Sequence[pb.QueueStatus]], now: Callable[[], float] = time.monotonic
    ) -> None:
        self._queues = queues
        self._now = now
        self._samples: OrderedDict[str, tuple[float, Sequence[int], Sequence[float]]] = OrderedDict()

    def routes(self) -> list[Route]:
        """Return the routes of queues."""
        return [Route("GET", "/api/queues/{host}", self.answer), Route("GET", "/api/queues/{host}/{name}", self.answer)]

    def answer(self, request: Request) -> object:
        """Return the JSON value of a response. Raises `ServiceError`."""
        named = ((*split(queue.name), queue) for queue in self._queues(request.principal) if not queue.internal)
        queues = {name: queue for host, name, queue in named if host == request.path["host"]}
        if wanted := request.path.get("name"):
            if wanted not in queues:
                raise errors.NotFoundError(f"the queue {wanted!r} does not exist, or the user may not see it")
            return self._describe(queues[wanted])
        if "page" not in request.query:
            return [self._describe(queue) for queue in queues.values()]
        try:
            return self._page(queues, request.query)
        except ValueError as error:
            raise errors.InvalidArgumentError(f"page, page_size or name is invalid: {error}") from None

    def _page(self, queues: Mapping[str, pb.QueueStatus], query: Mapping[str, str]) -> dict[str, Any]:
        page = int(query["page"])
        size = int(query.get("page_size", PAGE_SIZE))
        text = query.get("name", "")
        if page < 1 or not 1 <= size <= MAX_PAGE_SIZE:
            raise ValueError(f"pages start at 1, and have 1 to {MAX_PAGE_SIZE} items")
        if query.get("use_regex") == "true":
            pattern = compile_once(f"(?i){text}")
            names = [name for name in queues if pattern.search(name.encode())]
        else:
            names = [name for name in queues if text.lower() in name.lower()]
        items = [self._describe(queues[name]) for name in names[(page - 1) * size : page * size]]
        counts = {"item_count": len(items), "filtered_count": len(names), "total_count": len(queues)}
        return {"items": items, "page": page, "page_size": size, "page_count": math.ceil(len(names) / size), **counts}

    def _describe(self, queue: pb.QueueStatus) -> dict[str, Any]:
        host, name = split(queue.name)
        counts = {"publish": queue.counters.published, "deliver_get": queue.counters.delivered}
        rates = zip(counts, self._rates(queue.name, tuple(counts.values())), strict=True)
        return {
            "name": name,
            "vhost": host,
            "durable": queue.durable,
            "consumers": queue.consumers,
            "messages": queue.ready + queue.unacked,
            "messages_ready": queue.ready,
            "messages_unacknowledged": queue.unacked,
            "message_stats": counts | {f"{key}_details": {"rate": rate} for key, rate in rates},
        }

    def _rates(self, queue: str, counts: Sequence[int]) -> Sequence[float]:
        now = self._now()
        then, previous, rates = self._samples.setdefault(queue, (now, counts, (0.0, 0.0)))
        if now - then >= RATE_SECONDS:
            rates = [max(0, new - old) / (now - then) for new, old in zip(counts, previous, strict=True)]
            self._samples[queue] = now, counts, rates
        self._samples.move_to_end(queue)
        if len(self._samples) > MAX_SAMPLES:
            self._samples.popitem(last=False)
        return rates
