"""Backups of archive version 1, with catalog version 1, keep restoring. Never record these files again.

Each holds three messages for `bills`, and ten for `orders`, which was detached.
"""

import lzma

import pytest

from integration.cli.command import forebay
from support.common.environment import DATA

pytestmark = pytest.mark.slow


async def test_recorded_version_1_backup_restores_all_messages(deployment):
    archive = lzma.decompress((DATA / "backup-v1" / f"{deployment.workload.kind.lower()}.tar.xz").read_bytes())
    result = await forebay("restore", "-", "--data", deployment.data, stdin=archive)
    assert result.status == 0, result
    deployment.configure("orders", "bills")
    await deployment.start()
    await deployment.workload.drain()
    assert deployment.workload.received == {number: {"orders" if number < 10 else "bills"} for number in range(13)}
