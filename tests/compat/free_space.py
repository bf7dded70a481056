"""Services that see a fake amount of free disk space. Their processes import this module, so it must stay light."""

import os
from functools import partial


def fake_free_space(server, size: int) -> None:
    """Make the processes that a harness starts from now on believe that `size` bytes are free."""
    factory = server.factory()
    server.factory = lambda: partial(_create, factory, size)


def _create(factory, size: int):
    real = os.statvfs

    def statvfs(path):
        found = real(path)
        blocks = size // found.f_frsize
        return os.statvfs_result((*found[:3], blocks, blocks, *found[5:]))

    os.statvfs = statvfs
    return factory()
