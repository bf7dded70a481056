"""Finds a Store's primary by following the referrals and NOT_PRIMARY redirects of its mirrors."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, suppress
from enum import IntEnum
from functools import lru_cache
from typing import NamedTuple

import grpc
from grpc.aio import AioRpcError

from forebay.client.errors import ClosedError
from forebay.client.running_loop import abandon, is_on_running_loop
from forebay.client.store.call_guard import CallGuard, Stream
from forebay.client.store.direct_link import DirectLink
from forebay.common.errors import ForebayError
from forebay.common.grpc import cancellation
from forebay.common.grpc.channel import ClientChannel
from forebay.common.grpc.status import from_rpc_error
from forebay.common.network.address import parse_address
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.pb.store.v1.store_pb2_grpc import StoreServiceStub
from forebay.protocols.store.referrals import ACCEPTS, ADDRESS, NOT_PRIMARY, POD

SERVICE = pb.DESCRIPTOR.services_by_name["StoreService"].full_name
PUBLISH, READ_RANGE = f"/{SERVICE}/Publish", f"/{SERVICE}/ReadRange"
CONNECT_SECONDS = 0.25
"""Seconds that a stream waits for a direct connection to the primary pod, before it goes through a mirror."""


class Endpoint(NamedTuple):
    """The gRPC stub and address through which one call or stream reaches a pod of the Store."""

    stub: StoreServiceStub
    address: str
    """The pod's address, as a redirect named it. Empty for the address that the client was created with."""
    channel: ClientChannel | None = None


class Redirect(IntEnum):
    """Says where a failed call can be retried at once: nowhere, at the client's original address or at the primary."""

    NONE = 0
    BOOTSTRAP = 1
    """Retry at the address that the client was created with.

    Any pod behind that address knows which pod is the primary, or will know soon.
    """
    PRIMARY = 2
    """Retry at the primary pod, whose address came in a redirect from the Store."""


