"""Record the fixtures of a release. In tests/: `RELEASE/.venv/bin/python -m compat.record RELEASE DIRECTORY`.

RELEASE is a checkout of that release, after `make venv`. Fixtures that are committed are never recorded again: a new
format version gets a directory of its own. The lists of names and the protos in `data/released` are updated.
"""

import asyncio
import subprocess
import sys
import tempfile
import time
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path

import yaml

import forebay
from compat.deployment import (
    ACKNOWLEDGED,
    ARTICLES,
    ENDINGS,
    MESSAGES,
    SAMPLES,
    TORRENTS,
    TRACKER,
    URI,
    CompatDeployment,
)
from compat.fixtures import RELEASED_DATA, pack
from compat.imported_directory import record_import
from compat.record_backlogs import record_backlogs
from compat.record_broker import record_broker
from compat.record_packed_backlogs import record_packed_backlogs
from compat.record_recovery import record_erasure, record_handover
from compat.record_store_state import record_store_state
from compat.released_names import add_names, write_names
from compat.router_backlog import record_router_backlog
from compat.surface import cli_surface, crd_surface, documented_python_surface
from forebay.client import OutfeedClient
from forebay.pb.announcer.v1 import announcer_pb2
from forebay.pb.conduit.v1 import conduit_pb2
from integration.conduit.service.waiting import wait_for_declaration
from support.announcer.announce_requests import client_announce
from support.announcer.trackers import HttpTracker
from support.common.environment import FOREBAY, VERSION
from support.common.eventually import eventually
from support.common.ports import free_port
from support.peers.recording_peer import RecordingPeer


async def fill_announcer(deployment: CompatDeployment) -> None:
    async with deployment.announcer.client() as client:
        for fields in ({"peer": "leecher"}, {"peer": "seed", "port": 7000, "event": announcer_pb2.EVENT_STARTED}):
            await client.announce([client_announce(info_hash=torrent, **fields) for torrent in TORRENTS])
        done = {"peer": "seed", "port": 7000, "left": 0, "event": announcer_pb2.EVENT_COMPLETED}
        await client.announce([client_announce(info_hash=torrent, **done) for torrent in TORRENTS])


async def fill_store(deployment: CompatDeployment) -> None:
    async with deployment.store.client() as client:
        async with client.publisher("till") as publisher:
            await publisher.send(MESSAGES)
        assert len(await client.get("orders", ACKNOWLEDGED)) == ACKNOWLEDGED


async def fill_outfeed(deployment: CompatDeployment) -> None:
    async with OutfeedClient.connect(deployment.outfeed.address) as client:
        for part in (ARTICLES[:30], ARTICLES[30:]):
            assert [verdict async for verdict in client.offer(article.content for article in part)]
            await client.flush("west")

        async def spilled() -> bool:
            east, west = await client.peers()
            return east.counters.accepted == west.backlog.entries == len(ARTICLES)

        await eventually(spilled)


async def fill_conduit(deployment: CompatDeployment, stack: AsyncExitStack) -> int:
    """Return how many of the last samples went to the Spill."""
    (await stack.enter_async_context(deployment.edge())).subscribe(URI)
    await wait_for_declaration(deployment.conduit, conduit_pb2.DECLARATION_KIND_SUBSCRIBER, URI)
    async with deployment.conduit.client() as client, client.attach("recorder") as attached:
        publisher = await attached.publisher(URI, congestion=conduit_pb2.CONGESTION_SPILL)
        assert (await publisher.publish(SAMPLES)).accepted == len(SAMPLES)
        await asyncio.sleep(12)  # also long enough for a snapshot of the swarms
        return (await client.node()).spilled


async def record_data(ending: str, directory: Path, target: Path) -> None:
    east, tracker = RecordingPeer(), HttpTracker()
    await east.start()
    await tracker.start(**TRACKER)
    tracker.gate.clear()
    deployment = CompatDeployment(directory, east.port, free_port(), tracker.url())
    await deployment.start(time.time())
    async with AsyncExitStack() as stack:
        await fill_announcer(deployment)
        await fill_store(deployment)
        await fill_outfeed(deployment)
        spilled = await fill_conduit(deployment, stack)
        if ending == "killed":
            deployment.kill()
        else:
            assert await asyncio.to_thread(deployment.running.stop, 60) == 0
    await tracker.stop()
    pack(target / f"{ending}.tar.xz", {"data": deployment.data}, spilled=spilled)


def record_surface(release: Path) -> None:
    write_names(RELEASED_DATA / "python.txt", documented_python_surface(release))
    write_names(RELEASED_DATA / "cli.txt", cli_surface())
    crds = [yaml.safe_load(path.read_text()) for path in release.glob("charts/forebay/files/crds/*.yaml")]
    add_names(RELEASED_DATA / "crd.txt", VERSION, crd_surface(crds))
    build = [FOREBAY.with_name("buf"), "build", release / "protos", "--exclude-source-info"]
    subprocess.run([*build, "--output", RELEASED_DATA / "protos.binpb"], check=True)


def main(release: Path, target: Path) -> None:
    assert Path(forebay.__file__).is_relative_to(release), "run this with the Python of the release"
    record_surface(release)
    recorders = [partial(record_data, ending) for ending in ENDINGS]
    recorders += record_broker, record_store_state, record_handover, record_erasure
    recorders += record_router_backlog, record_backlogs, record_packed_backlogs, record_import
    for record in recorders:
        with tempfile.TemporaryDirectory() as directory:
            asyncio.run(record(Path(directory), target))


if __name__ == "__main__":
    main(*(Path(argument).resolve() for argument in sys.argv[1:]))
