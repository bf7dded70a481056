"""The calls of the store client that take a selector. The Store answers them for one part of a queue at a time."""

import asyncio
from abc import abstractmethod
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Sequence
from contextlib import aclosing, asynccontextmanager, nullcontext, suppress
from functools import partial
from typing import Any, NamedTuple

from grpc.aio import EOF, AioRpcError

from forebay.client.errors import NotStoredError
from forebay.client.failures import explain
from forebay.client.settings import PublishSettings
from forebay.client.store.primary_discovery import PrimaryRoute, cut_off
from forebay.client.store.publisher import Publisher
from forebay.client.store.replays import RouteProbes, is_dead_letter, replayed_message
from forebay.client.store.search import SearchResult, search
from forebay.client.store.selector import Selector, to_proto
from forebay.client.store.target import PublishTarget
from forebay.client.store.topology import TIMEOUT, TopologyCalls
from forebay.common.arguments import MAX_UINT64, Seconds, as_integer, as_name, as_seconds
from forebay.common.cancellation import shielded
from forebay.common.errors import ArgumentError, UnavailableError
from forebay.common.plurals import Count
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub

MAX_COUNT = 1000
"""Maximum number of matches in one response, which a replay publishes before it deletes them."""
RETRY_SECONDS = 30.0
INTERRUPT_SECONDS = 1.0
"""Seconds that the copies in flight get to be confirmed when a replay is cancelled."""
RELEASE_SECONDS = 1.0
"""Seconds that a replay waits for the Store to end its exclusive access."""


class Progress(NamedTuple):
    """What one step of a deletion or a replay has done."""

    done: int
    skipped: int
    """Number of matches that stay: held ones in a deletion, and those that are not dead letters in a replay."""


