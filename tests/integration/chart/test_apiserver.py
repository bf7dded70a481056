"""A real API server accepts the chart, and Helm can install, upgrade, uninstall and reinstall it."""

import json
import re
import subprocess
from functools import partial

import pytest
import yaml

from integration.chart.samples import each_sample, rendered
from support.common.eventually import eventually
from support.kube.access import OLDEST_PROGRAMS
from support.kube.apiserver import CRDS
from support.kube.client import KubeClient
from support.kube.helm_chart import CHART, HelmError, helm, of_kind, only, render

NAMES = ["spills.forebay.dev", "outfeeds.forebay.dev", "peerfeeds.forebay.dev", "compactions.forebay.dev"]
WITHOUT_CRDS = "--set=crds.enabled=false"
ADOPT = ("--set=crds.adopt=true", "--take-ownership")
SPILL = {
    "apiVersion": "forebay.dev/v1alpha1",
    "kind": "Spill",
    "metadata": {"name": "kept"},
    "spec": {"url": "redis://redis.example"},
}


@pytest.fixture(scope="module")
def namespace(apiserver):
    """Create a namespace that admits only restricted pods, plus the namespaces that the samples use."""
    for name in ("news", "more-news", "system"):
        apiserver.admin.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
    return apiserver.namespace("chart", **{"pod-security.kubernetes.io/enforce": "restricted"})


@pytest.fixture
def release(apiserver, namespace):
    """Helm with the release `it`, which is gone at the end."""
    run = partial(helm, environment={"KUBECONFIG": str(apiserver.kubeconfig), "HOME": str(apiserver.directory)})
    yield lambda command, *options: run(command, "it", *options, "--namespace", namespace)
    run("uninstall", "it", "--namespace", namespace, "--ignore-not-found")


def dry_run(apiserver, bodies):
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": bodies})
    options = ("--server-side", "--force-conflicts", "--dry-run=server", "--validate=strict")
    return apiserver.admin.kubectl("apply", *options, "-f", "-", stdin=text)


@each_sample
def test_rendered_objects_pass_strict_server_side_validation(apiserver, namespace, sample):
    bodies = rendered(sample, namespace=namespace)
    dry_run(apiserver, [body for body in bodies if not body["apiVersion"].startswith("monitoring")])


