"""The block of a `TemporaryStore`. Its start is a fake, which creates the directory but no process."""

from contextlib import asynccontextmanager
from unittest.mock import patch

from forebay.testing import TemporaryStore
from integration.cancellation.matrix import Rows, World

ROWS = Rows()


class DirectoryWorld(World):
    def __init__(self, directory):
        self.directory = directory
        self.stores = []
        """Keeps the garbage collector from removing their directories."""

    async def state(self):
        return list(self.directory.glob("forebay-*"))


@asynccontextmanager
async def world(directory, _redis=""):
    with patch.object(TemporaryStore, "start"), patch("tempfile.tempdir", str(directory)):
        yield DirectoryWorld(directory)


@ROWS.add(TemporaryStore.__aenter__, TemporaryStore.__aexit__)
async def block(world):
    world.stores.append(TemporaryStore())
    async with world.stores[-1]:
        pass
