"""Checks and cleanup of `kubectl forebay restore`, with a fake kubectl. tests/e2e runs it on a cluster."""

import json

import pytest

from forebay.backup.errors import ArchiveError
from forebay.cli.errors import CliError
from forebay.cli.kubectl.cluster import resolve_service
from forebay.cli.kubectl.errors import ForbiddenError
from forebay.cli.kubectl.restore import RestoreOptions, restore_volume
from forebay.cli.kubectl.service_connection import primary_pod
from forebay.cli.options import Output
from support.backup.archives import archive
from unit.cli.kubectl.api_objects import condition, resource

SETTINGS = {
    "namespaces": ["shop"],
    "image": {"name": "forebay:1"},
    "service": {"storageClass": "fast", "nodeSelector": {"zone": "a"}},
}


class FakeKubectl:
    namespace = "shop"

    def __init__(self):
        self.objects = {"configmaps": [{"data": {"settings.yaml": json.dumps(SETTINGS)}}]}
        self.created, self.deleted = [], []
        self.exec_program = "echo"

    def items(self, kind, *_):
        if isinstance(found := self.objects.get(kind, []), Exception):
            raise found
        return found

    def get(self, kind, _):
        return self.objects[kind][0]

    def run(self, verb, *arguments, stdin=None):
        if verb == "create":
            self.created.append(json.loads(stdin))
        elif verb == "delete":
            self.deleted.append(arguments[0])

    def command(self, *_):
        return [self.exec_program]


@pytest.fixture
def kubectl():
    return FakeKubectl()


@pytest.fixture
def restore(kubectl, tmp_path):
    def run(data=None, size="", storage_class="", image="", manifests=()):
        file = tmp_path / "main.tar"
        file.write_bytes(data or archive())
        restore_volume(kubectl, file, RestoreOptions("", size, storage_class, image, manifests), Output.TABLE)

    return run


def test_restore_uses_the_storage_class_and_node_selector_of_the_operator(kubectl, restore):
    restore(size="2GB")
    claim, pod = (body["spec"] for body in kubectl.created)
    assert (claim["storageClassName"], claim["resources"]["requests"]) == ("fast", {"storage": "2000000000"})
    assert (pod["nodeSelector"], kubectl.deleted) == ({"zone": "a"}, ["pod"])


def test_argo_cd_does_not_prune_the_restored_claim_before_its_service_exists(kubectl, restore):
    restore()
    annotations = kubectl.created[0]["metadata"]["annotations"]
    assert annotations["argocd.argoproj.io/sync-options"] == "Prune=false,Delete=false"


def test_restore_pod_uses_the_security_context_from_the_chart(kubectl, restore):
    kubectl.objects["configmaps"] = [{"data": {"settings.yaml": json.dumps(SETTINGS | {"podSecurityContext": {}})}}]
    restore()
    assert set(kubectl.created[1]["spec"]["securityContext"]) == {
        "runAsNonRoot",
        "fsGroupChangePolicy",
        "seccompProfile",
    }


def test_restore_requires_an_image_without_operator_settings(kubectl, restore):
    kubectl.objects.clear()
    with pytest.raises(CliError, match="0 operators"):
        restore()
    restore(image="own:2", storage_class="slow")
    claim, pod = (body["spec"] for body in kubectl.created)
    assert (claim["storageClassName"], pod["containers"][0]["image"]) == ("slow", "own:2")


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        ("stores.forebay.dev", "main"),
        ("persistentvolumeclaims", "data-main-store-2"),
        ("leases.coordination.k8s.io", "main-store"),
    ],
)
def test_any_remnant_of_the_service_prevents_a_restore(kubectl, restore, kind, name):
    kubectl.objects[kind] = [{"kind": kind, "metadata": {"name": name}}]
    with pytest.raises(CliError, match=f"never overwrites.*{name}"):
        restore()
    assert kubectl.created == kubectl.deleted == []


