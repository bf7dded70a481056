"""A real API server accepts the chart, and Helm can install, upgrade, uninstall and reinstall it."""

import json
import subprocess
from base64 import b64decode
from functools import partial

import pytest
import yaml

from forebay_operator.permissions import Scope
from integration.chart.samples import each_sample_long_except, rendered
from support.common.eventually import eventually
from support.common.releases import LAST_RELEASE
from support.kube.access import OLDEST_PROGRAMS, as_stream
from support.kube.apiserver import CRDS
from support.kube.chart_crds import charts_with_one_crd, has_current_schema, without_crds
from support.kube.client import KubeClient
from support.kube.helm_chart import CHART, HelmError, chart_of, helm, of_kind, only, render
from support.kube.roles import permissions, used

pytestmark = pytest.mark.slow

NAMES = ["spills.forebay.dev", "outfeeds.forebay.dev", "peerfeeds.forebay.dev", "compactions.forebay.dev"]
MAX_RELEASE_BYTES = 800_000
"""Helm stores a release in one Secret of 1 MiB. The rest is for dashboards, alerts and the Roles of many namespaces."""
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

    def run_on_release(command, *options):
        # Helm's validation downloads the schema of the whole API, and `dry_run` is stricter.
        unchecked = [] if command in ("uninstall", "rollback") else ["--disable-openapi-validation"]
        return run(command, "it", *options, *unchecked, "--namespace", namespace)

    yield run_on_release
    run("uninstall", "it", "--namespace", namespace, "--ignore-not-found")


def dry_run(apiserver, bodies):
    options = ("--server-side", "--force-conflicts", "--dry-run=server", "--validate=strict")
    return apiserver.admin.kubectl("apply", *options, "-f", "-", stdin=as_stream(bodies))


@each_sample_long_except("defaults", "everything")
def test_rendered_objects_pass_strict_server_side_validation(apiserver, namespace, sample):
    bodies = rendered(sample, namespace=namespace)
    dry_run(apiserver, [body for body in bodies if not body["apiVersion"].startswith(("monitoring", "apiextensions"))])


@pytest.mark.long("the default installation also creates all CRDs")
def test_rendered_crds_pass_strict_server_side_validation(apiserver, namespace):
    dry_run(apiserver, of_kind(rendered("everything", namespace=namespace), "CustomResourceDefinition"))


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
        helm("template", *without_crds(), f"--kube-version=1.{int(version.split('.')[1]) - 1}.0")


def test_install_notes_list_the_next_steps(release):
    notes = release("install", *without_crds(), "--dry-run=server").split("NOTES:")[1]
    for step in ("kubectl apply", "kubectl get forebay", "kubectl forebay status", "helm test it", "make image"):
        assert step in notes
    assert "`clientNamespaces`, and its own namespace\n" in notes
    assert "Metrics: a service's own namespace, and the namespace `monitoring`\n" in notes


def test_install_notes_print_the_chosen_peers(release):
    values = 'networkPolicy.clients=[],networkPolicy.metrics=[{"ipBlock":{"cidr":"192.0.2.0/24"}}]'
    notes = release("install", *without_crds(), "--dry-run=server", "--set-json", values).split("NOTES:")[1]
    assert "`clientNamespaces`, and Forebay's pods in its namespace\n" in notes
    assert 'namespace, and [{"ipBlock":{"cidr":"192.0.2.0/24"}}]\n' in notes


def test_manifests_in_the_install_notes_are_valid(apiserver, namespace, release):
    notes = release("install", *without_crds(), "--dry-run=server").split("<<'END'\n")[1].split("\nEND")[0]
    apiserver.admin.kubectl("apply", "--dry-run=server", "--validate=strict", "-n", namespace, "-f", "-", stdin=notes)


def test_leader_election_can_be_turned_on_and_off(apiserver, namespace, release):
    release("install", *without_crds())

    def strategy():
        spec = apiserver.admin.get("deployment", "it-forebay", "-n", namespace)["spec"]
        return spec["replicas"], spec["strategy"]["type"]

    release("upgrade", *without_crds(), "--set", "leaderElection.enabled=true")
    assert strategy() == (2, "RollingUpdate")
    release("upgrade", *without_crds(), "--reset-values")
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

    def run(*, elected):
        options = ("--dry-run=server", "--set", f"leaderElection.enabled={json.dumps(elected)}")
        manifests = release("template", *without_crds(), "--show-only", "templates/deployment.yaml", *options)
        return apply_server_side(apiserver, manifests)

    yield run
    apiserver.admin.kubectl("delete", "deployment", "it-forebay", "-n", namespace, "--ignore-not-found")


def test_leader_election_can_be_turned_off_with_server_side_apply(deploy):
    assert deploy(elected=True)["type"] == "RollingUpdate"
    assert deploy(elected=False) == {"type": "Recreate"}


def test_an_upgrade_skips_a_missing_namespace_until_it_exists(apiserver, namespace, release):
    release("install", *without_crds(), "--set", "namespaces={news}")
    values = ("--set", "namespaces={news,absent}")
    assert "no Role in them: absent." in release("upgrade", *without_crds(), *values)
    account = apiserver.account(namespace, "it-forebay")
    assert account.can("get", "secrets", "news")
    apiserver.admin.kubectl("create", "namespace", "absent")
    assert "WARNING" not in release("upgrade", *without_crds(), *values)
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