class SelectionCalls(TopologyCalls):
    """A base class of `Store`, with its calls that take a selector."""

    _route: PrimaryRoute
    _chosen_host = ""
    """The virtual host of the names that state none; empty if the client has not chosen one."""

    @abstractmethod
    def publisher(self, name: str = "", first: int | None = None, settings: PublishSettings | None = None) -> Publisher:
        """Create a publisher."""

    @abstractmethod
    async def queue(self, name: str) -> pb.GetQueueResponse:
        """Return a queue's status."""

    @abstractmethod
    async def queues(self) -> list[pb.QueueStatus]:
        """Return the status of all queues."""

    async def count_messages(self, queue: str, select: Selector) -> int:
        """Count the messages that `purge` would delete with a selector.

        Args:
            queue: Name of the queue.
            select: The messages to count.

        Returns:
            The number of ready and delayed messages that match.

        Raises:
            NotFoundError: The queue does not exist.
            FailedPreconditionError: The queue is claimed.
        """
        return sum([step.done async for step in self.purge_steps(queue, select, dry_run=True)])

    async def replay(
        self, queue: str, select: Selector | None = None, *, to_queue: str = "", limit: int | None = None
    ) -> int:
        """Return failed jobs to their queue, or dead letters to the queues that they came from.

        With `Selector(failed=True)` and no `to_queue`, the Store moves the jobs atomically, beside running workers. Any
        other replay publishes copies, and deletes each original once its copy is confirmed. If that is interrupted, it
        loses nothing, but can leave messages in both queues. The other messages keep their order and delivery counts.

        Args:
            queue: Name of the queue. A replay of dead letters needs exclusive access to it.
            select: The messages to replay. Default: all dead letters. Those that arrive during the replay stay.
            to_queue: Publish to this queue instead. Only then are messages replayed that are not dead letters.
            limit: Maximum number of messages. Default: all.

        Returns:
            The number of messages replayed.

        Raises:
            NotFoundError: The queue does not exist.
            FailedPreconditionError: The queue of dead letters has a consumer, or is claimed.
            NotStoredError: No queue has stored a message, which then stays.
        """
        steps = self.replay_steps(queue, select, PublishTarget(queue=as_name("to_queue", to_queue)), limit)
        async with aclosing(steps):
            return sum([step.done async for step in steps])

    async def search(self, select: Selector, *, limit: int = 100, timeout: Seconds = 10) -> SearchResult:
        """Find messages in every queue that the client may read, including failed jobs and delayed messages.

        Args:
            select: The messages to find.
            limit: Maximum number of messages.
            timeout: Seconds after which the search ends with what it has found. It begins with the shortest queues.

        Returns:
            The `matches`, each with its `queue`, `failed` and `delivery`, and the places that are `unsearched`.
        """
        if not to_proto(select).ListFields():
            raise ArgumentError("select", "is None: give a Selector")
        limit, seconds = as_integer("limit", limit, 1), as_seconds("timeout", timeout)
        find = partial(self.find_steps, position=0, count=min(limit + 1, MAX_COUNT))
        return await search(await self.queues(), find, select, limit, seconds)

    async def trace(
        self, queue: str, select: Selector | None = None, *, bodies: bool = False
    ) -> AsyncGenerator[pb.TraceResponse]:
        """Follow what happens to a queue's messages from now on, such as their arrival, delivery and settlement.

        Args:
            queue: Name of the queue.
            select: The messages to follow. Default: all.
            bodies: Include the first 16 KiB of each body.

        Yields:
            Batches of `events`. The first is empty, and confirms that the trace has started. `missed` counts the events
            that the Store has dropped because they came faster than they were read.

        Raises:
            NotFoundError: The queue does not exist.
            UnavailableError: The queue or the Store has stopped.
        """
        request = pb.TraceRequest(queue=as_name("queue", queue), selector=to_proto(select), bodies=bodies)
        call = await self._open(lambda stub: stub.Trace(request))
        try:
            yield pb.TraceResponse()
            while (response := await self._read(call)) is not EOF:
                if response.events or response.missed:
                    yield response
        finally:
            call.cancel()

    async def find_steps(
        self, queue: str, select: Selector | None, position: int, count: int, ends: Sequence[int] = ()
    ) -> AsyncGenerator[pb.FindResponse]:
        """Search a queue, and yield the response to each call, which may have no match. Internal."""
        request = pb.FindRequest(queue=as_name("queue", queue), selector=to_proto(select), count=count, ends=ends)
        request.position = as_integer("position", position or 0, 0, MAX_UINT64)
        while True:
            response = await self._inspect(lambda stub: stub.Find(request, timeout=TIMEOUT))
            yield response
            if not response.next:
                return
            request.position, request.ends[:] = response.next, response.ends

    def purge_steps(
        self, queue: str, select: Selector | None, *, dry_run: bool = False, ends: Sequence[int] = ()
    ) -> AsyncGenerator[Progress]:
        """Delete or count the selected messages, and yield the result of each call. Internal.

        The `ends` of an earlier search spare the messages that have arrived since. Only with them may `select` be None.
        """
        name, selector = as_name("queue", queue), to_proto(select)
        return self._delete(pb.DeleteMessagesRequest(queue=name, selector=selector, dry_run=dry_run, ends=ends))

    async def _delete(self, request: pb.DeleteMessagesRequest) -> AsyncGenerator[Progress]:
        is_repeatable = request.dry_run or bool(request.taken_ms)
        while True:
            response = await self._call(
                lambda stub: stub.DeleteMessages(request, timeout=TIMEOUT), is_repeatable=is_repeatable
            )
            yield Progress(response.deleted, response.held)
            if not response.next:
                return
            request.position, request.ends[:] = response.next, response.ends

    def replay_steps(
        self,
        queue: str,
        select: Selector | None,
        target: PublishTarget,
        limit: int | None,
        *,
        all_queues: bool = False,
        ends: Sequence[int] = (),
    ) -> AsyncGenerator[Progress]:
        """Replay the selected messages, or all, and yield the result of each batch. Internal."""
        limit = None if limit is None else as_integer("limit", limit, 1, MAX_UINT64)
        request = pb.ReplayFailedRequest(
            queue=as_name("queue", queue), selector=to_proto(select), count=limit, ends=ends
        )
        if request.selector.failed and not (target.route() or all_queues):
            return self._replay_failed(request)
        return self._republish(queue, select, target, limit, ends, all_queues=all_queues)

    async def _replay_failed(self, request: pb.ReplayFailedRequest) -> AsyncGenerator[Progress]:
        while True:
            response = await self._call(lambda stub: stub.ReplayFailed(request, timeout=TIMEOUT))
            yield Progress(response.replayed, 0)
            if response.refusal:
                raise NotStoredError(0, pb.Confirm(outcome=pb.OUTCOME_REFUSED, reason=response.refusal))
            if not response.next:
                return
            request.count -= min(request.count, response.replayed)
            request.position, request.ends[:] = response.next, response.ends

    async def _republish(
        self,
        queue: str,
        select: Selector | None,
        target: PublishTarget,
        limit: int | None,
        ends: Sequence[int],
        *,
        all_queues: bool,
    ) -> AsyncGenerator[Progress]:
        failed = bool(select and select.failed)
        delete = partial(self._delete_found, queue, failed=failed)
        source = (await self.queue(queue)).status
        host = self._chosen_host or DEFAULT_HOST
        probes = RouteProbes()
        has_target = bool(target.route())
        left = limit or MAX_UINT64
        # Failed jobs have no consumers, and the end of a consumer would erase an auto-delete queue.
        access = nullcontext() if failed or source.declaration.auto_delete else self._exclusive_access(queue)
        settings = PublishSettings(retry_timeout=RETRY_SECONDS, forwarding=True)
        async with access, self.publisher(settings=settings) as publisher:
            async for response in self.find_steps(queue, select, 0, MAX_COUNT, ends):
                usable = [each for each in response.deliveries if has_target or is_dead_letter(each.message)]
                # A caller that cannot delete them must find that out before it copies any.
                if letters := usable[:left]:
                    await delete(letters, dry_run=True)
                copies = [
                    replayed_message(each.message, source, target, all_queues=all_queues, chosen_host=host)
                    for each in letters
                ]
                confirmed: list[pb.Delivery] = []
                error = None
                try:
                    error = await _publish_copies(publisher, zip(letters, copies, strict=True), probes, confirmed)
                finally:  # Also after a cancellation, or another replay would duplicate them.
                    if confirmed:
                        await shielded(delete(confirmed))
                yield Progress(len(confirmed), len(response.deliveries) - len(usable))
                if error:
                    raise error
                if not (left := left - len(letters)):
                    return

    async def _delete_found(
        self, queue: str, found: Sequence[pb.Delivery], *, failed: bool, dry_run: bool = False
    ) -> None:
        selector = pb.Selector(positions=[delivery.position for delivery in found], failed=failed)
        times = {delivery.message.taken_ms for delivery in found}
        request = pb.DeleteMessagesRequest(queue=queue, selector=selector, taken_ms=times, dry_run=dry_run)
        async for step in self._delete(request):
            if step.skipped and dry_run:
                problem = f"{Count(step.skipped, 'selected message is', 'selected messages are')} in use in {queue}"
                raise UnavailableError(f"{problem}: replay again once no client or dead-lettering holds any")
            if step.skipped:
                problem = (
                    f"{Count(step.skipped, 'replayed message is', 'replayed messages are')} still in use in {queue}"
                )
                raise UnavailableError(f"{problem}: delete them later, since another replay would duplicate them")

    @asynccontextmanager
    async def _exclusive_access(self, queue: str) -> AsyncIterator[None]:
        """Keep consumers and other replays away from a queue, with an exclusive consumer that has no credit."""
        ending = asyncio.Event()

        async def requests() -> AsyncIterator[pb.ConsumeRequest]:
            start = pb.ConsumeStart(queue=queue, consumer="replay", prefetch=1, exclusive=True, forwarding=True)
            yield pb.ConsumeRequest(start=start)
            await ending.wait()

        call = await self._open(lambda stub: stub.Consume(requests()))
        try:
            yield
            ending.set()
            with suppress(TimeoutError, UnavailableError):
                async with asyncio.timeout(RELEASE_SECONDS):
                    while await self._read(call) is not EOF:
                        pass
        finally:
            call.cancel()

    async def _open(self, start: Callable[[StoreServiceStub], Any]) -> Any:
        """Start a streaming call, and return it once its first response has arrived. The caller must cancel it."""
        calls: list[Any] = []

        async def first_response(stub: StoreServiceStub) -> None:
            calls.append(start(stub))
            await calls[-1].read()

        try:
            await self._call(first_response)
            return calls.pop()
        finally:
            for call in calls:
                call.cancel()

    async def _read(self, call: Any) -> Any:
        try:
            with cut_off():
                return await call.read()
        except AioRpcError as error:
            raise explain(error, self._route.channel) from error


