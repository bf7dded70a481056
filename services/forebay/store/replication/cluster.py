"""Describes how the pods of a Store reach each other."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass

import grpc
from grpc.aio import AioRpcError

from forebay.common.grpc.cancellation import cancellable
from forebay.common.grpc.channel import ClientChannel
from forebay.pb.store.v1 import mirror_pb2 as pb
from forebay.pb.store.v1.mirror_pb2_grpc import MirrorServiceStub
from forebay.store.replication.lease import StoreLease

REPLICATE = f"/{pb.DESCRIPTOR.services_by_name['MirrorService'].full_name}/Replicate"
RELAY_OFFER = "forebay-relay-bin"
"""The gRPC metadata key with which a pod asks another how to relay client connections to it.

It is sent with `GetReplica`. The answer has the other pod's relay port, and the key for authenticating there.
"""


def recipient(namespace: str, pod: str) -> str:
    """Return the name with which a call says which pod it is for, because another pod may have got its address."""
    return f"{namespace}/{pod}"


@dataclass(frozen=True)
class Cluster:
    """Gives one pod of a replicated Store its own name, the Lease, and connections to the other pods."""

    name: str
    """Name of this pod."""
    lease: StoreLease
    connect: Callable[[str], ClientChannel]
    """Function that opens a channel to the named pod."""
    address: Callable[[str], str]
    """Function that returns the in-cluster client address of the named pod."""
    peers: Callable[[int], list[str]]
    """Function that returns the names of the other pods, given the number of mirrors."""
    certified: str
    """The name in the TLS certificate that identifies this Store's own pods; empty without TLS."""

    def recipient(self, name: str) -> str:
        """Return the `recipient` of calls to one of this Store's pods."""
        return recipient(self.lease.namespace, name)

    @asynccontextmanager
    async def stub(self, name: str) -> AsyncIterator[MirrorServiceStub]:
        """Open a new connection to a pod, so that neither a stale address nor a back-off delays the call."""
        channel = self.connect(name)
        try:
            yield _stub(channel.get())
        finally:
            await channel.close()

    async def replica(self, name: str, seconds: float, fence_epoch: int = 0) -> pb.ReplicaStatus | None:
        """Return the status of a pod's replica, or None if it does not answer within `seconds`."""
        with suppress(AioRpcError), cancellable():
            async with self.stub(name) as stub:
                request = pb.GetReplicaRequest(fence_epoch=fence_epoch, recipient=self.recipient(name))
                response: pb.GetReplicaResponse = await stub.GetReplica(request, timeout=seconds)
                return response.replica
        return None

    async def relay_offer(self, name: str, seconds: float) -> bytes:
        """Ask the pod `name` for the port and the secret key for relaying client connections to it.

        Return empty bytes if it offers none, or does not answer within `seconds`.
        """
        with suppress(AioRpcError), cancellable():
            async with self.stub(name) as stub:
                request = pb.GetReplicaRequest(recipient=self.recipient(name))
                call = stub.GetReplica(request, timeout=seconds, metadata=((RELAY_OFFER, b""),))
                await call
                offer = (await call.trailing_metadata()).get(RELAY_OFFER)
                return offer if isinstance(offer, bytes) else b""
        return b""


def _stub(channel: grpc.aio.Channel) -> MirrorServiceStub:
    """Create a gRPC stub for MirrorService whose `Replicate` method takes already serialized requests."""
    stub = MirrorServiceStub(channel)
    stub.Replicate = channel.stream_stream(REPLICATE, response_deserializer=pb.FollowResponse.FromString)
    return stub
