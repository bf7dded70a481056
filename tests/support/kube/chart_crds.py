"""Reduces the chart to the CRDs that a test needs, and checks the schema that is served."""

import shutil

from support.common.yaml_text import load_yaml
from support.kube.apiserver import CRDS
from support.kube.helm_chart import CHART, chart_of, chart_without_schemas


def without_crds():
    """Return Helm's arguments for the rest of the chart."""
    return chart_without_schemas(), "--set=crds.enabled=false"


def charts_with_one_crd(name, commit, directory):
    """Return the chart of a commit and the current one, without the other CRDs. Each would take time."""
    charts = chart_of(commit, directory), shutil.copytree(CHART, directory / "new")
    for path in directory.glob("**/files/crds/*.yaml"):
        if path.stem != name:
            path.unlink()
    return charts


def has_current_schema(apiserver, name):
    [current] = load_yaml((CRDS / f"{name}.yaml").read_text())["spec"]["versions"]
    [served] = apiserver.admin.get("crd", name)["spec"]["versions"]
    return served["schema"] == current["schema"]
