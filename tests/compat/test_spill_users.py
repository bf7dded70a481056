"""A service understands the hash in which the services of a release list themselves as users of a Redis."""

import time

import pytest

from compat.backlogs import USERS
from compat.fixtures import by_tier, extract
from forebay.spill import Spill, SpillSettings
from support.common.eventually import eventually
from support.common.releases import releases_since
from support.peers.valkey import new_valkey


@pytest.mark.parametrize("release", by_tier(releases_since("0.7.0")))
async def test_service_renews_its_own_entry_and_counts_the_others(release):
    async def deadlines():
        return {user: int(deadline) for user, deadline in (await valkey.command("HGETALL", USERS)).items()}

    async with new_valkey() as valkey:
        facts = extract(release, "backlogs", valkey.directory)
        await valkey.start()
        for user in await deadlines():  # as if the services had stopped two minutes ago
            await valkey.command("HINCRBY", USERS, user, int((time.time() - facts["time"] - 120) * 1000))
        before = await deadlines()
        uid = facts["uids"]["Router"]["Router/main"]
        spill = Spill(SpillSettings(valkey.url, connect_timeout=30, answer_timeout=30, is_service=True), "router", uid)
        try:
            await spill.ready()
            await eventually(lambda: spill._share.is_shared)
        finally:
            await spill.close()
        after = await deadlines()
    assert len(before) == 4
    assert after.keys() == before.keys()
    assert [user for user in after if after[user] > before[user]] == [f"router/{uid}".encode()]
