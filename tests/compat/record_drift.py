"""Record the fixture of `compat.drift`. In tests/, with the code of 0.5.0: `python -m compat.record_drift`."""

import asyncio
import tempfile
from pathlib import Path

from compat import drift
from compat.fixtures import RELEASES
from compat.volumes import DRIFT_RELEASE, kill_pods, pack_volumes
from support.common.eventually import eventually
from support.store.pods import StorePods
from support.store.server import StoreServer


def is_synced(server: StoreServer) -> bool:
    """Return whether the state of a volume depends on no boot of this machine."""
    return "unsyncedBoot" not in (server.data / "replica.state").read_text()


async def record_drift(directory: Path, target: Path) -> None:
    pods = StorePods(directory, mirrors=1, minInSyncReplicas=2)
    drift.configure(pods)
    primary, mirror = pods.pods.values()
    try:
        await pods.start()
        await pods.wait_in_sync()
        await asyncio.to_thread(drift.create_and_remove, primary)
        await eventually(lambda: drift.has_freed_images(primary.data), within=120)
        await eventually(lambda: is_synced(primary) and is_synced(mirror))
        kill_pods(pods)
    finally:
        await pods.close()
    assert not drift.has_freed_images(mirror.data), "this release does not drift"
    pack_volumes(target / "drift.tar.xz", pods)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as scratch:
        asyncio.run(record_drift(Path(scratch), RELEASES[DRIFT_RELEASE]))
