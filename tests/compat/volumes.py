"""Packs the volumes of a Store with one mirror, and prepares Stores that open them."""

from itertools import product
from pathlib import Path

from compat.fixtures import pack
from compat.wall_clock import set_wall_clock
from support.store.pods import StorePods
from support.store.server import StoreServer

VOLUMES = {"primary": "main-0", "mirror": "main-1"}
"""The pod that wrote each volume."""
DRIFT_RELEASE = "0.5.0"
"""Its mirrors keep what clients have removed, so their volumes are tested together with those of their primaries."""


def standalone_volumes(releases: list[str], *others: str) -> list[tuple[str, str]]:
    """Return the release and name of each volume that has the right state by itself."""
    return [each for each in product(releases, [*VOLUMES, *others]) if each != (DRIFT_RELEASE, "mirror")]


def kill_pods(pods: StorePods) -> None:
    """Kill all pods, so that none notices the end of another."""
    assert pods.holder == VOLUMES["primary"]
    assert sorted(pods.members) == pods.names
    for pod in pods.pods.values():
        pod.freeze()
    for pod in pods.pods.values():
        pod.running.kill()


async def restart_pods(pods: StorePods) -> None:
    for pod in pods.pods.values():
        await pod.start()
    await pods.opened()
    await pods.wait_in_sync()


def pack_volumes(file: Path, pods: StorePods, *others: Path, **facts) -> None:
    """Write a fixture with the volumes, the Lease, the UIDs of the resources, and some other directories."""
    directories = {volume: pods.pods[name].data for volume, name in VOLUMES.items()}
    directories |= {each.name: each for each in others}
    pack(file, directories, lease=pods.lease, uids=pods.pods[VOLUMES["primary"]].uids, **facts)


def store_on(volume: Path, facts: dict, seconds_later: float = 1) -> StoreServer:
    """Return a Store without mirrors for one extracted volume."""
    cluster = facts["lease"]["metadata"]["annotations"]["forebay.dev/cluster"]
    server = StoreServer(volume.parent, acceptOutdatedReplica=f"replica-{cluster[:8]}")
    server.data = volume
    set_wall_clock(server, facts["time"] + seconds_later)
    return server


def pods_on(directory: Path, facts: dict) -> StorePods:
    """Return the pods for both extracted volumes."""
    pods = StorePods(directory, mirrors=1)
    pods.api.objects["main"] = facts["lease"]
    pods.shorten_lease()
    for volume, name in VOLUMES.items():
        pod = pods.pods[name]
        pod.data = directory / volume
        pod.uids.update(facts["uids"])
        set_wall_clock(pod, facts["time"] + 1)
    return pods