class PrimaryRoute:
    """Chooses the Store pod to which each of a client's calls is sent.

    Calls go to the client's original (bootstrap) address until a redirect names the primary pod. A standby pod (mirror)
    can also suggest a direct connection to the primary. Only streams follow that suggestion. Other calls keep going
    through the mirror, which lets them finish during a failover.
    """

    def __init__(self, channel: ClientChannel, connect: Callable[[str], ClientChannel]) -> None:
        """Create a route that first sends calls over `channel`, and that closes this channel when it is closed.

        The function `connect` opens a channel to another address.
        """
        self._bootstrap = channel
        self._connect = connect
        self._primary: ClientChannel | None = None
        self._address = ""
        self._closed = False
        self._stub = lru_cache(maxsize=1)(_stub)
        self._accepts_referrals = True
        self._has_been_direct = False
        self._unreachable: set[str] = set()
        """Names of the pods that the client failed to connect to directly.

        It is cleared when a direct connection works.
        """
        self._links: set[DirectLink] = set()
        self._guard = CallGuard(channel, None if self._server_name() is None else self._connect_to_pod)

    def endpoint(self) -> Endpoint:
        """Return the gRPC stub and address of the Store pod to use for the next call.

        Make that call inside the context `cut_off()`. The failure of another call may close the channel, and `cut_off`
        turns that into an ordinary gRPC error.
        """
        channel = self.channel
        return Endpoint(self._stub(channel.get()), self._address, channel)

    @property
    def bootstrap(self) -> ClientChannel:
        """The channel to the address that the client was created with."""
        return self._bootstrap

    @property
    def channel(self) -> ClientChannel:
        """The channel that the next call will use."""
        return self._primary or self._bootstrap

    async def run_stream(self, stream: Stream, endpoint: Endpoint) -> None:
        """Run a Publish or Consume stream at `endpoint`, and follow a redirect to the Store's primary pod.

        The function `stream` may therefore be called more than once. It is called again only if its previous gRPC call
        has had no response.
        """
        while not endpoint.address and self._may_accept_referral():
            accepts = ((ACCEPTS, " ".join(["except", *self._unreachable])),)
            try:
                return await self._guard.run(stream, endpoint.stub, accepts)
            except AioRpcError as error:
                referral = from_rpc_error(error)
                if referral.reason != NOT_PRIMARY or POD not in referral.facts:
                    raise
            if await self._run_at_primary(stream, referral.facts[POD], referral.facts[ADDRESS]):
                return None
            endpoint = self.endpoint()
        return await self._guard.run(stream, endpoint.stub)

    def run_call[R](
        self, call: Callable[[StoreServiceStub], Awaitable[R]], endpoint: Endpoint, *, is_repeatable: bool
    ) -> Awaitable[R]:
        """Make a unary gRPC call to the Store pod at `endpoint`.

        If `is_repeatable` is set, a failover can interrupt the call with `PrimaryReplacedError`.
        """
        return self._guard.run_call(call, endpoint.stub, is_repeatable=is_repeatable)

    def _may_accept_referral(self) -> bool:
        return self._accepts_referrals and self._server_name() is not None

    async def _run_at_primary(self, stream: Stream, pod: str, address: str) -> bool:
        """Run a gRPC stream over a direct connection to the Store's primary pod, and return True when it ends.

        `pod` and `address` come from a standby pod (mirror). Returns False, without running the stream, if the
        connection does not open within `CONNECT_SECONDS`.
        """
        await self._close_earlier_links()
        try:
            link = self._link_to(pod, address)
        except ForebayError:  # The certificate files are being replaced, or the address is invalid.
            self._unreachable.add(pod)
            return False
        link.streams += 1
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(CONNECT_SECONDS):
                    await link.decided.wait()
            if not link.is_open:
                self._unreachable.add(pod)
                # A network that drops the packets must not delay each failover again.
                self._accepts_referrals &= link.has_ended or self._has_been_direct
                return False
            self._has_been_direct = self._accepts_referrals = True
            self._unreachable.clear()
            await self._guard.run(stream, _stub(link.channel.get()), is_referred=True)
            return True
        finally:
            link.streams -= 1
            if not link.streams:
                link.end()

    def _link_to(self, pod: str, address: str) -> DirectLink:
        for link in self._links:
            if link.pod == pod and not link.has_ended:
                return link
        link = DirectLink(pod, self._bootstrap, self._connect_to_pod(address))
        self._links.add(link)
        link.running.add_done_callback(lambda _: self._links.discard(link))
        return link

    async def _close_earlier_links(self) -> None:
        """Close the direct connections to the primary that were opened on a previous event loop.

        Nothing monitors them for a failover any more.
        """
        earlier = {link for link in self._links if not is_on_running_loop(link.running)}
        self._links -= earlier
        for link in earlier:
            link.has_ended = True
            abandon(link.running)
            await link.channel.close()

    def _server_name(self) -> str | None:
        """Return the TLS name that a pod's certificate must have before the client connects to it directly.

        The user has trusted only the client's original address. Another address may therefore receive the login only if
        it has a certificate for the same name. The result is empty if there is neither TLS nor a login. It is None if
        the client must not connect to other pods, as with a login without TLS.
        """
        channel = self._bootstrap
        if not channel.secure:
            return None if channel.has_login else ""
        address = parse_address(channel.target.removeprefix("dns:///"))
        return channel.server_name or (None if address.is_unix else address.host)

    def _connect_to_pod(self, address: str) -> ClientChannel:
        name, location = self._server_name(), address.rpartition("@")[2]
        return self._connect(f"{name}@{location}" if name else location)

    async def failed(self, error: AioRpcError, endpoint: Endpoint) -> Redirect:
        """Handle a failed call by choosing which Store pod later calls should use.

        The returned `Redirect` says whether the call can be retried at once, and where. Raises `ClosedError` if the
        client has been closed.
        """
        if self._closed:
            raise ClosedError("the store client is closed") from error
        if endpoint.address != self._address:  # another call has already changed the route
            return Redirect.PRIMARY if self._address else Redirect.BOOTSTRAP
        failure = from_rpc_error(error)
        if failure.reason == NOT_PRIMARY and (address := failure.facts.get(ADDRESS)):
            if self._server_name() is None:
                return Redirect.NONE
            return await self._redirect_to(address)
        if self._primary and error.code() is grpc.StatusCode.UNAVAILABLE:
            await self._forget_primary()
            return Redirect.BOOTSTRAP
        return Redirect.NONE

    async def close(self) -> None:
        """Close all calls and connections."""
        self._closed = True
        await self._guard.close()
        await self._forget_primary()
        await self._close_earlier_links()
        links = list(self._links)
        for link in links:
            link.end()
        await self._bootstrap.close()
        await asyncio.gather(*(link.running for link in links), return_exceptions=True)

    async def _redirect_to(self, address: str) -> Redirect:
        if address == self._address:
            return Redirect.NONE
        await self._forget_primary()
        self._primary, self._address = self._connect_to_pod(address), address
        return Redirect.PRIMARY

    async def _forget_primary(self) -> None:
        primary, self._primary, self._address = self._primary, None, ""
        if primary:
            await primary.close()


def _stub(channel: grpc.aio.Channel) -> StoreServiceStub:
    """Create a Store stub with variants of some gRPC methods that avoid unnecessary work.

    - `Publish` accepts requests that are already serialized.
    - `ReadRangeSerialized` returns a ReadRange response without parsing it.
    - `PublishOnce` calls Publish with a single request. It opens, writes and ends the stream in one step, so the
      request does not wait for other work on the event loop in between.
    """
    stub = StoreServiceStub(channel)
    stub.Publish = channel.stream_stream(PUBLISH, response_deserializer=pb.PublishResponse.FromString)
    vars(stub)["ReadRangeSerialized"] = channel.unary_unary(READ_RANGE, pb.ReadRangeRequest.SerializeToString)
    vars(stub)["PublishOnce"] = channel.unary_stream(PUBLISH, response_deserializer=pb.PublishResponse.FromString)
    return stub


def cut_off() -> AbstractContextManager[None]:
    """Return a context in which a call fails with a gRPC error if its channel is closed.

    Without it, gRPC would raise `CancelledError`. The channel can be closed at any time, because of another call's
    failure.
    """
    return cancellation.raise_if_interrupted(_demoted)


def _demoted() -> AioRpcError:
    return cancellation.failed("the connection was closed: the pod is no longer the primary", grpc.StatusCode.CANCELLED)