def test_restoring_a_corrupt_backup_creates_no_resources(kubectl, restore):
    with pytest.raises(ArchiveError):
        restore(archive()[:-1])
    assert kubectl.created == []


@pytest.mark.parametrize("program", ["false", "true"], ids=["failed", "disconnected"])
def test_an_unconfirmed_restore_removes_what_it_created(kubectl, restore, program):
    kubectl.exec_program = program
    with pytest.raises(CliError, match="restore failed"):
        restore()
    assert kubectl.deleted == ["pod", "persistentvolumeclaim"]


def test_primary_pod_of_a_mirrored_store_comes_from_its_status(kubectl):
    store = resource("Store", "main", condition("Ready"), spec={"mirrors": 2}, primary="main-store-2")
    kubectl.objects["stores.forebay.dev"] = [store.body]
    assert primary_pod(kubectl, resolve_service(kubectl, "store/main")) == "main-store-2"


def test_restore_follows_the_manifest_of_the_service(kubectl, restore, tmp_path):
    pod = {"nodeSelector": {"zone": "b"}, "securityContext": {"runAsUser": 7}, "resources": {"limits": {"cpu": 1}}}
    spec = {"image": "own:2", "pod": pod, "storage": {"size": "2G", "storageClassName": "slow"}}
    file = tmp_path / "store.yaml"
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Store", "spec": spec}
    file.write_text(json.dumps(head | {"metadata": {"name": "other"}}))
    with pytest.raises(CliError, match="have no Store main"):
        restore(manifests=[file])
    file.write_text(json.dumps(head | {"metadata": {"name": "main"}}))
    restore(manifests=[file])
    claim, made = (body["spec"] for body in kubectl.created)
    [container] = made["containers"]
    assert (claim["storageClassName"], claim["resources"]["requests"]) == ("slow", {"storage": "2000000000"})
    assert (made["nodeSelector"], made["securityContext"]["runAsUser"]) == ({"zone": "b"}, 7)
    assert (container["image"], container["resources"]["limits"]) == ("own:2", {"cpu": "1", "memory": "256Mi"})


def test_restore_chooses_among_services_of_one_name_by_namespace(kubectl, restore, tmp_path):
    def manifest(namespace):
        metadata = {"name": "main"} | ({"namespace": namespace} if namespace else {})
        body = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Store", "metadata": metadata}
        (file := tmp_path / f"of-{namespace}.yaml").write_text(json.dumps(body | {"spec": {"image": f"i{namespace}"}}))
        return file

    for namespaces in (["a"], ["a", ""], ["a", "", "shop"]):
        restore(manifests=[*map(manifest, namespaces)])
        assert kubectl.created[-1]["spec"]["containers"][0]["image"] == f"i{namespaces[-1]}"
    with pytest.raises(CliError, match="in the namespaces a, b"):
        restore(manifests=[manifest("a"), manifest("b")])


def test_restore_names_the_missing_permission_for_the_operators_settings(kubectl, restore):
    kubectl.objects["configmaps"] = ForbiddenError("forbidden")
    with pytest.raises(CliError, match="may not list the ConfigMaps"):
        restore()
    restore(image="own:2")


def test_restore_ignores_the_pods_and_team_queues_among_its_manifests(kubectl, restore, tmp_path):
    head = {"apiVersion": "forebay.dev/v1alpha1", "metadata": {"name": "main"}}
    items = [
        head | {"kind": "Pod", "apiVersion": "v1"},
        head | {"kind": "StoreQueue", "spec": {"storeRef": {"name": "tasks", "namespace": "platform"}}},
        head | {"kind": "Store", "spec": {"image": "own:2"}},
    ]
    (file := tmp_path / "all.yaml").write_text(json.dumps({"kind": "List", "items": items}))
    restore(manifests=[file])
    assert kubectl.created[1]["spec"]["containers"][0]["image"] == "own:2"
