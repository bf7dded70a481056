"""A volume that holds a service's data under another name."""

from forebay.hosting.data_directories import adopt_volume
from support.common.sync_recorder import recorded_syncs


async def test_adopted_directory_keeps_its_new_name_after_a_power_loss(tmp_path):
    (tmp_path / "old.main").mkdir()
    (tmp_path / "old.main/file").write_bytes(b"data")
    with recorded_syncs(tmp_path) as syncs:
        await adopt_volume(tmp_path / "new.main")
        assert syncs.durable().get("new.main/file") == b"data"
