"""The mirror's side of referring clients to the primary. `forebay.protocols.referrals` describes the steps."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from hashlib import blake2b

from grpc_health.v1.health_pb2 import HealthCheckResponse

from forebay.api.v1alpha1.store import StoreSpec
from forebay.protocols.referrals import ABOUT_POD, ACCEPTS, ADDRESS, ITSELF, MIRROR, NOT_PRIMARY, POD
from forebay.runtime.errors import UnavailableError
from forebay.runtime.grpc import heartbeats
from forebay.runtime.grpc.handlers import Context
from forebay.runtime.grpc.login_metadata import read_credentials, read_virtual_host
from forebay.runtime.grpc.open_calls import OpenCall
from forebay.runtime.network.address import parse_address

PROBE_SECONDS = 2.0
SERVING = HealthCheckResponse(status=HealthCheckResponse.SERVING).SerializeToString()


class Referrals:
    """Offers clients the primary's address, and tells them when that pod has been replaced."""

    def __init__(self, name: str, address: Callable[[str], str], cluster_id: Callable[[], str]) -> None:
        """`name` is that of this pod. `address` returns the address of any pod."""
        self._login_port = 0
        """The port for clients that have a password instead of a certificate; 0 if there is none."""
        self._limited_hosts: set[str] = set()
        """The virtual hosts that limit their connections."""
        self._name = name
        self._address = address
        self._cluster_id = cluster_id
        self._primary = ""
        self._replaced = asyncio.Event()

    def configure(self, spec: StoreSpec) -> None:
        """Apply the Store's listeners and limits."""
        self._login_port = spec.listeners.grpcs.port if spec.listeners.grpcs else 0
        self._limited_hosts = {host.name for host in spec.virtual_hosts if host.limits.max_connections is not None}

    def set_primary(self, name: str) -> None:
        """End all watches, and refer to another pod. Without a name, refer to none."""
        self._primary = "" if name == self._name else name
        self._replaced.set()
        self._replaced = asyncio.Event()

    def offer(self, call: OpenCall) -> UnavailableError | None:
        """Return the error that refers a stream to the primary, or None if it has to be forwarded."""
        accepted = call.metadata.get(ACCEPTS)
        if accepted is None or not self._primary:
            return None
        # The client's other calls stay with this pod, so the primary would count two connections.
        if call.has_connection_limit or call.tenant in self._limited_hosts:
            return None
        pod = self._identity(self._primary, call)
        if pod in str(accepted).split():
            return None
        caller = call.caller
        address = parse_address(self._address(self._primary).rpartition("@")[2])
        # Behind a port-forward or a sidecar, the caller has rights that its own connection would lack.
        if caller.loopback and not address.is_loopback:
            return None
        if caller.secure and not caller.names and self._login_port:
            address = address._replace(port=self._login_port)
        problem = f"this pod is a mirror: connect to the primary, {self._primary}"
        return UnavailableError(problem, reason=NOT_PRIMARY, retry_after=0.0, facts={ADDRESS: str(address), POD: pod})

    async def watch(self, pod: str, call: OpenCall, context: Context) -> AsyncIterator[bytes]:
        """Serve a watch of a pod. It lasts for as long as this one would forward to that."""
        replaced = self._replaced
        if pod == self._identity(self._name, call):
            await context.send_initial_metadata(((ABOUT_POD, ITSELF),))
            yield SERVING
            # The client ends the call. Its gRPC would discard headers that arrive together with the status.
            await asyncio.sleep(PROBE_SECONDS)
        elif self._primary and pod == self._identity(self._primary, call):
            await context.send_initial_metadata(((ABOUT_POD, MIRROR),))
            while not replaced.is_set():
                yield SERVING
                with suppress(TimeoutError):
                    async with asyncio.timeout(heartbeats.HEARTBEAT_SECONDS):
                        await replaced.wait()

    def _identity(self, name: str, call: OpenCall) -> str:
        return f"{self._cluster_id()}/{name}/{_caller_digest(call)}"


def _caller_digest(call: OpenCall) -> str:
    """Summarize what decides a caller's rights and the meaning of its names. A proxy may have replaced any of it."""
    host = "" if call.caller.loopback else call.origin.rpartition(":")[0]
    username, _ = read_credentials(call.metadata) or ("", b"")
    traits = host, call.caller.secure, call.caller.names, username, read_virtual_host(call.metadata)
    return blake2b(repr(traits).encode(), digest_size=8).hexdigest()
