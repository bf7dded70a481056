"""The file with the last valid policies."""

import errno
from unittest.mock import patch

from forebay.msgstore import RealDisk
from forebay.store.policies import policy_file
from support.store.socketless import SocketlessStore


async def test_policies_are_written_again_after_a_failed_sync_even_if_the_change_is_taken_back(tmp_path):
    store = SocketlessStore(tmp_path)
    async with store.running():
        store.add("StorePolicy", "short", pattern=".*", maxLength=5)
        with patch.object(RealDisk, "sync_folder", side_effect=OSError(errno.EIO, "sync failed")):
            await store.apply()
        assert list(policy_file.read(tmp_path)) == ["short"]
        del store.resources["StorePolicy", "short"]
        await store.apply()
        assert policy_file.read(tmp_path) == {}
