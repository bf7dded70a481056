"""The manual's commands work with Helm 3 and with Helm 4, which applies server-side."""

import re
import shlex
from functools import partial

import pytest

from support.common.environment import CACHE, CHECKOUT
from support.common.prerequisites import missing
from support.common.releases import LAST_RELEASE
from support.kube.chart_crds import charts_with_one_crd, has_current_schema
from support.kube.helm_chart import helm

pytestmark = pytest.mark.slow

HELM_4 = CACHE / "helm-4" / "bin" / "helm"
CRD = "routerlinks.forebay.dev"


def options_in(page, pattern):
    text = (CHECKOUT / "docs" / "operations" / page).read_text()
    return [word for word in shlex.split(re.search(pattern, text)[1]) if word != "--wait"]  # No pod runs here.


APPLY = options_in("installation.md", r"kubectl (apply .*) -f charts")
ADOPT = options_in("installation.md", r"`(--set crds.adopt[^`]*)`")
UPGRADE = options_in("upgrade.md", r"helm upgrade .* --namespace forebay (.*)")
FOR_HELM_4 = options_in("upgrade.md", r"With Helm 4, add `([^`]*)`")


@pytest.fixture
def release(apiserver):
    """Helm of a major version, with a release that is gone at the end."""
    if not HELM_4.exists():
        missing("needs Helm 4; run tests/cluster/binaries.sh")
    namespace = apiserver.namespace("helm")
    run = partial(helm, environment={"KUBECONFIG": str(apiserver.kubeconfig), "HOME": str(apiserver.directory)})

    def run_on_release(version, command, *options):
        further = ["--disable-openapi-validation"] if command in ("install", "upgrade") else []
        further += FOR_HELM_4 if version == 4 and command in ("upgrade", "rollback") else []
        executable = HELM_4 if version == 4 else None
        return run(command, "versions", *options, *further, "--namespace", namespace, executable=executable)

    yield run_on_release
    run("uninstall", "versions", "--namespace", namespace, "--ignore-not-found")


@pytest.mark.parametrize(
    ("earlier", "later"),
    [(4, 4), *(pytest.param(3, each, marks=pytest.mark.long("a further version")) for each in (3, 4))],
)
def test_adopted_crds_are_upgraded_and_rolled_back(apiserver, release, tmp_path, earlier, later):
    old, new = charts_with_one_crd(CRD, LAST_RELEASE, tmp_path)
    apiserver.admin.kubectl("delete", "crd", CRD)
    apiserver.admin.kubectl(*APPLY, "--validate=false", "-f", old / "files" / "crds")
    release(earlier, "install", old, "--set=userRoles=false", "--set=leaderElection.enabled=true")
    release(earlier, "upgrade", old, "--reuse-values", *ADOPT)
    assert not has_current_schema(apiserver, CRD)

    release(later, "upgrade", new, *UPGRADE, "--set=leaderElection.enabled=false")
    assert has_current_schema(apiserver, CRD)
    release(later, "rollback", 2)
    assert not has_current_schema(apiserver, CRD)
    release(later, "rollback", 3)
    release(later, "uninstall")
    assert has_current_schema(apiserver, CRD)
