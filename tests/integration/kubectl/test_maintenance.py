"""The commands that edit resources, against a real API server and beside GitOps tools."""

import asyncio
import json
import subprocess
from functools import partial

import pytest

from forebay.api import annotations
from integration.kubectl.conftest import condition, operator_labels, pod_spec
from support.common.environment import CACHE
from support.common.eventually import eventually
from support.common.prerequisites import missing
from support.kube.access import as_stream, in_thread
from support.kube.operator_namespace import resource

pytestmark = pytest.mark.slow

FLUX = CACHE / "monitors" / "bin" / "flux-apply"
MANIFESTS = [
    resource("Spill", "main", url="redis://redis.example"),
    resource("ConduitNode", "press", spillRef={"name": "main"}),
    resource("Compaction", "merge", job="compact-spill", targetRef={"kind": "Spill", "name": "main"}),
    resource(
        "ScheduledBackup",
        "nightly",
        targetRef={"kind": "Store", "name": "main"},
        schedule="0 3 * * *",
        location="s3://backups/main",
        objectStorage={"workloadIdentity": True},
    ),
]


def with_flux(apiserver, manifests):
    if not FLUX.exists():
        missing("needs tests/support/peers/scripts/install-monitors.sh")
    environment = {"KUBECONFIG": str(apiserver.kubeconfig)}
    subprocess.run([FLUX], input=as_stream(manifests), text=True, env=environment, check=True, timeout=120)


def with_kubectl(*options):
    """Return a fake of Argo CD's self-healing, which applies with kubectl's library."""

    def apply(apiserver, manifests):
        common = "--validate=false", "--field-manager=argocd-controller", "--filename=-"
        apiserver.admin.kubectl("apply", *options, *common, stdin=as_stream(manifests))

    return apply


any_tool = pytest.mark.parametrize(
    "tool",
    [
        pytest.param(with_flux, id="Flux", marks=pytest.mark.extended),
        pytest.param(with_kubectl(), id="client-side"),
        pytest.param(with_kubectl("--server-side", "--force-conflicts"), id="server-side"),
    ],
)


class Site:
    """A namespace whose resources a tool applies."""

    def __init__(self, apiserver, namespace, plugin, tool):
        self.kubectl = partial(apiserver.admin.kubectl, "-n", namespace.name)
        self.manifests = [each | {"metadata": each["metadata"] | {"namespace": namespace.name}} for each in MANIFESTS]
        self.reconcile = lambda: in_thread(tool, apiserver, self.manifests)
        self._run = plugin
        self._namespace = namespace.name

    async def run(self, *words, status=0):
        result = await self._run(*words, "-n", self._namespace)
        assert result.status == status, result.err
        return result.out + result.err

    def get(self, name):
        return json.loads(self.kubectl("get", name, "-o=json"))

    def annotation(self, name, key):
        return self.get(name)["metadata"].get("annotations", {}).get(key)


@pytest.fixture
def tool():
    return with_kubectl()


@pytest.fixture
async def site(apiserver, namespace, plugin, tool):
    site = Site(apiserver, namespace, plugin, tool)
    await site.reconcile()
    return site


async def add_stateful_set(namespace, replicas=0):
    labels = operator_labels("conduitnode", "press")
    template = {"metadata": {"labels": labels}, "spec": pod_spec("node") | {"restartPolicy": "Always"}}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    await namespace.create("StatefulSet", "press-conduitnode", labels, spec=spec)


@any_tool
async def test_edits_outlast_a_reconciliation_and_can_be_undone(site, namespace):
    gone = [{"kind": "Outfeed", "name": name, "uid": name} for name in ("one", "two")]
    await namespace.status("Spill", "main", services=gone)
    await namespace.status("ConduitNode", "press", observedGeneration=1, conditions=[condition("Paused")])
    await add_stateful_set(namespace)
    # A user may have set the annotation by hand.
    site.kubectl("annotate", "conduitnode/press", f"{annotations.PAUSED}=true")
    for command in "stop conduitnode/press", "suspend compaction/merge", "pause compaction/merge":
        await site.run(*command.split())
    for command in "backup-now nightly", "purge-now one --yes", "purge-now two --yes":
        await site.run(*command.split())
    request = site.annotation("scheduledbackup/nightly", annotations.BACKUP_NOW)

    await site.reconcile()

    assert site.annotation("conduitnode/press", annotations.PAUSED) == "true"
    assert site.annotation("compaction/merge", annotations.PAUSED) == "true"
    assert site.get("compaction/merge")["spec"]["suspend"]
    assert site.annotation("scheduledbackup/nightly", annotations.BACKUP_NOW) == request
    assert request
    assert site.annotation("spill/main", annotations.PURGE) == "one,two"

    assert "kubectl forebay unsuspend compaction/merge" in await site.run("resume", "compaction/merge")
    await site.run("unsuspend", "compaction/merge")
    await site.run("resume", "conduitnode/press")
    await site.reconcile()

    assert not site.annotation("conduitnode/press", annotations.PAUSED)
    assert site.get("compaction/merge")["spec"]["suspend"] is False


