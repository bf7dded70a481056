"""Keeps several accepts open for each method of a grpc.aio server.

grpc.aio has one open accept per method, and renews it in several iterations of the event loop, however long those take.
Its public API has no setting for that. So new calls starve on a busy service, and wait inside gRPC, where their caller
is unknown and cannot be refused.
"""

import asyncio
import json
from collections import Counter
from collections.abc import Coroutine, Sequence
from contextlib import suppress
from typing import Any, cast

import grpc
import structlog

SUPPORTED_RELEASES = ("1.85", "1.86")
"""The releases of grpcio with whose private names this module has been tested. pyproject.toml admits only these."""
MIN_ACCEPTS, MAX_ACCEPTS = 4, 64
"""Each call adds an accept to its method, so only busy methods pay for many."""

log = structlog.stdlib.get_logger(__name__)


def create_server(
    interceptors: Sequence[grpc.aio.ServerInterceptor], options: Sequence[tuple[str, int]]
) -> grpc.aio.Server:
    """Return a server with additional accepts, or a plain one if this release of grpcio does not allow them."""
    server = grpc.aio.server(interceptors=interceptors, options=options)
    if binding := _find_binding(server):
        return cast("grpc.aio.Server", AcceptingServer(server, binding, interceptors))
    log.warning("new calls may be slow under load with this grpcio", found=grpc.__version__, tested=SUPPORTED_RELEASES)
    return server


def count_arrived(server: grpc.aio.Server) -> int:
    """Return the number of calls that have reached gRPC, accepted or not; 0 if this release does not tell."""
    accepting: object = server
    return accepting.count_arrived() if isinstance(accepting, AcceptingServer) else 0


def _find_binding(server: grpc.aio.Server) -> Any:
    """Return grpcio's compiled module if it has what `AcceptingServer` uses, or else None."""
    if ".".join(grpc.__version__.split(".")[:2]) not in SUPPORTED_RELEASES:
        return None
    binding = getattr(getattr(grpc, "_cython", None), "cygrpc", None)
    names = "_MethodResolver", "_RequestCallError", "_handle_rpc", "_schedule_rpc_coro", "channelz_get_servers"
    can_accept = hasattr(getattr(server, "_server", None), "_request_registered_call")
    return binding if can_accept and all(hasattr(binding, name) for name in names) else None


@grpc.aio.Server.register  # Reflection checks the type.
class AcceptingServer:
    """Stands in for a `grpc.aio.Server`, and accepts calls of its registered methods beside that server's own loop."""

    def __init__(self, server: Any, binding: Any, interceptors: Sequence[grpc.aio.ServerInterceptor]) -> None:
        self._server = server
        self._binding = binding
        self._id = _newest_server_id(binding)
        self._interceptors = tuple(interceptors)
        self._handlers: dict[str, Any] = {}
        self._resolver: Any = None
        self._counts: Counter[str] = Counter()
        self._accepts: set[asyncio.Task[None]] = set()
        """Never cancelled, because gRPC writes to the memory of an accept until it completes."""
        self._calls: set[asyncio.Task[None]] = set()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._server, name)

    def add_registered_method_handlers(self, service: str, handlers: dict[str, Any]) -> None:
        """See `grpc.aio.Server`."""
        self._server.add_registered_method_handlers(service, handlers)
        self._handlers |= {f"/{service}/{name}": handler for name, handler in handlers.items()}

    def count_arrived(self) -> int:
        """See the function of this name."""
        servers = _describe_servers(self._binding, self._id)
        return int(servers[0]["data"].get("callsStarted", 0)) if servers else 0

    async def start(self) -> None:
        """See `grpc.aio.Server`."""
        await self._server.start()
        self._resolver = self._binding._MethodResolver([], self._handlers)
        for method in [*self._handlers] * MIN_ACCEPTS:
            self._add_accept(method)

    async def stop(self, grace: float | None) -> None:
        """See `grpc.aio.Server`."""
        await self._server.stop(grace)
        if self._accepts:
            await asyncio.wait(self._accepts)

    def _add_accept(self, method: str) -> None:
        if self._counts[method] < MAX_ACCEPTS:
            self._counts[method] += 1
            _spawn(self._accepts, self._accept(method))

    async def _accept(self, method: str) -> None:
        core = self._server._server
        with suppress(self._binding._RequestCallError):  # The server is stopping.
            while core.is_running():
                self._serve(method, await core._request_registered_call(method.encode()))
                self._add_accept(method)

    def _serve(self, method: str, state: Any) -> None:
        loop = asyncio.get_running_loop()
        call = self._binding._handle_rpc(method, self._resolver, self._interceptors, state, loop, False)
        _spawn(self._calls, self._binding._schedule_rpc_coro(call, state, loop, method))


def _describe_servers(binding: Any, first_id: int) -> list[Any]:
    """Return a page of gRPC's statistics of this process's servers, in the order of their creation."""
    return list(json.loads(binding.channelz_get_servers(first_id)).get("server", ()))


def _newest_server_id(binding: Any) -> int:
    newest = 0
    while servers := _describe_servers(binding, newest + 1):
        newest = int(servers[-1]["ref"]["serverId"])
    return newest


def _spawn(tasks: set[asyncio.Task[None]], work: Coroutine[Any, Any, None]) -> None:
    task = asyncio.create_task(work)
    tasks.add(task)
    task.add_done_callback(tasks.discard)
