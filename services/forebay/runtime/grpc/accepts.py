"""Lets a grpc.aio server accept several new calls of each method at once.

On its own, grpc.aio accepts one call of a method at a time. It then needs several iterations of the event loop before
it can accept the next, and its public API has no setting to change that. On a busy service those iterations are slow,
so new calls pile up inside gRPC. The service cannot see who made these waiting calls, and cannot refuse them.
"""

import asyncio
import json
from collections import Counter
from collections.abc import Coroutine, Sequence
from contextlib import suppress
from typing import Any, cast

import grpc
import structlog

SUPPORTED_RELEASES = ("1.86",)
"""The grpcio releases with which this module has been tested, because it uses grpcio's private APIs.

The dependency in pyproject.toml allows only these releases.
"""
MIN_ACCEPTS, MAX_ACCEPTS = 4, 64
"""Minimum and maximum number of concurrent operations that wait to accept a new call of one gRPC method.

Each method starts at the minimum and gains one operation per accepted call, so only busy methods have many.
"""
PROMPT_SECONDS = 1.0
"""Threshold in seconds below which a wait for a new gRPC call counts as having ended at once.

The call may then already have been queued inside gRPC. That is used as a sign that the server is falling behind.
"""

log = structlog.stdlib.get_logger(__name__)


def create_server(
    interceptors: Sequence[grpc.aio.ServerInterceptor], options: Sequence[tuple[str, int]]
) -> grpc.aio.Server:
    """Create a gRPC server that can accept several new calls of each method at once.

    Returns an ordinary server if this release of grpcio does not allow that.
    """
    server = grpc.aio.server(interceptors=interceptors, options=options)
    if binding := _find_binding(server):
        return cast("grpc.aio.Server", AcceptingServer(server, binding, interceptors))
    log.warning("new calls may be slow under load with this grpcio", found=grpc.__version__, tested=SUPPORTED_RELEASES)
    return server


def _find_binding(server: grpc.aio.Server) -> Any:
    """Return grpcio's compiled `cygrpc` module, or None if it lacks the private APIs that `AcceptingServer` needs.

    It is also None for an untested release of grpcio.
    """
    if ".".join(grpc.__version__.split(".")[:2]) not in SUPPORTED_RELEASES:
        return None
    binding = getattr(getattr(grpc, "_cython", None), "cygrpc", None)
    names = "_MethodResolver", "_RequestCallError", "_handle_rpc", "_schedule_rpc_coro", "channelz_get_servers"
    can_accept = hasattr(getattr(server, "_server", None), "_request_registered_call")
    return binding if can_accept and all(hasattr(binding, name) for name in names) else None


@grpc.aio.Server.register  # Reflection checks the type.
class AcceptingServer:
    """Wraps a `grpc.aio.Server` so that it accepts new calls faster under load.

    It keeps extra accept operations pending for each registered method, in addition to the server's own.
    """

    def __init__(self, server: Any, binding: Any, interceptors: Sequence[grpc.aio.ServerInterceptor]) -> None:
        self._server = server
        self._binding = binding
        self._id = _newest_server_id(binding)
        self._interceptors = tuple(interceptors)
        self._handlers: dict[str, Any] = {}
        self._resolver: Any = None
        self._counts: Counter[str] = Counter()
        self._prompt_accepts: Counter[str] = Counter()
        """The number of consecutive accept operations that completed almost at once, by gRPC method.

        A long series suggests that new calls are queuing up faster than the server accepts them.
        """
        self._is_saturated = False
        self._recent_accepts = 0
        self._accepts: set[asyncio.Task[None]] = set()
        """The tasks that accept calls.

        They are never cancelled, because gRPC writes to an accept's memory until it completes.
        """
        self._calls: set[asyncio.Task[None]] = set()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._server, name)

    def add_registered_method_handlers(self, service: str, handlers: dict[str, Any]) -> None:
        """Register a service's handlers with the gRPC server.

        This wrapper keeps them too, to serve the calls that it accepts itself.
        """
        self._server.add_registered_method_handlers(service, handlers)
        self._handlers |= {f"/{service}/{name}": handler for name, handler in handlers.items()}

    def take_saturation(self, calls: int) -> bool:
        """Return whether the server may have fallen behind in accepting the last `calls` calls.

        The result is also True if most of these calls were for generic or unknown methods. gRPC accepts such calls
        without this wrapper, so it is not known whether they had to wait.

        The measurement is then reset, so that the next result covers only later calls.
        """
        is_saturated = self._is_saturated or self._recent_accepts < calls // 2
        self._is_saturated = False
        self._recent_accepts = 0
        return is_saturated

    def count_arrived(self) -> int:
        """Return the number of calls that have reached gRPC, accepted or not.

        This blocks for about 25 microseconds per open connection. A thread would not help, because gRPC holds the GIL.
        """
        servers = _describe_servers(self._binding, self._id)
        return int(servers[0]["data"].get("callsStarted", 0)) if servers else 0

    async def start(self) -> None:
        """Start the gRPC server, and start `MIN_ACCEPTS` extra accept operations for each method."""
        await self._server.start()
        self._resolver = self._binding._MethodResolver([], self._handlers)
        for method in [*self._handlers] * MIN_ACCEPTS:
            self._add_accept(method)

    async def stop(self, grace: float | None) -> None:
        """Stop the gRPC server, and wait until this wrapper's tasks that accept new calls have ended."""
        await self._server.stop(grace)
        if self._accepts:
            await asyncio.wait(self._accepts)

    def _add_accept(self, method: str) -> None:
        if self._counts[method] < MAX_ACCEPTS:
            self._counts[method] += 1
            _spawn(self._accepts, self._accept(method))

    async def _accept(self, method: str) -> None:
        core = self._server._server
        loop = asyncio.get_running_loop()
        previous_call = None
        with suppress(self._binding._RequestCallError):  # The server is stopping.
            while core.is_running():
                opened_at = loop.time()
                state = await core._request_registered_call(method.encode())
                # gRPC reports completions in order. So if a call was waiting, the previous one cannot have ended yet.
                is_prompt = previous_call in self._calls and loop.time() - opened_at < PROMPT_SECONDS
                self._prompt_accepts[method] = self._prompt_accepts[method] + 1 if is_prompt else 0
                self._is_saturated |= self._prompt_accepts[method] >= MAX_ACCEPTS
                self._recent_accepts += 1
                previous_call = self._serve(method, state)
                del state  # It would keep the memory of the call until the next one arrives.
                self._add_accept(method)

    def _serve(self, method: str, state: Any) -> asyncio.Task[None]:
        loop = asyncio.get_running_loop()
        call = self._binding._handle_rpc(method, self._resolver, self._interceptors, state, loop, False)
        return _spawn(self._calls, self._binding._schedule_rpc_coro(call, state, loop, method))


def _describe_servers(binding: Any, first_id: int) -> list[Any]:
    """Return a page of gRPC's statistics of this process's servers, in the order of their creation."""
    return list(json.loads(binding.channelz_get_servers(first_id)).get("server", ()))


def _newest_server_id(binding: Any) -> int:
    newest = 0
    while servers := _describe_servers(binding, newest + 1):
        newest = int(servers[-1]["ref"]["serverId"])
    return newest


def _spawn(tasks: set[asyncio.Task[None]], work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
    task = asyncio.create_task(work)
    tasks.add(task)
    task.add_done_callback(tasks.discard)
    return task
