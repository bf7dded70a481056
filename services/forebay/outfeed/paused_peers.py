"""Stores which peers were paused through the API, so that a pause lasts until `resume`."""

from contextlib import suppress

from forebay.msgstore import Disk
from forebay.msgstore.reserve import Reserve

PREFIX = "paused-peer-"


class PausedPeers:
    """The storage IDs of the paused peers.

    Each has an empty file in the data directory. Resuming a peer, which can end a full disk, therefore needs no space.
    """

    def __init__(self, disk: Disk, reserve: Reserve) -> None:
        self._disk = disk
        self._reserve = reserve
        self._ids = {name.removeprefix(PREFIX) for name in disk.names() if name.startswith(PREFIX)}

    def __contains__(self, data_id: str) -> bool:
        return data_id in self._ids

    def add(self, data_id: str) -> None:
        """Durably record that a peer is paused. This blocks, and raises `OSError`."""
        with suppress(FileExistsError):
            self._reserve.retry(lambda: self._disk.create(PREFIX + data_id).close())
        self._disk.sync_folder()
        self._ids.add(data_id)

    def discard(self, data_id: str) -> None:
        """Durably record that a peer is not paused. This blocks, and raises `OSError`."""
        with suppress(FileNotFoundError):
            self._disk.unlink(PREFIX + data_id)
        self._disk.sync_folder()
        self._ids.discard(data_id)
