"""Observes and evicts a continuous archive, and reads its table from a pod of the Spark image."""

import json

from e2e.cluster import Body, until
from e2e.helper_pod import helper_pod
from e2e.namespace import ClusterNamespace, condition
from e2e.release import SPARK_IMAGE, Release

RUN_SECONDS = 600
READER = "table-reader"
PRINT_ROWS = """
import glob, json, os, sys
sys.path += glob.glob("/opt/spark/python/lib/*.zip")
from deltalake import DeltaTable
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import delta_location
uri, options = delta_location(Location.parse(sys.argv[1]))
rows = DeltaTable(uri, storage_options=options).to_pyarrow_dataset().to_table(["address", "body"]).to_pylist()
print(json.dumps([(row["address"], row["body"].decode()) for row in rows]), flush=True)
os._exit(0)  # Arrow's threads can abort a normal exit.
"""


def reader_pod(release: Release, volume: Body, **container: object) -> Body:
    """Build the pod for `table_rows`, with a volume at /lake."""
    pod = helper_pod(release, READER)
    pod["spec"]["volumes"] = [{"name": "lake", **volume}]
    mounts = [{"name": "lake", "mountPath": "/lake"}]
    pod["spec"]["containers"][0] |= {"image": SPARK_IMAGE, "volumeMounts": mounts, **container}
    return pod


def table_rows(namespace: ClusterNamespace, table: str) -> list[tuple[str, str]]:
    """Return the address and the body of each row."""
    command = "/opt/forebay/bin/python", "-c", PRINT_ROWS, table
    output = namespace.cluster("exec", READER, "-n", namespace.namespace, "--", *command)
    return [tuple(row) for row in json.loads(output)]


def until_archiving(namespace: ClusterNamespace, name: str, other_than: str = "") -> str:
    """Wait until a run other than the given one archives all its queues, and return its name."""

    def check() -> str:
        body = namespace.get("compaction", name)
        reasons = [condition(body, kind).get("reason") for kind in ("Ready", "Progressing", "Degraded")]
        assert reasons == ["Continuous", "Archiving", "AsExpected"], body.get("status")
        assert body["status"]["lastRun"]["name"] != other_than, body["status"]
        return body["status"]["lastRun"]["name"]

    return until(check, RUN_SECONDS)


def evict_run(namespace: ClusterNamespace, name: str, run: str) -> Body:
    """Evict the pods of a run, as draining their node does. Return its status once the next run has started."""
    pods = namespace.cluster.items("pods", namespace.namespace, f"forebay.dev/run={run}")
    # The driver goes last, because it deletes its executors when it stops.
    for pod in sorted(pods, key=lambda pod: pod["metadata"]["labels"]["app.kubernetes.io/component"] == "driver"):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod["metadata"]["name"]}}
        path = f"/api/v1/namespaces/{namespace.namespace}/pods/{pod['metadata']['name']}/eviction"
        namespace.cluster("create", "--raw", path, "-f", "-", stdin=json.dumps(eviction))
    until(lambda: namespace.get("compaction", name)["status"]["lastRun"]["name"] != run, RUN_SECONDS)
    return next(each for each in namespace.get("compaction", name)["status"]["earlierRuns"] if each["name"] == run)
