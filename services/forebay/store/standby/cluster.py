"""How the pods of a Store find each other."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass

from forebay.pb.store.v1.mirror_pb2_grpc import MirrorServiceStub
from forebay.runtime.channel import ClientChannel
from forebay.store.mirroring.lease import StoreLease


@dataclass(frozen=True)
class Cluster:
    """The pods of a Store, as one of them sees them."""

    name: str
    """Of this pod."""
    lease: StoreLease
    connect: Callable[[str], ClientChannel]
    """Opens a channel to the pod of a name."""
    address: Callable[[str], str]
    """Where clients in the cluster reach the pod of a name."""
    peers: Callable[[int], list[str]]
    """Names of the other pods of a Store with so many mirrors."""
    certified: str
    """The name in the certificate of every pod, and of nobody else; empty without TLS."""

    @asynccontextmanager
    async def stub(self, name: str) -> AsyncIterator[MirrorServiceStub]:
        """Connect to a pod anew, so that neither an old address nor a back-off delays the call."""
        channel = self.connect(name)
        try:
            yield MirrorServiceStub(channel.get())
        finally:
            await channel.close()