def test_resource_of_the_last_release_outlasts_upgrade_rollback_and_uninstall(apiserver, namespace, release, tmp_path):
    def image():
        deployment = apiserver.admin.get("deployment", "it-forebay", "-n", namespace)
        return deployment["spec"]["template"]["spec"]["containers"][0]["image"]

    old, new = charts_with_one_crd("spills.forebay.dev", LAST_RELEASE, tmp_path)
    release("install", old, *ADOPT, "--set=userRoles=false")
    apiserver.admin.apply(SPILL, namespace=namespace)
    released = image()
    release("upgrade", new, "--reset-then-reuse-values")
    assert image() != released
    release("rollback", 1)
    assert image() == released
    release("rollback", 2)
    release("uninstall")
    assert has_current_schema(apiserver, "spills.forebay.dev")
    assert apiserver.admin.get("spill", "kept", "-n", namespace)["spec"]["url"] == SPILL["spec"]["url"]
    apiserver.admin.kubectl("delete", "spill/kept", "-n", namespace)


@pytest.mark.long("installs all CRDs three times")
async def test_release_owns_and_upgrades_its_crds_and_leaves_only_them_with_their_resources(
    apiserver, namespace, release, tmp_path
):
    """One test, since each installation of the CRDs takes seconds."""
    admin = apiserver.admin
    # Helm has to create this one, and adopts the others.
    admin.kubectl("delete", "crd", "storeusers.forebay.dev")
    release("install", chart_of(LAST_RELEASE, tmp_path), *ADOPT)
    admin.apply(SPILL, namespace=namespace)
    uid = admin.get("spill", "kept", "-n", namespace)["metadata"]["uid"]
    assert not has_current_schema(apiserver, "spills.forebay.dev")

    release("upgrade", CHART, *ADOPT)
    assert has_current_schema(apiserver, "spills.forebay.dev")
    assert has_current_schema(apiserver, "storeusers.forebay.dev")

    environment = {"KUBECONFIG": str(apiserver.kubeconfig), "HOME": str(apiserver.directory)}
    with pytest.raises(HelmError, match="invalid ownership metadata"):
        helm(
            "install", "other", CHART, "--disable-openapi-validation", "--namespace", namespace, environment=environment
        )

    release("uninstall")
    kinds = "deployments,configmaps,serviceaccounts,services,roles,rolebindings,networkpolicies,pods"
    await eventually(
        lambda: not admin.get(kinds, "-n", namespace, "-l", "app.kubernetes.io/managed-by=Helm")["items"], every=1
    )
    assert admin.get("crd", *NAMES)["items"]

    release("install", CHART)
    assert admin.get("spill", "kept", "-n", namespace)["metadata"]["uid"] == uid


def test_default_installation_creates_all_crds_and_leaves_room_in_helms_record(apiserver, namespace, release):
    names = [path.stem for path in CRDS.glob("*.yaml")]
    apiserver.admin.kubectl("delete", "crd", *names)
    with apiserver.prioritized():
        release("install", CHART)
    apiserver.admin.kubectl("wait", "--for=condition=Established", "crd", *names)
    assert all(has_current_schema(apiserver, name) for name in names)
    record = apiserver.admin.get("secret", "sh.helm.release.v1.it.v1", "-n", namespace)
    assert len(b64decode(record["data"]["release"])) < MAX_RELEASE_BYTES


async def test_installed_operator_has_only_the_permissions_that_it_uses(apiserver, namespace, release):
    def granted(account, where):
        review = account.post("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", {"spec": {"namespace": where}})
        return permissions({"rules": review["status"]["resourceRules"]})

    everybody = granted(apiserver.account(namespace, "default"), namespace)
    release("install", *without_crds(), "--set=namespaces={news}")
    operator = apiserver.account(namespace, "it-forebay")

    await eventually(lambda: granted(operator, "news") - everybody == used(Scope.WATCHED, Scope.LISTED))
    assert granted(operator, namespace) - everybody <= used(Scope.OWN)
    assert granted(operator, "kube-system") == everybody


def test_operator_can_access_secrets_only_in_its_managed_namespaces(apiserver, namespace, release):
    values = ["--set", "clusterWide=true", "--set", "namespaces={news}"]
    release("install", *without_crds(), *values)
    account = apiserver.account(namespace, "it-forebay")
    assert account.can("get", "secrets", "news")
    assert account.can("get", "secrets/forebay-ca-news", namespace)
    assert account.can("watch", "outfeeds")
    for other_namespace in (namespace, "more-news", ""):
        assert not account.can("get", "secrets", other_namespace)
        assert not account.can("list", "secrets", other_namespace)
    assert account.can("watch", "secrets", "news")
    assert not account.can("deletecollection", "secrets", "news")
    assert not account.can("delete", "secrets/forebay-ca-news", namespace)


async def test_built_in_roles_gain_forebay_resources_within_their_namespace(apiserver, release):
    release("install", *without_crds(), "--set=userRoles=true")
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