async def _publish_copies(
    publisher: Publisher,
    pairs: Iterable[tuple[pb.Delivery, pb.Message]],
    probes: RouteProbes,
    confirmed: list[pb.Delivery],
) -> BaseException | None:
    """Publish the copy of each letter, and add the letter to `confirmed` once it is. Return the first error."""
    batches: list[list[tuple[pb.Delivery, pb.Message]]] = [[]]
    for letter, copy in pairs:
        batches[-1].append((letter, copy))
        if probes.is_probe(copy):
            batches.append([])
    for batch in filter(None, batches):
        outcomes: list[Exception | None] = []
        try:
            await publisher._publish_each([copy for _, copy in batch], outcomes, INTERRUPT_SECONDS)
        finally:
            confirmed += [letter for (letter, _), error in zip(batch, outcomes, strict=False) if error is None]
        for (_, copy), error in zip(batch, outcomes, strict=False):
            if isinstance(error, NotStoredError) and copy.only_queue and error.confirm.outcome == pb.OUTCOME_UNROUTED:
                reason = f"queue {copy.only_queue!r} is missing, or not bound to the routing key {copy.address!r}"
                return NotStoredError(1, pb.Confirm(outcome=pb.OUTCOME_UNROUTED, reason=reason))
            if error:
                return error
    return None
