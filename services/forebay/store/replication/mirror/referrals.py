"""Lets a mirror redirect gRPC clients to the primary, instead of forwarding their streams.

`forebay.protocols.store.referrals` describes the protocol.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Collection
from contextlib import suppress
from hashlib import blake2b

from grpc_health.v1.health_pb2 import HealthCheckResponse

from forebay.api.v1alpha1.store import StoreSpec
from forebay.common.errors import UnavailableError
from forebay.common.grpc import heartbeats
from forebay.common.grpc.heartbeats import HEARTBEATS
from forebay.common.grpc.login_metadata import Metadata, read_credentials, read_virtual_host
from forebay.common.network.address import parse_address
from forebay.protocols.store.referrals import (
    ABOUT_POD,
    ACCEPTS,
    ADDRESS,
    EPOCH,
    ITSELF,
    MIRROR,
    MIRRORS,
    NOT_PRIMARY,
    POD,
    REPLACED,
    ROLE,
    for_any_caller,
)
from forebay.runtime.grpc.handlers import Context
from forebay.runtime.grpc.open_calls import OpenCall

PROBE_SECONDS = 2.0
"""Seconds that a pod keeps a client's watch call open after its final answer about the primary.

The client normally ends the call itself in that time. If the pod ended it at once, the response headers could arrive
together with the status, and the client's gRPC library would discard them.
"""
SERVING = HealthCheckResponse(status=HealthCheckResponse.SERVING).SerializeToString()


class Referrals:
    """Redirects gRPC clients from a mirror to the primary, and notifies them when the primary changes."""

    def __init__(
        self, name: str, address: Callable[[str], str], cluster_id: Callable[[], str], epoch: Callable[[], int]
    ) -> None:
        """Create the object with which the pod `name` redirects its clients to the primary.

        `address` returns the address of a pod, given its name. `epoch` returns the latest known election term.
        """
        self._peers: Collection[str] = ()
        self._login_port = 0
        """The port for clients that have a password instead of a certificate; 0 if there is none."""
        self._limited_hosts: set[str] = set()
        """The names of the virtual hosts that have a `maxConnections` limit."""
        self._name = name
        self._address = address
        self._cluster_id = cluster_id
        self._epoch = epoch
        self._primary = ""
        self._latest = ""
        """The name of the most recent primary that this pod knows of, which may be this pod itself.

        It keeps its value while there is no primary.
        """
        self._is_mirror = True
        self._replaced = asyncio.Event()

    def configure(self, spec: StoreSpec, peers: Collection[str]) -> None:
        """Update the settings for redirecting clients: the login port and the virtual hosts' connection limits.

        `peers` are the names of the Store's other pods.
        """
        self._peers = peers
        self._login_port = spec.listeners.grpcs.port if spec.listeners.grpcs else 0
        self._limited_hosts = {host.name for host in spec.virtual_hosts if host.limits.max_connections is not None}

    def set_primary(self, name: str) -> None:
        """Redirect clients to the pod `name` from now on, or to no pod if `name` is empty or is this pod's own.

        Clients that are watching the former primary through this pod are notified.
        """
        self._primary = "" if name == self._name else name
        self._latest = name or self._latest
        self._is_mirror = bool(self._primary)
        self._replaced.set()
        self._replaced = asyncio.Event()

    def offer(self, call: OpenCall) -> UnavailableError | None:
        """Return the error that tells a client to open its stream directly on the primary.

        Return None if this mirror has to forward the stream instead.
        """
        accepted = call.metadata.get(ACCEPTS)
        if accepted is None or not self._primary:
            return None
        # The client's other calls stay with this pod, so the primary would count two connections.
        if call.has_connection_limit or call.tenant in self._limited_hosts:
            return None
        pod = self._identity(self._primary, call)
        address = self._address_for(self._primary, call)
        if not address or pod in str(accepted).split():
            return None
        problem = f"this pod is a mirror: connect to the primary, {self._primary}"
        return UnavailableError(problem, reason=NOT_PRIMARY, retry_after=0.0, facts={ADDRESS: address, POD: pod})

    def describe_primary(self, call: OpenCall) -> Metadata:
        """Return gRPC response metadata that names the latest known primary and lists the mirrors' addresses.

        A client uses it to watch for a change of primary. It is empty if no primary is known yet, or if there are no
        other pods.
        """
        if not (self._latest and self._peers):
            return ()
        addresses = [self._address_for(name, call) for name in (self._name, *self._peers) if name != self._latest]
        return (
            (ABOUT_POD, self._identity(self._latest, call)),
            (EPOCH, str(self._epoch())),
            (MIRRORS, " ".join(filter(None, addresses))),
            (ROLE, ITSELF if self._latest == self._name else MIRROR),
        )

    def _address_for(self, name: str, call: OpenCall) -> str:
        """Return the address at which the caller can connect directly to the pod `name`; empty if none."""
        caller = call.caller
        address = parse_address(self._address(name).rpartition("@")[2])
        # Behind a port-forward or a sidecar, the caller has rights that its own connection would lack.
        if caller.loopback and not address.is_loopback:
            return ""
        if caller.secure and not caller.names and self._login_port:
            address = address._replace(port=self._login_port)
        return str(address)

    def watch(self, pod: str, call: OpenCall, context: Context) -> AsyncIterator[bytes]:
        """Serve a client's long-running call that watches whether `pod` is still the primary."""
        try:
            epoch = int(call.metadata.get(EPOCH, ""))
        except ValueError:
            return self._confirm_referral(pod, call, context)
        has_heartbeats = call.metadata.get(HEARTBEATS) != "off"
        return self._report_successor(self._name_of(pod, call), epoch, context, has_heartbeats=has_heartbeats)

    async def _confirm_referral(self, pod: str, call: OpenCall, context: Context) -> AsyncIterator[bytes]:
        """Serve the watch call with which a redirected client verifies that `pod` is the primary.

        If `pod` is this pod, say so and end the call shortly afterwards. If this mirror knows `pod` as the primary,
        keep the call open until the primary changes.
        """
        replaced = self._replaced
        if pod == self._identity(self._name, call):
            await context.send_initial_metadata(((ABOUT_POD, ITSELF),))
            yield SERVING
            await asyncio.sleep(PROBE_SECONDS)
        elif self._primary and pod == self._identity(self._primary, call):
            await context.send_initial_metadata(((ABOUT_POD, MIRROR),))
            while not replaced.is_set():
                yield SERVING
                await _wait_until_heartbeat(replaced)

    async def _report_successor(
        self, name: str, epoch: int, context: Context, *, has_heartbeats: bool
    ) -> AsyncIterator[bytes]:
        """Serve a client's watch call, and tell the client when the pod `name` is no longer the primary.

        `epoch` is the number of that pod's term as the primary. The call ends once another pod has replaced it, or when
        this pod stops being a mirror. It ends at once if `name` is empty.
        """
        if not name:
            return
        await context.send_initial_metadata(((ABOUT_POD, MIRROR),))
        has_followed = False
        while self._latest in ("", name) or not (has_followed or self._epoch() > epoch):
            if not self._is_mirror:
                return
            has_followed = self._latest == name
            replaced = self._replaced
            yield SERVING
            await (_wait_until_heartbeat(replaced) if has_heartbeats else replaced.wait())
        yield REPLACED
        await asyncio.sleep(PROBE_SECONDS)

    def _name_of(self, pod: str, call: OpenCall) -> str:
        """Translate `pod`, an opaque pod ID that was given to a client, to the name of one of the other pods.

        Return "" if no other pod has that ID.
        """
        for name in self._peers:
            identity = self._identity(name, call)
            if pod in (identity, for_any_caller(identity)):
                return name
        return ""

    def _identity(self, name: str, call: OpenCall) -> str:
        return f"{self._cluster_id()}/{name}/{_caller_digest(call)}"


async def _wait_until_heartbeat(event: asyncio.Event) -> None:
    with suppress(TimeoutError):
        async with asyncio.timeout(heartbeats.HEARTBEAT_SECONDS):
            await event.wait()


def _caller_digest(call: OpenCall) -> str:
    """Return a hash of who a gRPC caller is: its address, TLS identity, user name and virtual host.

    These details determine the caller's permissions and the meaning of its queue names. A proxy may change any of them,
    so the same client can look different to two pods.
    """
    host = "" if call.caller.loopback else call.origin.rpartition(":")[0]
    username, _ = read_credentials(call.metadata) or ("", b"")
    traits = host, call.caller.secure, call.caller.names, username, read_virtual_host(call.metadata)
    return blake2b(repr(traits).encode(), digest_size=8).hexdigest()
