"""Only one process at a time may use a data directory."""

import pytest

from forebay.common.errors import SettingsError
from forebay.runtime.data_directory import DataDirectoryLock


async def test_data_directory_is_created_and_locked_until_released(tmp_path):
    path = tmp_path / "a" / "b"
    first, second = DataDirectoryLock(path), DataDirectoryLock(path)
    await first.take()
    with pytest.raises(SettingsError, match=f"{path} is in use by pid"):
        await second.take()
    await first.release()
    await second.take()
    await second.release()
