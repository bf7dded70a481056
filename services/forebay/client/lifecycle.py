"""Client for LifecycleService, which Stores and Outfeeds provide."""

from forebay.client.channels import service_errors
from forebay.client.service_client import ServiceClient
from forebay.pb.lifecycle.v1 import lifecycle_pb2 as pb
from forebay.pb.lifecycle.v1.lifecycle_pb2_grpc import LifecycleServiceStub

TIMEOUT = 300.0
"""Deadline of a call in seconds. It is long because purging or opening a large queue reads its whole index."""


class LifecycleClient(ServiceClient):
    """A client that manages the messages retained from removed queues and peers ("detached data").

    It also reads and clears the service's record of data that was found missing or damaged on disk. All methods raise
    `ServiceError`.
    """

    async def detached(self) -> list[pb.DetachedData]:
        """List the retained messages of each removed queue or peer ("detached data"), oldest first.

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
        """Give the messages retained from a removed queue or peer ("detached data") to a queue or peer.

        The target does not have to exist yet. It gets the messages when it is created.

        Args:
            source: ID or former name of the detached data.
            target: name of the StoreQueue or Peerfeed; by default the former name.
            swap: allow a target that already has messages. Those messages become detached data in turn.

        Returns:
            The outcome of the reattachment.

        Raises:
            ServiceError: the source does not exist, or the target cannot take it.
        """
        request = pb.ReattachRequest(source=source, target=target, swap=swap)
        with service_errors(self._channel):
            return await self._stub().Reattach(request, timeout=TIMEOUT)

    async def purge(self, source: str) -> pb.DetachedData:
        """Permanently delete the messages retained from a removed queue or peer ("detached data").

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
        """Return the service's record of data that it found missing or damaged on disk.

        The record covers the time since the last `clear_losses`.

        Raises:
            ServiceError: the call failed.
        """
        with service_errors(self._channel):
            return list((await self._stub().ListLosses(pb.ListLossesRequest(), timeout=TIMEOUT)).losses)

    async def clear_losses(self) -> list[pb.Loss]:
        """Clear the service's record of missing or damaged data, and the status conditions that report it.

        Returns:
            The entries that were removed.

        Raises:
            ServiceError: the call failed.
        """
        with service_errors(self._channel):
            return list((await self._stub().ClearLosses(pb.ClearLossesRequest(), timeout=TIMEOUT)).losses)

    def _stub(self) -> LifecycleServiceStub:
        return LifecycleServiceStub(self._channel.get())
