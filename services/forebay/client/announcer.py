"""The Python client for the announcer service."""

from collections.abc import AsyncIterator, Sequence

from forebay.client.channels import service_errors
from forebay.client.service_client import ServiceClient
from forebay.common.misuse import FROM_HEX, check_separate, refuse_text
from forebay.pb.announcer.v1 import announcer_pb2 as pb
from forebay.pb.announcer.v1.announcer_pb2_grpc import AnnouncerServiceStub

TIMEOUT = 30.0
"""Deadline of each call, in seconds."""
PAGE_SIZE = 1000


class AnnouncerClient(ServiceClient):
    """Sends announces to an announcer, inspects its state and enables its forwarders.

    Example:

        async with AnnouncerClient.connect("127.0.0.1:7969") as client:
            for forwarder in await client.forwarders():
                ...
    """

    async def announce(self, announces: Sequence[pb.ClientAnnounce]) -> list[pb.AnnounceAnswer]:
        """Send a batch of announces.

        Args:
            announces: 1 to 1000 announces.

        Returns:
            One answer per announce, in order. An invalid or refused announce has `failure` set.

        Raises:
            InvalidArgumentError: The batch is empty or too large.
            ServiceError: The call failed for another reason.
        """
        if isinstance(announces, pb.ClientAnnounce):
            raise TypeError("announces is a single announce: put it into a list")
        with service_errors(self._channel):
            response = await self._stub().Announce(pb.AnnounceRequest(announces=announces), timeout=TIMEOUT)
        return list(response.answers)

    async def scrape(self, *info_hashes: bytes) -> list[pb.Swarm]:
        """Get the seeder, leecher and download counts of torrents.

        Args:
            *info_hashes: 1 to 1000 info hashes of 20 bytes each.

        Returns:
            One swarm per info hash, in order. The counts of an unknown torrent are zero.

        Raises:
            InvalidArgumentError: The number of info hashes or the length of one is invalid.
            ServiceError: The call failed for another reason.
        """
        for info_hash in check_separate("info hashes", info_hashes):
            refuse_text("an info hash", info_hash, FROM_HEX)
        with service_errors(self._channel):
            response = await self._stub().Scrape(pb.ScrapeRequest(info_hashes=info_hashes), timeout=TIMEOUT)
        return list(response.swarms)

    async def forwarders(self) -> list[pb.Forwarder]:
        """List the forwarders.

        Returns:
            All forwarders, sorted by name. Disabled and suspended ones include the reason.

        Raises:
            ServiceError: The call failed.
        """
        with service_errors(self._channel):
            return list((await self._stub().ListForwarders(pb.ListForwardersRequest(), timeout=TIMEOUT)).forwarders)

    async def enable(self, forwarder: str) -> pb.Forwarder:
        """Enable a disabled or suspended forwarder.

        Args:
            forwarder: Name of the Forwarder resource.

        Returns:
            The forwarder's new status.

        Raises:
            NotFoundError: The forwarder does not exist.
            FailedPreconditionError: The forwarder is paused by `spec.pause`.
            ServiceError: The call failed for another reason.
        """
        with service_errors(self._channel):
            request = pb.EnableForwarderRequest(name=forwarder)
            return (await self._stub().EnableForwarder(request, timeout=TIMEOUT)).forwarder

    async def queue(self) -> pb.GetQueueResponse:
        """Get the status of the forwarding queue.

        Returns:
            The queue depth, worker count, counters and next ten scheduled jobs.

        Raises:
            ServiceError: The call failed.
        """
        with service_errors(self._channel):
            return await self._stub().GetQueue(pb.GetQueueRequest(), timeout=TIMEOUT)

    async def swarms(self) -> AsyncIterator[pb.Swarm]:
        """Iterate over all swarms, fetching them page by page.

        Yields:
            Each swarm, in order of info hash.

        Raises:
            ServiceError: A call failed.
        """
        request = pb.ListSwarmsRequest(page_size=PAGE_SIZE)
        while True:
            with service_errors(self._channel):
                response = await self._stub().ListSwarms(request, timeout=TIMEOUT)
            for swarm in response.swarms:
                yield swarm
            if not response.next_page_token:
                return
            request.page_token = response.next_page_token

    def _stub(self) -> AnnouncerServiceStub:
        return AnnouncerServiceStub(self._channel.get())
