"""examples/telemetry on a real cluster, with its conduit and MQTT devices on this machine, using node ports."""

import asyncio
import re
from base64 import b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import grpc
import pytest
import yaml

from e2e.archives import READER, reader_pod
from e2e.cluster import Body, Cluster, until
from e2e.fault_injection import crash
from e2e.namespace import ClusterNamespace, condition
from e2e.plugin import PLUGIN
from e2e.release import Release
from forebay.pb.conduit.v1.conduit_pb2 import GetSubscriptionRequest
from forebay.pb.conduit.v1.conduit_pb2_grpc import ConduitServiceStub
from support.common.console import console_session
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Running
from support.conduit.telemetry import MANIFEST, run_fleet
from support.kube.access import KubectlError
from support.kube.operator_namespace import resource
from support.store.calls import queues

pytestmark = pytest.mark.long("repeats on a cluster what integration tests cover")

NAMESPACE = "forebay-e2e-telemetry"
NAMESPACES = [NAMESPACE]
GATEWAY = "gateway-conduitnode-0"
RUN_SECONDS = 420
WAIT_FOR_FILE = """
import glob, time
while not glob.glob("/lake/plant/**/*.parquet", recursive=True):
    time.sleep(0.1)
"""
# The directory also holds the files of the killed run and those that were merged, so ask the table which ones count.
PRINT_BODIES = """
import json, deltalake, pyarrow.parquet
for file in deltalake.DeltaTable("/lake/plant").file_uris():
    table = pyarrow.parquet.ParquetFile(file).read(["body", "device", "number", "body_error"], use_threads=False)
    for row in table.to_pylist():
        body = json.loads(row["body"])
        assert (row["device"], row["number"], row["body_error"]) == (body["device"], body["number"], None), row
        print(row["body"].decode())
"""


