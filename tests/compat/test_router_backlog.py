"""The broadcasts that a release's Router stored for a slow thread reach that thread."""

import pytest

from compat.fixtures import by_tier, extract
from compat.router_backlog import BROADCASTS, join_viewers
from support.common.eventually import eventually
from support.common.releases import releases_since
from support.peers.valkey import new_valkey
from support.router.server import RouterServer
from support.router.threads import Inbox


@pytest.mark.parametrize("release", by_tier(releases_since("0.4.0")))
async def test_returning_thread_receives_its_backlog_in_order(release, tmp_path):
    async def has_found_backlog():
        return (await router.view()).spilled_octets

    async def start_late(*args, **kwargs):
        # On a busy machine, the backlog arrives before the caller of `thread` runs again.
        thread = await start(*args, **kwargs)
        await inbox.wait_for_messages(1)
        return thread

    inbox = Inbox()
    async with new_valkey() as valkey:
        facts = extract(release, "router-backlog", valkey.directory)
        await valkey.start()
        router = RouterServer(tmp_path, "main", valkey.url, domain="site")
        router.uids.update(facts["uids"])
        await router.start()
        try:
            await eventually(has_found_backlog)
            async with router.process("viewer") as viewer:
                start, viewer.thread = viewer.thread, start_late
                await join_viewers(viewer, inbox)
                await inbox.wait_for_messages(facts["waiting"])
        finally:
            await router.close()
    assert inbox.bodies == BROADCASTS[-facts["waiting"] :]
