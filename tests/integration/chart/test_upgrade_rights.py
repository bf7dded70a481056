"""The parts that need further rights depend only on the values, in an installation and in an upgrade."""

from functools import partial

import pytest

from support.common.releases import LAST_RELEASE
from support.kube.chart_crds import without_crds
from support.kube.helm_chart import HelmError, chart_of, helm
from support.kube.roles import permissions, roles

pytestmark = pytest.mark.slow

VALUES = "--set=crds.enabled=false,userRoles=true"
BOTH = {"applyWarnings", "watchSecrets"}
NEITHER = "--set=applyWarnings=false,watchSecrets=false"
REUSE = "--reset-then-reuse-values"
RBAC = "rbac.authorization.k8s.io"
CHART_GROUPS = ["apps", "batch", "policy", "networking.k8s.io", "coordination.k8s.io", "monitoring.coreos.com"]
CORE = ["configmaps", "events", "persistentvolumeclaims", "pods", "serviceaccounts", "services"]
INSTALLER_RULES = [
    {"apiGroups": [*CHART_GROUPS, "forebay.dev", "sparkoperator.k8s.io"], "resources": ["*"], "verbs": ["*"]},
    {"apiGroups": [""], "resources": CORE, "verbs": ["*"]},
    {"apiGroups": [""], "resources": ["secrets"], "verbs": ["get", "list", "create", "update", "patch", "delete"]},
    # Without `escalate`, it can grant only what it holds.
    {"apiGroups": [RBAC], "resources": ["*"], "verbs": ["get", "create", "update", "patch", "delete"]},
]


class Release:
    """The release `it`, in a namespace of its own."""

    def __init__(self, apiserver):
        self._admin = apiserver.admin
        self._namespace = apiserver.namespace("rights")
        environment = {"KUBECONFIG": str(apiserver.kubeconfig), "HOME": str(apiserver.directory)}
        self.helm = partial(helm, "--namespace", self._namespace, environment=environment)

    def install(self, chart, *options):
        self.helm("install", "it", chart, VALUES, "--disable-openapi-validation", *options)

    def upgrade(self, *options):
        self.helm("upgrade", "it", *without_crds(), VALUES, "--disable-openapi-validation", *options)

    def parts(self):
        """Return the values whose objects are in the cluster."""
        name = f"{self._namespace}.it-forebay"
        kinds = "validatingadmissionpolicies,validatingadmissionpolicybindings"
        policies = self._admin.kubectl("get", kinds, name, "--ignore-not-found", "-o", "name").split()
        granted = set().union(*map(permissions, roles(self._admin.get("roles", "-n", self._namespace)["items"])))
        found = {"applyWarnings": len(policies) == 2, "watchSecrets": ("", "secrets", "watch") in granted}
        return {part for part, is_present in found.items() if is_present}


@pytest.fixture
def release(apiserver):
    release = Release(apiserver)
    yield release
    release.helm("uninstall", "it", "--ignore-not-found")


@pytest.fixture
def as_installer(apiserver):
    """Helm's option for an account that may neither read admission policies nor watch Secrets."""
    role = {"apiVersion": f"{RBAC}/v1", "kind": "ClusterRole", "metadata": {"name": "installer"}}
    apiserver.admin.apply(role | {"rules": INSTALLER_RULES})
    apiserver.admin.kubectl("create", "clusterrolebinding", "installer", "--clusterrole=installer", "--user=installer")
    yield "--kube-as-user=installer"
    apiserver.admin.kubectl("delete", "clusterrolebinding/installer", "clusterrole/installer")


def test_default_installation_of_the_last_release_keeps_both_parts(release, tmp_path):
    release.install(chart_of(LAST_RELEASE, tmp_path))
    release.upgrade(REUSE)
    assert release.parts() == BOTH


def test_account_without_the_rights_upgrades_while_both_parts_are_turned_off(release, as_installer, tmp_path):
    release.install(chart_of(LAST_RELEASE, tmp_path), as_installer, NEITHER)
    release.upgrade(as_installer, REUSE)
    assert release.parts() == set()

    for options in ([], ["--set=applyWarnings=false"], ["--set=watchSecrets=false"]):
        with pytest.raises(HelmError, match="forbidden"):
            release.upgrade(as_installer, "--reset-values", *options)
    release.upgrade(as_installer, REUSE, NEITHER)
    assert release.parts() == set()


def test_upgrade_gives_the_same_parts_as_an_installation(release):
    release.install(without_crds()[0], NEITHER)
    assert release.parts() == set()
    release.upgrade("--reset-values")
    assert release.parts() == BOTH
    release.upgrade("--set=applyWarnings=false,watchSecrets=null")
    assert release.parts() == {"watchSecrets"}
