"""Client for BackupService, which Stores and Outfeeds provide."""

from collections.abc import Callable

from forebay.client.channels import service_errors
from forebay.client.service_client import ServiceClient
from forebay.common.callbacks import awaited
from forebay.pb.backup.v1 import backup_pb2 as pb
from forebay.pb.backup.v1.backup_pb2_grpc import BackupServiceStub


class BackupClient(ServiceClient):
    """Takes backups of a running service."""

    async def backup(self, receive: Callable[[pb.BackupResponse], object], kind: str = "") -> None:
        """Download one backup archive from the service. The archive is complete when this method returns.

        Args:
            receive: called with each part, in order.
            kind: `Store` or `Outfeed`, to refuse a service of the other kind.

        Raises:
            ServiceError: the backup was refused or interrupted; discard the parts received.
        """
        call = BackupServiceStub(self._channel.get()).Backup(pb.BackupRequest(kind=kind))
        try:
            with service_errors(self._channel):
                async for response in call:
                    await awaited(receive(response))
        finally:
            call.cancel()
