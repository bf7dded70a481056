"""A namespace with the last release's examples and the shortest manifest of each kind, and its user's commands."""

import shlex
from pathlib import Path

from e2e.archives import reader_pod
from e2e.cluster import Body
from e2e.guide import run_script
from e2e.helper_pod import helper_pod
from e2e.namespace import ClusterNamespace
from e2e.release import Release
from e2e.s3_pod import BUCKET
from support.common.upgrade_steps import shortest_manifests
from support.common.yaml_text import load_yaml_documents
from support.kube.access import as_stream
from support.kube.operator_namespace import resource

TABLE = "/lake/inbox"
EXAMPLES = "tour/*.yaml", "store/storequeues.yaml", "worker/store.yaml"


class Site(ClusterNamespace):
    """`directory` must have the release's `examples`."""

    def __init__(self, release: Release, directory: Path, released_code: Path, bucket: dict[str, str]) -> None:
        super().__init__(release.cluster, release.name, directory)
        self.release = release
        self.released_code: Path | None = released_code
        """The source of the user's commands, or None for this checkout."""
        files = (file for pattern in EXAMPLES for file in sorted((directory / "examples").glob(pattern)))
        examples = [body for file in files for body in load_yaml_documents(file.read_text())]
        bodies = [*examples, *shortest_manifests().values(), *_additions(bucket)]
        self.manifests = {f"{body['kind']}/{body['metadata']['name']}": body for body in bodies}
        """The user's manifests, by kind and name."""
        self.spec("Store/shop")["clients"] = ["till"]
        self.spec("Store/main")["clients"] = ["till"]
        self.spec("ConduitNode/plant")["allowAnonymous"] = True  # The device has no key.
        self.spec("Router/office")["clients"] = ["prices"]
        self.spec("Outfeed/main")["listeners"] = {"nntp": {"users": [_LOGIN]}}

    def spec(self, resource_name: str) -> Body:
        return self.manifests[resource_name]["spec"]

    def apply_manifests(self) -> None:
        self.apply(*self.manifests.values())

    def run(self, script: str) -> str:
        """Run shell commands with this namespace as kubectl's default, and return their output."""
        code = f"export PYTHONPATH={shlex.quote(str(self.released_code / 'services'))}" if self.released_code else ""
        default = f'kubectl() {{ command kubectl "$@" --namespace {self.namespace}; }}'
        return run_script(self, f"set -o pipefail\n{code}\n{default}\n{script}").stdout

    def specs_of_a_new_installation(self) -> dict[str, Body]:
        """Return the specs that Kubernetes would store if the manifests were applied for the first time."""
        command = "create", "--dry-run=server", "--namespace", "default", "-f", "-"
        return _specs([self.cluster.json(*command, stdin=as_stream([body])) for body in self._resources()])

    def stored_specs(self) -> dict[str, Body]:
        return _specs([self.get(body["kind"].lower(), body["metadata"]["name"]) for body in self._resources()])

    def program_pods(self) -> list[Body]:
        """Return the pods of the release's programs, and one for reading the archive."""
        examples = self.directory / "examples"
        till = _with_secret(helper_pod(self.release, "till"), "shop-store-client-till")
        prices = helper_pod(self.release, "prices", examples / "web/prices.py")
        prices["spec"]["containers"][0]["env"].append({"name": "ROUTER_SECRET", "value": _SECRET_PATH})
        arguments = "oven", "udp/plant-conduit-0:7448", "--count=999999", "--rate=5"
        return [
            till,
            _with_secret(prices, "office-router-client-prices"),
            helper_pod(self.release, "device", examples / "telemetry/device.py", *arguments),
            reader_pod(self.release, {"persistentVolumeClaim": {"claimName": "lake"}}),
        ]

    def _resources(self) -> list[Body]:
        return [body for body in self.manifests.values() if body["apiVersion"] != "v1"]


_SECRET_PATH = "/etc/forebay/tls"
_LOGIN = {"username": "news", "passwordFrom": {"secretRef": {"name": "feeder", "key": "password"}}}


def _additions(bucket: dict[str, str]) -> list[Body]:
    """Return the shortest manifests of the kinds that need a cluster, and a feed with a password but no TLS."""
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    feed = {"port": 1119, "auth": _LOGIN, "tls": {"mode": "none"}}
    return [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bucket"}, "stringData": bucket},
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "feeder"}, "stringData": {"password": "change-me"}},
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "lake"}, "spec": claim},
        resource("Peerfeed", "partner", outfeedRef={"name": "news"}, hosts=["main-outfeed"], **feed),
        resource(
            "ScheduledBackup",
            "main",
            targetRef={"kind": "Store", "name": "main"},
            schedule="0 0 29 2 *",
            location=f"s3://{BUCKET}/main",
            objectStorage={"secretRef": {"name": "bucket"}},
        ),
        resource(
            "Compaction",
            "archive",
            job="archive",
            targetRef={"kind": "Store", "name": "shop"},
            archive={"queues": ["inbox"], "format": "delta", "interval": "10s"},
            engine="Job",
            volumes=[{"claim": "lake", "path": "/lake"}],
            output=TABLE,
        ),
    ]


def _with_secret(pod: Body, name: str) -> Body:
    pod["spec"]["volumes"] = [{"name": "tls", "secret": {"secretName": name}}]
    pod["spec"]["containers"][0]["volumeMounts"] = [{"name": "tls", "mountPath": _SECRET_PATH}]
    return pod


def _specs(bodies: list[Body]) -> dict[str, Body]:
    return {f"{body['kind']}/{body['metadata']['name']}": body["spec"] for body in bodies}
