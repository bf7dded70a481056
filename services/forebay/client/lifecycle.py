"""Client for LifecycleService, which Stores and Outfeeds provide."""

from forebay.client.channels import service_errors
from forebay.client.service_client import ServiceClient
from forebay.pb.lifecycle.v1 import lifecycle_pb2 as pb
from forebay.pb.lifecycle.v1.lifecycle_pb2_grpc import LifecycleServiceStub

TIMEOUT = 300.0
"""Seconds. Purging or opening a large queue reads all of its index."""


class LifecycleClient(ServiceClient):
    """Manages the data of former queues and peers, and the record of losses. All methods raise `ServiceError`."""

    async def detached(self) -> list[pb.DetachedData]:
        """Return all detached data, oldest first.

        Raises:
            ServiceError: the call failed.
        """
        found: list[pb.DetachedData] = []
        offset = 0
        with service_errors(self._channel):
            while True:
                page = await self._stub().ListDetached(pb.ListDetachedRequest(offset=offset), timeout=TIMEOUT)
                found += page.detached
                if not (offset := page.next_offset):
                    return found

    async def reattach(self, source: str, target: str = "", *, swap: bool = False) -> pb.ReattachResponse:
        """Attach detached data to a queue or peer.

        Args:
            source: ID or former name of the detached data.
            target: name of the StoreQueue or Peerfeed; by default the former name.
            swap: allow a target that holds messages, which are detached in exchange.

        Returns:
            The outcome of the reattachment.

        Raises:
            ServiceError: the source does not exist, or the target cannot take it.
        """
        request = pb.ReattachRequest(source=source, target=target, swap=swap)
        with service_errors(self._channel):
            return await self._stub().Reattach(request, timeout=TIMEOUT)

    async def purge(self, source: str) -> pb.DetachedData:
        """Delete detached data permanently.

        Args:
            source: ID or former name of the detached data.

        Returns:
            A description of what was deleted.

        Raises:
            ServiceError: the source does not exist, or the call failed.
        """
        with service_errors(self._channel):
            return (await self._stub().PurgeDetached(pb.PurgeDetachedRequest(source=source), timeout=TIMEOUT)).data

    async def losses(self) -> list[pb.Loss]:
        """Return what was found missing or damaged on disk since the record was last cleared.

        Raises:
            ServiceError: the call failed.
        """
        with service_errors(self._channel):
            return list((await self._stub().ListLosses(pb.ListLossesRequest(), timeout=TIMEOUT)).losses)

    async def clear_losses(self) -> list[pb.Loss]:
        """Empty the record of losses, which ends their conditions.

        Returns:
            The entries that were removed.

        Raises:
            ServiceError: the call failed.
        """
        with service_errors(self._channel):
            return list((await self._stub().ClearLosses(pb.ClearLossesRequest(), timeout=TIMEOUT)).losses)

    def _stub(self) -> LifecycleServiceStub:
        return LifecycleServiceStub(self._channel.get())
