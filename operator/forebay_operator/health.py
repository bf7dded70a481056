"""The operator's HTTP endpoints: /healthz and /readyz for probes, and /metrics for Prometheus."""

import asyncio
from collections.abc import Mapping
from http import HTTPStatus

import structlog
from aiohttp import web
from prometheus_client import CollectorRegistry

from forebay.common.clock import Clock
from forebay.common.errors import AddressError
from forebay.common.network.address import Address
from forebay.runtime.monitoring.http_runner import HttpRunner
from forebay.runtime.monitoring.metrics import rendered
from forebay.runtime.network.dual_stack import dualstack_socket
from forebay_operator.kube import KubeClient

MAX_SILENCE_SECONDS = 180.0
"""Seconds without a heartbeat after which /healthz fails, so that the operator is restarted."""
API_SERVER = "API server"
"""The name of the heartbeat that records responses from the API server.

The statuses 401, 429 and 5xx do not count. /readyz fails until the first response that does.
"""
WARNING_SECONDS = 10.0
"""Seconds between warnings while the API server has not accepted any request yet."""

log = structlog.stdlib.get_logger(__name__)


class Heartbeat:
    """The time of the last sign of activity from a component, such as the API server."""

    def __init__(self, clock: Clock) -> None:
        self.has_beaten = False
        self._clock = clock
        self._last = clock.monotonic()

    def beat(self) -> None:
        """Record a heartbeat."""
        self.has_beaten = True
        self._last = self._clock.monotonic()

    @property
    def silence(self) -> float:
        """Seconds since the last heartbeat, or since creation."""
        return self._clock.monotonic() - self._last


async def warn_until_answered(heartbeat: Heartbeat, kube: KubeClient) -> None:
    """Periodically log why the operator cannot use the API server, until `heartbeat` records a response."""
    await asyncio.sleep(WARNING_SECONDS)
    while not heartbeat.has_beaten:
        log.warning(
            "the API server has not accepted a request yet, so the operator is not ready",
            address=kube.address,
            problem=str(kube.last_error or "no answer"),
            remedy=_remedy(kube.last_error.status if kube.last_error else 0),
        )
        await asyncio.sleep(WARNING_SECONDS)


def _remedy(status: int) -> str:
    """Return advice for the user on what to check if the API server accepts none of the operator's requests.

    `status` is the HTTP status of the last failure, or 0 if there was no response.
    """
    if status == HTTPStatus.UNAUTHORIZED:
        return (
            "It refuses the operator's token. Check that the operator's ServiceAccount exists, and delete the pod to "
            "get a new token. Outside a cluster, renew the credentials in the kubeconfig file."
        )
    if status:
        return "It is overloaded or failing. Check `kubectl get --raw '/readyz?verbose'`."
    return (
        "A NetworkPolicy probably blocks it. The chart values networkPolicy.apiServerPorts and "
        "networkPolicy.apiServerCidrs must allow the port and the address that "
        "`kubectl get endpointslice kubernetes --namespace default` shows."
    )


class HealthServer:
    """The HTTP server for /healthz, /readyz and /metrics."""

    def __init__(self, heartbeats: Mapping[str, Heartbeat], registry: CollectorRegistry) -> None:
        """Create the server. /healthz checks `heartbeats`, a mapping that may change later."""
        self._heartbeats = heartbeats
        self._registry = registry
        application = web.Application()
        application.add_routes(web.get(f"/{page.__name__}", page) for page in (self.healthz, self.readyz, self.metrics))
        self._runner = HttpRunner(application, "health", shutdown_timeout=2.0)

    async def start(self, address: Address) -> None:
        """Start listening. Raises `AddressError` if the address cannot be bound."""
        await self._runner.setup()
        try:
            if both := dualstack_socket(address.host, address.port):
                await web.SockSite(self._runner, both).start()
            else:
                await web.TCPSite(self._runner, address.host, address.port).start()
        except OSError as error:
            raise AddressError(
                f"cannot listen on {address}: {error.strerror}; choose another address with --http"
            ) from error

    async def stop(self) -> None:
        """Stop listening."""
        await self._runner.cleanup()

    async def healthz(self, request: web.Request) -> web.Response:
        """Respond with 200 if every heartbeat is recent, otherwise 503."""
        silences = {name: heartbeat.silence for name, heartbeat in self._heartbeats.items()}
        is_healthy = all(silence <= MAX_SILENCE_SECONDS for silence in silences.values())
        lines = (f"{name}: last heartbeat {silence:.0f} s ago\n" for name, silence in silences.items())
        return web.Response(text="".join(lines), status=200 if is_healthy else 503)

    async def readyz(self, request: web.Request) -> web.Response:
        """Respond with 503 until the API server has answered, and from then on with 200."""
        if self._heartbeats[API_SERVER].has_beaten:
            return web.Response(text="ready\n")
        return web.Response(text="the API server has not answered yet; see the operator's log\n", status=503)

    async def metrics(self, request: web.Request) -> web.Response:
        """Respond with the current metrics."""
        body, content_type = rendered(self._registry, request.headers.get("Accept", ""))
        return web.Response(body=body, headers={"Content-Type": content_type})
