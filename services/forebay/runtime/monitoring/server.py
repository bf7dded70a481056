"""A service's plain HTTP port for Prometheus and Kubernetes probes, which present no client certificate."""

import os
from collections.abc import Mapping

from aiohttp import web
from aiohttp.typedefs import Handler
from prometheus_client import CollectorRegistry

from forebay.common.errors import AddressError
from forebay.common.network.address import Address
from forebay.runtime.monitoring.http_runner import HttpRunner
from forebay.runtime.monitoring.metrics import rendered
from forebay.runtime.network.dual_stack import dualstack_socket, localhost_socket
from forebay.runtime.state import ServiceState


class MonitoringServer:
    """Serves /metrics, /healthz, /readyz and the service's own pages."""

    def __init__(self, state: ServiceState, registry: CollectorRegistry, extra_pages: Mapping[str, Handler]) -> None:
        self._state = state
        self._registry = registry
        application = web.Application()
        pages: dict[str, Handler] = {
            "/metrics": self.metrics,
            "/healthz": self.healthz,
            "/readyz": self.readyz,
            **extra_pages,
        }
        application.add_routes([web.get(path, handler) for path, handler in pages.items()])
        self._runner = HttpRunner(application, "health", shutdown_timeout=2.0)

    async def start(self, address: Address) -> int:
        """Start listening and return the port. Raises `AddressError` if the address cannot be bound."""
        await self._runner.setup()
        try:
            await self._site(address).start()
        except OSError as error:
            reason = os.strerror(error.errno) if error.errno and error.errno > 0 else str(error.strerror)
            raise AddressError(
                f"cannot listen on {address} for metrics and probes: {reason}; free the port or choose another"
            ) from error
        port = int(self._runner.addresses[0][1])
        if sock := localhost_socket(address.host, port):
            await web.SockSite(self._runner, sock).start()
        return port

    def _site(self, address: Address) -> web.BaseSite:
        if sock := dualstack_socket(address.host, address.port):
            return web.SockSite(self._runner, sock)
        return web.TCPSite(self._runner, address.host, address.port)

    async def stop(self) -> None:
        """Stop listening. Requests in progress get two seconds to finish."""
        await self._runner.cleanup()

    async def metrics(self, request: web.Request) -> web.Response:
        """Serve the Prometheus metrics."""
        body, content_type = rendered(self._registry, request.headers.get("Accept", ""))
        return web.Response(body=body, headers={"Content-Type": content_type})

    async def healthz(self, request: web.Request) -> web.Response:
        """Answer the liveness probe with 200, which shows that the event loop is responsive.

        Nothing else is checked, because a failed probe restarts the container, and a restart would fix no other
        problem.
        """
        return web.Response(text="ok\n")

    async def readyz(self, request: web.Request) -> web.Response:
        """Return 200 if the service is ready, or else 503. Degradations are listed but do not affect the status."""
        content = {
            "service": self._state.name,
            "ready": self._state.ready,
            "phase": self._state.phase.value,
            "degraded": [problem._asdict() for problem in self._state.degradations()],
        }
        return web.json_response(content, status=200 if self._state.ready else 503)