@pytest.mark.extended
@pytest.mark.parametrize("tool", [with_flux])
async def test_flux_removes_what_kubectl_has_annotated(site):
    site.kubectl("annotate", "conduitnode/press", f"{annotations.PAUSED}=true")
    await site.reconcile()
    assert not site.annotation("conduitnode/press", annotations.PAUSED)


@any_tool
async def test_field_that_the_manifest_states_is_not_changed(site):
    site.manifests[2] = site.manifests[2] | {"spec": site.manifests[2]["spec"] | {"suspend": False}}
    site.kubectl("delete", "compaction/merge")
    await site.reconcile()

    printed = await site.run("suspend", "compaction/merge", status=1)

    assert "the manifest of Compaction/merge sets suspend" in printed
    assert site.get("compaction/merge")["spec"]["suspend"] is False


async def test_wrong_targets_are_refused(site, namespace):
    uid = site.get("conduitnode/press")["metadata"]["uid"]
    await namespace.status("Spill", "main", services=[{"kind": "ConduitNode", "name": "press", "uid": uid}])
    refusals = {
        "pause press": "Specify KIND/NAME",
        "pause conduitnode/press2": "press",
        "stop spill/main": "not a service kind",
        "suspend spill/main": "cannot be suspended",
        "backup-now spill/main": "not a ScheduledBackup",
        "purge-now unknown": "no Spill has keys",
        f"purge-now {uid}": "ConduitNode/press, which exists",
    }
    for command, problem in refusals.items():
        assert problem in await site.run(*command.split(), status=2)
    await site.run("suspend", "scheduledbackup/nightly")
    assert "no backup would start" in await site.run("backup-now", "nightly", status=1)
    assert not site.annotation("spill/main", annotations.PURGE)


async def test_manifest_can_suspend_what_the_plugin_has_unsuspended(site, apiserver):
    await site.run("suspend", "compaction/merge")
    await site.run("unsuspend", "compaction/merge")
    suspended = site.manifests[2] | {"spec": site.manifests[2]["spec"] | {"suspend": True}}

    # Like Helm 4, this does not force conflicts.
    await in_thread(with_kubectl("--server-side"), apiserver, [suspended])

    assert site.get("compaction/merge")["spec"]["suspend"]


async def test_stop_that_may_not_scale_does_not_pause_either(site, namespace, apiserver):
    await namespace.status("ConduitNode", "press", observedGeneration=1, conditions=[condition("Ready")])
    await add_stateful_set(namespace, replicas=1)
    site.kubectl("create", "role", "editor", "--verb=get,list,patch", "--resource=conduitnodes,pods,statefulsets")
    site.kubectl("create", "serviceaccount", "editor")
    site.kubectl("create", "rolebinding", "editor", "--role=editor", f"--serviceaccount={namespace.name}:editor")
    editor = apiserver.account(namespace.name, "editor")
    await eventually(lambda: editor.can("patch", "conduitnodes", namespace.name), within=120)

    printed = await site.run("stop", "conduitnode/press", "--kubeconfig", editor.kubeconfig, status=1)

    assert "statefulsets/scale" in printed
    assert not site.annotation("conduitnode/press", annotations.PAUSED)


SHOVEL = {
    "source": {"store": {"name": "main", "queue": "a"}},
    "destination": {"store": {"name": "main", "address": "b"}},
}
PAUSABLE = {
    "StoreQueue": ({"storeRef": {"name": "main"}}, {"conditions": [condition("Ready") | {"reason": "QueuePaused"}]}),
    "Peerfeed": (
        {"outfeedRef": {"name": "hub"}, "hosts": ["news.example"]},
        {"conditions": [condition("Connected") | {"status": "False", "reason": "PeerPaused"}]},
    ),
    "Forwarder": ({"announcerRef": {"name": "hub"}, "url": "http://tracker.example/announce"}, {"state": "Paused"}),
    "Shovel": (SHOVEL, {"state": "Paused"}),
}


async def add_pausable(site, namespace, kind):
    manifest = resource(kind, "one", **PAUSABLE[kind][0])
    site.manifests = [manifest | {"metadata": {"name": "one", "namespace": namespace.name}}]
    await site.reconcile()
    return f"{kind.lower()}/one"


@pytest.mark.parametrize("kind", PAUSABLE)
async def test_pause_stops_the_messages_and_reports_the_effect(site, namespace, kind):
    async def report(generation, **status):
        await eventually(lambda: site.get(target)["metadata"]["generation"] == generation)
        await namespace.status(kind, "one", observedGeneration=generation, **status)

    target = await add_pausable(site, namespace, kind)
    printed, _ = await asyncio.gather(site.run("pause", target), report(2, **PAUSABLE[kind][1]))
    await site.reconcile()
    assert "It is paused" in printed
    assert site.get(target)["spec"]["pause"] is True
    assert not site.annotation(target, annotations.PAUSED)

    running = {"conditions": [condition("Ready")]} | ({"state": None} if "state" in PAUSABLE[kind][1] else {})
    printed, _ = await asyncio.gather(site.run("resume", target), report(3, **running))
    assert "not paused any more" in printed
    assert not site.get(target)["spec"].get("pause")
