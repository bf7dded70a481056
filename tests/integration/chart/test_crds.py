"""The chart installs the CRDs and leaves them in place on uninstall."""

from functools import cache

import pytest

from support.common.yaml_text import load_yaml
from support.kube.helm_chart import CHART, of_kind, render

pytestmark = pytest.mark.slow

FILES = sorted((CHART / "files" / "crds").glob("*.yaml"))
KEEP = "helm.sh/resource-policy"
SYNC_OPTIONS = "argocd.argoproj.io/sync-options"


@cache
def rendered_crds(**settings):
    bodies = render({"crds": settings}, crds=True)
    return {body["metadata"]["name"]: body for body in of_kind(bodies, "CustomResourceDefinition")}


def test_chart_renders_every_crd():
    assert sorted(rendered_crds()) == [path.stem for path in FILES]
    assert len(FILES) >= 3


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_rendered_crd_matches_its_source_file(path):
    assert rendered_crds()[path.stem]["spec"] == load_yaml(path.read_text())["spec"]


def test_crds_have_the_helm_keep_policy_by_default():
    assert all(body["metadata"]["annotations"][KEEP] == "keep" for body in rendered_crds().values())


def test_argo_cd_does_not_prune_the_crds_by_default():
    options = {SYNC_OPTIONS: "Prune=false", "argocd.argoproj.io/compare-options": "IgnoreExtraneous"}
    assert all(options.items() <= body["metadata"]["annotations"].items() for body in rendered_crds().values())


@pytest.mark.long("renders all CRDs a second time")
def test_crds_have_no_keep_policy_when_keep_is_false():
    for body in rendered_crds(keep=False).values():
        assert body["metadata"]["annotations"].keys().isdisjoint({KEEP, SYNC_OPTIONS})


def test_no_crds_are_rendered_when_disabled():
    assert not rendered_crds(enabled=False)
