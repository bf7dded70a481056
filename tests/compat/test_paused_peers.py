"""The recorded pause of an Outfeed's peer is read."""

import shutil

from support.common.environment import CHECKOUT
from support.common.fake_clock import FakeClock
from support.outfeed.article_storage import open_article_storage


async def test_recorded_pause_is_read(tmp_path):
    shutil.copytree(CHECKOUT / "tests/data/paused-peers-v1", tmp_path, dirs_exist_ok=True)
    async with open_article_storage(tmp_path, FakeClock()) as storage:
        assert "5f0c7a52-3b1e-4d69-9a47-0c8e2d6b91f3" in storage.paused
        assert "another" not in storage.paused
