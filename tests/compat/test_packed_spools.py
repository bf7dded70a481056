"""The services and the job of release 0.6.0 cannot read blocks. They refuse a packed spool, and delete nothing."""

import asyncio
import subprocess
import sys
from functools import partial

import pytest

from compat import backlogs
from compat.backlogs import PACKED, BacklogServices
from compat.fixtures import unpack
from compat.released_code import older_release
from compat.router_backlog import join_viewers
from support.common.eventually import eventually
from support.peers.recording_peer import RecordingPeer
from support.peers.valkey import new_valkey
from support.router.threads import Inbox

pytestmark = pytest.mark.slow

REFUSAL = "the spool's meta hash is damaged"
JOB = """
import sys
from forebay_spark.compaction.owners import seal_owners
from forebay_spark.compaction.spill_location import SpillLocation
seal_owners(SpillLocation("outfeed", *sys.argv[1:]))
"""


async def dump_streams(valkey):
    return {key: await valkey.command("DUMP", key) for key in await valkey.command("KEYS", "*}:[BDR]*")}


async def reports_refusal(service):
    return REFUSAL in service.log_text() or any(REFUSAL in each.message for each in await service.degradations())


@older_release
async def test_release_without_blocks_refuses_packed_spools(code_of, monkeypatch):
    code = code_of("0.6.0")
    monkeypatch.setenv("PYTHONPATH", f"{code / 'services'}:{code / 'spark'}")
    peer, inbox = RecordingPeer(), Inbox()
    async with new_valkey() as valkey:
        facts = unpack(PACKED, valkey.directory)
        await valkey.start()
        before = await dump_streams(valkey)
        services = BacklogServices(valkey.directory, valkey.url)
        await peer.start()
        services.outfeed.peer("absent", peer.port)
        try:
            for service in services.all:
                service.uids.update(facts["uids"][service.kind])
                service._command = True
            await asyncio.gather(*(service.start() for service in services.all))
            async with services.router.process("viewer") as viewer, services.edge() as edge:
                await join_viewers(viewer, inbox)
                edge.subscribe(backlogs.SPILLED_URI)
                for service in services.all:
                    await eventually(partial(reports_refusal, service))
        finally:
            for service in services.all:
                await service.close()
            await peer.stop()
        command = [sys.executable, "-c", JOB, services.outfeed.uids[f"Outfeed/{services.outfeed.name}"], valkey.url]
        job = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True, check=False)
        assert REFUSAL in job.stderr
        after = await dump_streams(valkey)
        assert {key: after.get(key) for key in before} == before
        assert (inbox.bodies, peer.articles) == ([], {})
