"""The mirror's side of referring clients to the primary. `forebay.protocols.referrals` describes the steps."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress

from grpc_health.v1.health_pb2 import HealthCheckResponse

from forebay.protocols.referrals import ABOUT_POD, ACCEPTS, ADDRESS, ITSELF, MIRROR, NOT_PRIMARY, POD
from forebay.runtime.errors import UnavailableError
from forebay.runtime.grpc import heartbeats
from forebay.runtime.grpc.handlers import Context
from forebay.runtime.grpc.interceptor import caller_of
from forebay.runtime.network.address import parse_address

PROBE_SECONDS = 2.0
SERVING = HealthCheckResponse(status=HealthCheckResponse.SERVING).SerializeToString()


class Referrals:
    """Offers clients the primary's address, and tells them when that pod has been replaced."""

    def __init__(self, name: str, address: Callable[[str], str], cluster_id: Callable[[], str]) -> None:
        """`name` is that of this pod. `address` returns the address of any pod."""
        self.login_port = 0
        """The port for clients that have a password instead of a certificate; 0 if there is none."""
        self._name = name
        self._address = address
        self._cluster_id = cluster_id
        self._primary = ""
        self._replaced = asyncio.Event()

    def set_primary(self, name: str) -> None:
        """End all watches, and refer to another pod. Without a name, refer to none."""
        self._primary = "" if name == self._name else name
        self._replaced.set()
        self._replaced = asyncio.Event()

    def offer(self, context: Context) -> UnavailableError | None:
        """Return the error that refers a stream to the primary, or None if it has to be forwarded."""
        accepted = dict(context.invocation_metadata() or ()).get(ACCEPTS)
        pod = self._identity(self._primary)
        if accepted is None or not self._primary or pod in str(accepted).split():
            return None
        caller = caller_of(context)
        address = parse_address(self._address(self._primary).rpartition("@")[2])
        # Behind a port-forward or a sidecar, the caller has rights that its own connection would lack.
        if caller.loopback and not address.is_loopback:
            return None
        if caller.secure and not caller.names and self.login_port:
            address = address._replace(port=self.login_port)
        problem = f"this pod is a mirror: connect to the primary, {self._primary}"
        return UnavailableError(problem, reason=NOT_PRIMARY, retry_after=0.0, facts={ADDRESS: str(address), POD: pod})

    async def watch(self, pod: str, _: object, context: Context) -> AsyncIterator[bytes]:
        """Serve a watch of a pod. It lasts for as long as this one would forward to that."""
        replaced = self._replaced
        if pod == self._identity(self._name):
            await context.send_initial_metadata(((ABOUT_POD, ITSELF),))
            yield SERVING
            # The client ends the call. Its gRPC would discard headers that arrive together with the status.
            await asyncio.sleep(PROBE_SECONDS)
        elif self._primary and pod == self._identity(self._primary):
            await context.send_initial_metadata(((ABOUT_POD, MIRROR),))
            while not replaced.is_set():
                yield SERVING
                with suppress(TimeoutError):
                    async with asyncio.timeout(heartbeats.HEARTBEAT_SECONDS):
                        await replaced.wait()

    def _identity(self, name: str) -> str:
        return f"{self._cluster_id()}/{name}"