@pytest.fixture(scope="module")
def plant(release: Release, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> ClusterNamespace:
    """The example, Ready, with its archive suspended, and a pod that can read the archive."""
    plant = ClusterNamespace(cluster, NAMESPACE, tmp_path_factory.mktemp("telemetry"))
    bodies = {body["kind"]: body for body in yaml.safe_load_all(MANIFEST.read_text())}
    bodies["Compaction"]["spec"]["suspend"] = True
    # Expose the listeners to devices outside the cluster. The integration test covers the gateway's key.
    bodies["ConduitNode"]["spec"] |= {"externalService": {"type": "LoadBalancer"}, "allowAnonymous": True}
    bodies["Store"]["spec"]["externalService"] = {"type": "LoadBalancer", "listeners": ["mqtt"]}
    user = resource("StoreUser", "ovens", storeRef={"name": "plant"}, permissions=[{"write": r"^amq\.topic$"}])
    reader = reader_pod(release, {"persistentVolumeClaim": {"claimName": "lake"}})
    plant.apply(*bodies.values(), user, reader)
    ready = [
        "--for=condition=Ready",
        "shovel/ingest",
        "store/plant",
        "storeuser/ovens",
        f"pod/{READER}",
        "--timeout=300s",
    ]
    cluster("wait", "-n", NAMESPACE, *ready, within=330)
    until(lambda: plant.get("store", "plant")["status"].get("inSync") == "3/3")
    return plant


def node_address(plant: ClusterNamespace, service: str) -> tuple[str, int]:
    host = plant.get("pod", GATEWAY)["status"]["hostIP"]
    return host, plant.get("service", service)["spec"]["ports"][0]["nodePort"]


def in_reader(plant: ClusterNamespace, program: str) -> str:
    command = ["/opt/forebay/bin/python", "-c", program]
    return plant.cluster("exec", READER, "-n", NAMESPACE, "--", *command, within=RUN_SECONDS)


async def queued(plant: ClusterNamespace) -> int:
    """The depth of the queue, or -1 while it cannot be read."""
    try:
        async with plant.store("plant") as channel:
            return (await queues(channel))["readings"].ready
    except grpc.RpcError:
        return -1


async def all_moved(plant: ClusterNamespace) -> bool:
    async with plant.conduit("gateway", GATEWAY) as channel:
        response = await ConduitServiceStub(channel).GetSubscription(GetSubscriptionRequest(name="ingest"))
    return not response.subscription.samples


def describe_archive(plant: ClusterNamespace) -> str:
    """The status of the Compaction, its Jobs and their pods, and the end of each driver's log."""
    own = ("-n", NAMESPACE, "-l", "app.kubernetes.io/name=compaction")
    commands = [
        ("get", "compaction", "archive", "-n", NAMESPACE, "-o", "jsonpath={.status}"),
        ("get", "jobs,pods", *own, "-o", r'jsonpath={range .items[*]}{.metadata.name} {.status}{"\n"}{end}'),
        ("logs", *own, "--tail=60", "--prefix", "--timestamps", "--ignore-errors"),
    ]
    texts = []
    for command in commands:
        try:
            texts.append(f"== kubectl {' '.join(command[:2])}\n{plant.cluster(*command, within=60)}")
        except KubectlError as error:
            texts.append(str(error))
    return "\n".join(texts)


@contextmanager
def explaining_failures(plant: ClusterNamespace) -> Iterator[None]:
    """Add the state of the archive to a failure. That includes the skip by `crash`, if the driver has ended already."""
    try:
        yield
    except (Exception, pytest.fail.Exception, pytest.skip.Exception) as error:
        raise AssertionError(f"{type(error).__name__}: {error}\n{describe_archive(plant)}") from error


def archive_with_a_crash(plant: ClusterNamespace, rows: int) -> Body:
    """Start the archive with three batches, kill it when its first file appears, and wait for its restart.

    Returns the Compaction once the second run is archiving.
    """

    def restarted() -> Body:
        body = plant.get("compaction", "archive")
        assert body["status"]["lastRun"]["name"] != first["name"], body["status"]
        assert condition(body, "Progressing").get("reason") == "Archiving", body["status"]
        assert "lastCommit" in body["status"]["archive"], body["status"]
        return body

    plant.edit("compaction", "archive", suspend=False, archive={"maxRowsPerBatch": rows // 3 + 1})
    first = until(lambda: plant.get("compaction", "archive").get("status", {}).get("lastRun"))
    [pod] = until(lambda: plant.cluster.items("pods", NAMESPACE, f"forebay.dev/run={first['name']}"))
    in_reader(plant, WAIT_FOR_FILE)
    crash(pod["metadata"]["uid"], b"jobs.py")
    return until(restarted, RUN_SECONDS)


async def test_every_confirmed_sample_is_archived_once_although_each_part_is_killed(
    plant: ClusterNamespace, tmp_path: Path
):
    def stored():
        # The port-forward blocks while it starts, and this loop carries the link.
        return asyncio.to_thread(asyncio.run, queued(plant))

    pods, primary = plant.pods(), plant.get("store", "plant")["status"]["primary"]
    [shovel] = (name for name in pods if name.startswith("ingest-shovel"))
    gateway, broker = node_address(plant, "gateway-conduit-0"), node_address(plant, "plant-store-external")
    secret = plant.get("secret", "ovens-storeuser")["data"]
    login = {key: b64decode(secret[key]).decode() for key in ("FOREBAY_USERNAME", "FOREBAY_PASSWORD")}
    async with run_fleet(gateway, broker, tmp_path, devices=2, rate=100, login=login) as fleet:
        await fleet.until_flowing(stored)
        for pod, *command in ([GATEWAY], [shovel], [primary], ["samples-valkey-0", b"valkey-server"]):
            crash(pods[pod], *command)
            await fleet.until_flowing(stored)
    await eventually(lambda: all_moved(plant), every=1)

    async def depth():
        return max(await queued(plant), 0)

    async def is_archived():
        return await queued(plant) == 0

    rows = await eventually(depth, every=1)
    with explaining_failures(plant):
        until(lambda: plant.get("compaction", "archive").get("status", {}).get("archive", {}).get("lag"))
        status = archive_with_a_crash(plant, rows)["status"]
        assert [run["state"] for run in status["earlierRuns"]] == ["Failed"]
        assert [(each["store"], each["queue"]) for each in status["archive"]["queues"]] == [("plant", "readings")]
        await eventually(is_archived, within=RUN_SECONDS, every=2)
        bodies = in_reader(plant, PRINT_BODIES).splitlines()
        fleet.check(bodies)
        assert len(bodies) >= rows


async def test_console_shows_the_conduitnode_shovel_store_and_compaction(plant: ClusterNamespace, tmp_path: Path):
    command = [PLUGIN, "console", "-n", NAMESPACE]
    environment = {"KUBECONFIG": str(plant.cluster.kubeconfig), "HOME": str(tmp_path)}
    console = Running([*command, "--listen", f"127.0.0.1:{free_port()}"], tmp_path / "log", environment)
    try:
        url = (await eventually(lambda: re.search(r"Console: (\S+)", console.log.read_text())))[1]
        async with console_session(url) as visitor:
            await visitor.sees(f"/r/ConduitNode/{NAMESPACE}/gateway", "/plant/**")
            await visitor.sees(f"/r/Shovel/{NAMESPACE}/ingest", "running", "subscription ingest")
            await visitor.sees(f"/r/Store/{NAMESPACE}/plant", "Replicas", "readings")
            await visitor.sees(f"/r/Compaction/{NAMESPACE}/archive", "Archived queues", "Last commit")
    finally:
        console.stop()
