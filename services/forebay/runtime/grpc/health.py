"""The grpc.health.v1 service, with Watch calls that do not delay shutdown."""

import asyncio
from collections.abc import Iterable

from grpc.aio import ServicerContext
from grpc_health.v1 import health, health_pb2

from forebay.common.errors import UnavailableError

SERVICE_NAME = health.SERVICE_NAME
type WatchContext = ServicerContext[health_pb2.HealthCheckRequest, health_pb2.HealthCheckResponse]


class Health(health.aio.HealthServicer):
    """The standard gRPC health service.

    It reports NOT_SERVING until `serve` is called, and again from the call of `enter_graceful_shutdown` onward.
    """

    def __init__(self) -> None:
        super().__init__()
        self._watches: set[asyncio.Task[None]] = set()
        self._stopping = False

    async def register(self, names: Iterable[str]) -> None:
        """Report NOT_SERVING for these services and for the server as a whole."""
        for name in ("", *names):
            await self.set(name, health_pb2.HealthCheckResponse.NOT_SERVING)

    async def serve(self, names: Iterable[str]) -> None:
        """Report SERVING for these services and for the server as a whole."""
        for name in ("", *names):
            await self.set(name, health_pb2.HealthCheckResponse.SERVING)

    def end_watches(self) -> None:
        """End all Watch calls, which a stopping server would otherwise wait for."""
        self._stopping = True
        for watch in self._watches:
            watch.cancel()

    async def Watch(self, request: health_pb2.HealthCheckRequest, context: WatchContext) -> None:  # noqa: N802
        """Implement the health `Watch` call: stream the serving status to the client until the server shuts down."""
        watch = asyncio.get_running_loop().create_task(super().Watch(request, context))
        self._watches.add(watch)
        try:
            await watch
        except asyncio.CancelledError:
            if self._stopping:
                raise UnavailableError("the service is shutting down", reason="DRAINING") from None
            raise
        finally:
            self._watches.discard(watch)
