"""An Announcer and its Forwarders on a real cluster: announced to from pods over HTTP and UDP, through its Service."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from e2e.cluster import Cluster, until
from e2e.conftest import SCRATCH
from e2e.helper_pod import helper_pod, helper_service
from e2e.namespace import ClusterNamespace, condition
from e2e.release import Release
from forebay.announcer.persistence.snapshot_file import NAME
from support.common.eventually import eventually
from support.kube.access import KubectlError
from support.kube.operator_namespace import announcer_manifest, forwarder, resource

CLIENT = Path(__file__).parents[1] / "support" / "announcer" / "announce_client.py"
SCRIPTED = Path(__file__).with_name("scripted_tracker.py")
POD = "swarm-announcer-0"
PORT, SCRIPTED_PORT = 6969, 8080
NEAR, FAR = "near", "far"
"""Pods of clients."""
RESOURCES = "announcers,forwarders,spills"
SNAPSHOT = f"/var/lib/forebay/announcer/{SCRATCH}.swarm/{NAME}"
RETRY_SECONDS = 60
"""The retry delay that the scripted tracker returns."""


@pytest.fixture(scope="module")
def swarm(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterNamespace]:
    """Provide a Ready Announcer with a Spill that forwards to another Announcer, a scripted tracker and a missing
    one.
    """
    namespace = ClusterNamespace(cluster, SCRATCH, tmp_path_factory.mktemp("swarm"))
    pods = [helper_pod(release, name) for name in (NEAR, FAR)]
    scripted = helper_pod(release, "scripted", SCRIPTED, SCRIPTED_PORT), helper_service("scripted", SCRIPTED_PORT)
    namespace.apply(
        *pods, *scripted, resource("Spill", "main", managed={"storage": "1GiB"}), announcer_manifest("upstream")
    )
    namespace.apply(announcer_manifest(spillRef={"name": "main"}))
    namespace.until_ready()
    until(lambda: all(namespace.pod_ready(name) for name in (NEAR, FAR, "scripted")))
    namespace.apply(
        forwarder("upstream", f"udp://upstream-announce.{SCRATCH}.svc:{PORT}/announce"),
        forwarder("scripted", f"http://scripted.{SCRATCH}.svc:{SCRIPTED_PORT}/announce"),
        forwarder("late", f"http://late-announce.{SCRATCH}.svc.cluster.local:{PORT}/announce"),
    )
    namespace.until_ready()
    yield namespace
    cluster("delete", RESOURCES, "--all", "-n", SCRATCH, "--timeout=120s")
    cluster("delete", "pods", NEAR, FAR, "scripted", "-n", SCRATCH, "--timeout=120s")
    cluster("delete", "service", "scripted", "-n", SCRATCH, "--timeout=120s")
    cluster("delete", "pvc", "--all", "-n", SCRATCH, "--timeout=120s")


def torrent(name: str) -> bytes:
    """Derive an info hash from a name."""
    return name.encode().ljust(20, b".")


def run_client(swarm: ClusterNamespace, pod: str, *arguments: object) -> Any:
    """Run the announce client in a pod and return its output."""
    command = ["python3", "-c", CLIENT.read_text(), *map(str, arguments)]
    return json.loads(swarm.cluster("exec", "-n", swarm.namespace, pod, "--", *command))


def url(scheme: str, name: str = "swarm") -> str:
    """Where clients announce: the Service."""
    return f"{scheme}://{name}-announce.{SCRATCH}.svc:{PORT}/announce"


def announced(swarm: ClusterNamespace, pod: str, scheme: str, info_hash: bytes, port: int) -> Any:
    """Announce from a pod; the answer."""
    answer = run_client(swarm, pod, url(scheme), info_hash.hex(), f"{pod}-{port}", port)
    assert "failure" not in answer, answer
    return answer


def leecher_count(swarm: ClusterNamespace, scheme: str, info_hash: bytes) -> int:
    """Scrape a torrent and return the number of leechers."""
    return int(run_client(swarm, NEAR, url(scheme), info_hash.hex())["incomplete"])


def address(swarm: ClusterNamespace, pod: str) -> str:
    return str(swarm.get("pod", pod)["status"]["podIP"])


def scripted_requests(swarm: ClusterNamespace, info_hash: bytes) -> list[float]:
    """Return the times at which the scripted tracker received announces for a torrent."""
    code = f"import urllib.request as r; print(r.urlopen('http://127.0.0.1:{SCRIPTED_PORT}/requests').read().decode())"
    found = json.loads(swarm.cluster("exec", "-n", swarm.namespace, "scripted", "--", "python3", "-c", code))
    return [moment for moment, known in found if known == info_hash.hex()]


async def hashes(swarm: ClusterNamespace, name: str) -> set[bytes]:
    """The torrents that an Announcer tracks."""
    async with swarm.announcer(name) as client:
        return {each.info_hash async for each in client.swarms()}


def test_resources_report_observed_generation_and_ready_reason(swarm: ClusterNamespace):
    for kind, name in (("announcer", "swarm"), ("announcer", "upstream"), ("forwarder", "upstream")):
        body = swarm.get(kind, name)
        assert body["status"]["observedGeneration"] == body["metadata"]["generation"]
        assert condition(body, "Ready")["reason"] == "Applied"


def test_kubectl_get_prints_announcer_and_forwarder_columns(swarm: ClusterNamespace):
    head, *rows = swarm.cluster("get", "an", "-n", swarm.namespace).splitlines()
    assert head.split() == ["NAME", "READY", "REASON", "TORRENTS", "PEERS", "AGE"]
    assert {row.split()[0] for row in rows} == {"swarm", "upstream"}
    head, *rows = swarm.cluster("get", "fw", "-n", swarm.namespace).splitlines()
    assert head.split() == ["NAME", "READY", "REASON", "STATE", "ANSWERS", "AGE"]
    assert {tuple(row.split()[:3]) for row in rows} == {
        (name, "True", "Applied") for name in ("late", "scripted", "upstream")
    }


def test_announce_service_is_a_load_balancer_that_preserves_client_addresses(swarm: ClusterNamespace):
    spec = swarm.get("service", "swarm-announce")["spec"]
    assert (spec["type"], spec["externalTrafficPolicy"]) == ("LoadBalancer", "Local")
    assert {(each["protocol"], each["port"]) for each in spec["ports"]} == {("TCP", PORT), ("UDP", PORT)}
    assert all(each["nodePort"] for each in spec["ports"])


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_clients_in_pods_find_each_other_by_their_own_addresses(swarm: ClusterNamespace, scheme: str):
    info_hash = torrent(f"found-{scheme}")
    assert announced(swarm, NEAR, scheme, info_hash, 1001)["peers"] == []
    answer = announced(swarm, FAR, scheme, info_hash, 1002)
    assert answer["peers"] == [f"{address(swarm, NEAR)}:1001"]
    assert leecher_count(swarm, scheme, info_hash) == 2
    assert info_hash in await hashes(swarm, "swarm")


@pytest.mark.parametrize("scheme", ["http", "udp"])
async def test_announces_are_forwarded_to_upstream_trackers(swarm: ClusterNamespace, scheme: str):
    info_hash = torrent(f"passed-on-{scheme}")
    announced(swarm, NEAR, scheme, info_hash, 2001)

    async def arrived() -> bool:
        return info_hash in await hashes(swarm, "upstream") and bool(scripted_requests(swarm, info_hash))

    await eventually(arrived, within=60, every=1)


async def test_forwarder_is_suspended_until_its_host_name_resolves(swarm: ClusterNamespace):
    announced(swarm, NEAR, "http", torrent("in-vain"), 3001)

    def suspended() -> bool:
        found = condition(swarm.get("forwarder", "late"), "Suspended")
        assert (found["status"], found["reason"]) == ("True", "NameUnknown"), found
        return True

    until(suspended, within=120)
    degraded = condition(swarm.get("announcer", "swarm"), "Degraded")
    assert (degraded["status"], degraded["reason"]) == ("True", "ForwarderUnavailable")
    assert "late: " in degraded["message"]
    swarm.apply(announcer_manifest("late"))
    swarm.until_ready()
    numbers = iter(range(3002, 3100))

    async def served() -> bool:
        # Announces skip the forwarder until its next probe is due.
        info_hash = torrent(f"late-{next(numbers)}")
        announced(swarm, NEAR, "http", info_hash, 3001)
        return await eventually(lambda: arrived(info_hash), within=10, every=1)

    async def arrived(info_hash: bytes) -> bool:
        assert info_hash in await hashes(swarm, "late")
        return True

    await eventually(served, within=360, every=2)
    until(lambda: condition(swarm.get("forwarder", "late"), "Suspended")["status"] == "False", within=60)
    # Status changes that affect only statistics are written once a minute.
    until(lambda: swarm.get("forwarder", "late")["status"]["answers"] > 0, within=120)
    assert swarm.get("forwarder", "late")["status"]["state"] == "Enabled"


def test_announcer_and_forwarder_edits_apply_without_pod_restart(swarm: ClusterNamespace):
    pods = swarm.pods()
    swarm.edit("announcer", "swarm", announces={"interval": "20m"})
    swarm.edit("forwarder", "late", pause=True)
    swarm.until_ready()
    # The interval is short until a forwarder has answered.
    until(lambda: announced(swarm, NEAR, "http", torrent("edited"), 4001)["interval"] == 1200)
    until(lambda: swarm.get("forwarder", "late")["status"]["state"] == "Paused", within=60)
    assert swarm.pods() == pods


@pytest.mark.parametrize(
    ("kind", "spec", "field"),
    [
        ("announcer", {"spillRef": None}, "spillRef"),
        ("announcer", {"announces": {"numwant": 201}}, "numwant"),
        ("announcer", {"torrents": {"infoHashes": ["c0ffee"]}}, "infoHashes"),
        ("forwarder", {"announcerRef": {"name": "other"}}, "announcerRef"),
        ("forwarder", {"url": "ftp://tracker.example/"}, "url"),
    ],
)
def test_invalid_edit_is_rejected_with_the_field_name(swarm: ClusterNamespace, kind: str, spec: dict, field: str):
    with pytest.raises(KubectlError, match=field):
        swarm.edit(kind, {"announcer": "swarm", "forwarder": "upstream"}[kind], **spec)
    swarm.until_ready()


@pytest.mark.parametrize("grace", [0, 45], ids=["killed", "deleted"])
async def test_swarms_and_scheduled_jobs_survive_pod_replacement(swarm: ClusterNamespace, grace: int):
    info_hash = torrent(f"lasting-{grace}")
    announced(swarm, NEAR, "udp", info_hash, 5001)
    [first] = until(lambda: scripted_requests(swarm, info_hash), within=60)
    await eventually(lambda: is_scheduled(swarm, info_hash), within=60, every=1)
    # A snapshot that started earlier may finish slightly later.
    until(lambda: snapshot(swarm) > first + 1, within=60)
    before = swarm.pods()[POD]
    force = ["--force"] if grace == 0 else []
    swarm.cluster("delete", "pod", POD, "-n", swarm.namespace, f"--grace-period={grace}", *force, "--wait=false")
    until(lambda: swarm.pod_ready(POD, other_than=before))
    swarm.until_ready()
    # The Service routes to the new pod shortly after it is ready; until then, connections are refused.
    assert until(lambda: [leecher_count(swarm, "http", info_hash)]) == [1]
    requests = until(lambda: len(found := scripted_requests(swarm, info_hash)) > 1 and found, within=240)
    assert requests[1] - first > RETRY_SECONDS - 1
    assert len(requests) == 2


async def is_scheduled(swarm: ClusterNamespace, info_hash: bytes) -> bool:
    async with swarm.announcer("swarm") as client:
        queue = await client.queue()
    return info_hash in [each.info_hash for each in queue.next_scheduled]


def snapshot(swarm: ClusterNamespace) -> float:
    """When the swarms were written last, in seconds since the epoch."""
    code = f"import os; print(os.stat('{SNAPSHOT}').st_mtime)"
    return float(swarm.cluster("exec", "-n", swarm.namespace, POD, "--", "python3", "-c", code))


def test_deleted_announcer_is_purged_from_its_spill(swarm: ClusterNamespace):
    uid = swarm.get("announcer", "swarm")["metadata"]["uid"]
    assert uid in spill_service_uids(swarm)
    swarm.edit("spill", "main", detachedRetention="0s")
    swarm.cluster("delete", "announcer", "swarm", "-n", swarm.namespace, "--timeout=60s")
    until(lambda: uid not in spill_service_uids(swarm), within=240)
    assert condition(swarm.get("forwarder", "upstream"), "Ready")["reason"] == "ParentMissing"
    assert swarm.cluster.exists("pvc", f"data-{POD}", "-n", swarm.namespace)
    assert not swarm.cluster.exists("service", "swarm-announce", "-n", swarm.namespace)


def spill_service_uids(swarm: ClusterNamespace) -> set[str]:
    """The uids of the services that the Spill knows."""
    return {service["uid"] for service in swarm.get("spill", "main").get("status", {}).get("services", [])}