def test_the_operators_pod_is_admitted_where_pods_are_restricted(apiserver, namespace):
    bodies = render(namespace=namespace)
    pod = only(bodies, "Deployment")["spec"]["template"]
    metadata = {**pod["metadata"], "name": "operator", "namespace": namespace}
    (account,) = (body for body in of_kind(bodies, "ServiceAccount") if body["metadata"]["name"] == "it-forebay")
    apiserver.admin.apply(account, namespace=namespace)
    dry_run(apiserver, [{"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod["spec"]}])
    apiserver.admin.kubectl("delete", "serviceaccount", account["metadata"]["name"], "-n", namespace)


def test_chart_admits_no_kubernetes_older_than_the_tested_one(apiserver):
    version = subprocess.check_output([OLDEST_PROGRAMS / "kube-apiserver", "--version"], text=True)
    with pytest.raises(HelmError, match="requires kubeVersion"):
        helm("template", CHART, WITHOUT_CRDS, f"--kube-version=1.{int(version.split('.')[1]) - 1}.0")


def test_install_notes_list_the_next_steps(release):
    notes = release("install", CHART, WITHOUT_CRDS, "--dry-run=server").split("NOTES:")[1]
    for step in ("kubectl apply", "kubectl get forebay", "kubectl forebay status", "helm test it", "make image"):
        assert step in notes


def test_manifests_in_the_install_notes_are_valid(apiserver, namespace, release):
    notes = release("install", CHART, WITHOUT_CRDS, "--dry-run=server").split("<<'END'\n")[1].split("\nEND")[0]
    apiserver.admin.kubectl("apply", "--dry-run=server", "--validate=strict", "-n", namespace, "-f", "-", stdin=notes)


def test_leader_election_can_be_turned_on_and_off(apiserver, namespace, release):
    release("install", CHART, WITHOUT_CRDS)

    def strategy():
        spec = apiserver.admin.get("deployment", "it-forebay", "-n", namespace)["spec"]
        return spec["replicas"], spec["strategy"]["type"]

    release("upgrade", CHART, WITHOUT_CRDS, "--set", "leaderElection.enabled=true")
    assert strategy() == (2, "RollingUpdate")
    release("upgrade", CHART, WITHOUT_CRDS, "--reset-values")
    assert strategy() == (1, "Recreate")
    assert not apiserver.admin.get("poddisruptionbudgets", "-n", namespace)["items"]


def apply_server_side(apiserver, manifests):
    """Apply the Deployment of `manifests` as Helm 4 does, whichever Helm the tests use; return its strategy."""
    body = only([each for each in yaml.safe_load_all(manifests) if each], "Deployment")
    options = ("--server-side", "--field-manager=helm", "-o", "json")
    return json.loads(apiserver.admin.kubectl("apply", *options, "-f", "-", stdin=json.dumps(body)))["spec"]["strategy"]


@pytest.fixture
def deploy(apiserver, namespace, release):
    """Render the chart against the cluster and apply its Deployment server-side; return the strategy."""

    def run(*, elected, edit=lambda manifests: manifests):
        options = ("--dry-run=server", "--set", f"crds.enabled=false,leaderElection.enabled={json.dumps(elected)}")
        manifests = release("template", CHART, "--show-only", "templates/deployment.yaml", *options)
        return apply_server_side(apiserver, edit(manifests))

    yield run
    apiserver.admin.kubectl("delete", "deployment", "it-forebay", "-n", namespace, "--ignore-not-found")


def test_leader_election_can_be_turned_off_with_server_side_apply(deploy):
    assert deploy(elected=True)["type"] == "RollingUpdate"
    assert deploy(elected=False) == {"type": "Recreate"}


def test_leader_election_can_be_turned_off_where_an_earlier_chart_left_the_default_strategy(deploy):
    defaulted = deploy(elected=True, edit=partial(re.sub, r" +(rollingUpdate|maxSurge|maxUnavailable):.*\n", ""))
    assert defaulted["rollingUpdate"]["maxSurge"] == "25%"
    assert deploy(elected=False)["rollingUpdate"] == {"maxSurge": 0, "maxUnavailable": 1}
    assert deploy(elected=False) == {"type": "Recreate"}


def test_an_upgrade_skips_a_missing_namespace_until_it_exists(apiserver, namespace, release):
    release("install", CHART, "--set", "crds.enabled=false,namespaces={news}")
    values = ("--set", "crds.enabled=false,namespaces={news,absent}")
    assert "no Role in them: absent." in release("upgrade", CHART, *values)
    account = apiserver.account(namespace, "it-forebay")
    assert account.can("get", "secrets", "news")
    apiserver.admin.kubectl("create", "namespace", "absent")
    assert "WARNING" not in release("upgrade", CHART, *values)
    assert account.can("get", "secrets", "absent")


def test_crds_applied_with_kubectl_are_used_while_they_match_the_chart(apiserver, release):
    # The fixture has applied them, but another test may have adopted them since.
    apiserver.admin.kubectl("annotate", "crd", "-l", "app.kubernetes.io/managed-by=Helm", "meta.helm.sh/release-name-")
    release("install", CHART)
    assert "meta.helm.sh/release-name" not in apiserver.admin.get("crd", NAMES[0])["metadata"]["annotations"]

    name = "announcers.forebay.dev"
    apiserver.admin.kubectl("annotate", "--overwrite", "crd", name, "forebay.dev/checksum=older")
    with pytest.raises(HelmError, match=f"the CRD {name} is not managed by Helm and differs"):
        release("upgrade", CHART)
    apiserver.admin.kubectl("apply", "--server-side", "--force-conflicts", "-f", CRDS / f"{name}.yaml")
    assert "REVISION: 2" in release("upgrade", CHART)


def test_crds_and_resources_survive_uninstall_and_reinstall(apiserver, namespace, release):
    release("install", CHART, *ADOPT)
    apiserver.admin.apply(SPILL, namespace=namespace)
    uid = apiserver.admin.get("spill", "kept", "-n", namespace)["metadata"]["uid"]
    release("uninstall")
    assert apiserver.admin.get("spill", "kept", "-n", namespace)["metadata"]["uid"] == uid
    release("install", CHART)
    assert apiserver.admin.get("spill", "kept", "-n", namespace)["metadata"]["uid"] == uid


def test_install_fails_if_another_release_owns_the_crds(apiserver, namespace, release):
    release("install", CHART, *ADOPT)
    environment = {"KUBECONFIG": str(apiserver.kubeconfig), "HOME": str(apiserver.directory)}
    with pytest.raises(HelmError, match="invalid ownership metadata"):
        helm("install", "other", CHART, "--namespace", namespace, environment=environment)


def test_uninstall_removes_everything_except_the_crds(apiserver, namespace, release):
    release("install", CHART, *ADOPT)
    release("uninstall")
    kinds = "deployments,configmaps,serviceaccounts,services,roles,rolebindings,networkpolicies,pods"
    found = apiserver.admin.get(kinds, "-n", namespace, "-l", "app.kubernetes.io/managed-by=Helm")["items"]
    assert not found
    assert apiserver.admin.get("crd", *NAMES)["items"]


def test_operator_can_access_secrets_only_in_its_managed_namespaces(apiserver, namespace, release):
    values = ["--set", "clusterWide=true", "--set", "namespaces={news}"]
    release("install", CHART, WITHOUT_CRDS, *values)
    account = apiserver.account(namespace, "it-forebay")
    assert account.can("get", "secrets", "news")
    assert account.can("get", "secrets/forebay-ca-news", namespace)
    assert account.can("watch", "outfeeds")
    for other_namespace in (namespace, "more-news", ""):
        assert not account.can("get", "secrets", other_namespace)
    for verb in ("list", "watch", "deletecollection"):
        assert not account.can(verb, "secrets", "news")
    assert not account.can("delete", "secrets/forebay-ca-news", namespace)


async def test_built_in_roles_gain_forebay_resources_within_their_namespace(apiserver, release):
    release("install", CHART, WITHOUT_CRDS, "--set=userRoles=true")
    for role in ("admin", "edit", "view"):
        apiserver.admin.kubectl("create", "rolebinding", role, f"--clusterrole={role}", f"--user={role}", "-n", "news")

    async def allowed(verb, resource, namespace="news", subresource=""):
        target = {"group": "forebay.dev", "resource": resource, "subresource": subresource, "namespace": namespace}
        found = []
        for user in ("admin", "edit", "view"):
            review = {"spec": {"user": user, "resourceAttributes": target | {"verb": verb}}}
            answer = await client.call("POST", "apis/authorization.k8s.io/v1/subjectaccessreviews", review)
            found += [user] if answer["status"]["allowed"] else []
        return found

    async def is_aggregated():
        assert await allowed("list", "stores") == ["admin", "edit", "view"]
        return await allowed("create", "storequeues") == ["admin", "edit"]

    async with KubeClient(apiserver.admin) as client:
        await eventually(is_aggregated, every=0.2)
        assert await allowed("get", "forwarders") == ["admin", "edit"]
        assert not await allowed("create", "compactions")
        assert not await allowed("patch", "stores", subresource="status")
        assert not await allowed("list", "stores", "more-news")
