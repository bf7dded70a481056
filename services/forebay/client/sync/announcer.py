"""The blocking client for the announcer service."""

from forebay.client.announcer import AnnouncerClient
from forebay.client.sync.background import SyncClient
from forebay.client.sync.wrapping import blocking, listing


class SyncAnnouncerClient(SyncClient[AnnouncerClient]):
    """A blocking `AnnouncerClient` that any number of threads can share. Its methods take the same arguments.

    Example:

        with SyncAnnouncerClient("127.0.0.1:7969") as announcer:
            [swarm] = announcer.scrape(info_hash)
    """

    announce = blocking(AnnouncerClient.announce, "Send a batch of announces, and return their answers.")
    scrape = blocking(AnnouncerClient.scrape, "Get the seeder, leecher and download counts of torrents.")
    forwarders = blocking(AnnouncerClient.forwarders, "List the forwarders.")
    enable = blocking(AnnouncerClient.enable, "Enable a disabled or suspended forwarder.")
    queue = blocking(AnnouncerClient.queue, "Get the status of the forwarding queue.")
    swarms = listing(AnnouncerClient.swarms, "Iterate over all swarms.")

    def _connect(self) -> AnnouncerClient:
        return AnnouncerClient.connect(self._address, self._tls)

    def _problem(self, client: AnnouncerClient) -> str:
        return client._channel.problem
