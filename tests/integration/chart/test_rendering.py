"""The objects that the chart renders for different values."""

import json
import re

import pytest

from integration.chart.samples import PODS, SAMPLES, each_sample, each_sample_long_except, rendered
from support.common.environment import VERSION
from support.kube.helm_chart import CHART, chart_without_schemas, helm, of_kind, only, render

pytestmark = pytest.mark.slow

LONGEST_NAME = "a-release-whose-name-has-all-the-fifty-three-letters-"[:52] + "x"
LABEL = re.compile(r"[a-z]([-a-z0-9]{0,61}[a-z0-9])?")


def pod_of(bodies):
    return only(bodies, "Deployment")["spec"]["template"]


@each_sample_long_except("everything", "monitoring")
def test_chart_passes_strict_helm_lint(sample, tmp_path):
    values = tmp_path / "values.yaml"
    values.write_text(json.dumps(SAMPLES[sample]))
    chart = CHART if sample == "everything" else chart_without_schemas()
    assert "0 chart(s) failed" in helm("lint", "--strict", chart, "--values", values)


@each_sample
def test_chart_renders_no_duplicate_objects(sample):
    identities = [
        (body["kind"], body["metadata"].get("namespace"), body["metadata"]["name"]) for body in rendered(sample)
    ]
    assert len(identities) == len(set(identities))


@each_sample
def test_chart_renders_no_secrets(sample):
    assert not of_kind(rendered(sample), "Secret")


@each_sample
def test_every_object_has_part_of_and_managed_by_labels(sample):
    labels = [body["metadata"]["labels"] for body in rendered(sample)]
    assert all(each["app.kubernetes.io/part-of"] == "forebay" for each in labels)
    assert all(each["app.kubernetes.io/managed-by"] == "Helm" for each in labels)


@pytest.mark.parametrize("name", [LONGEST_NAME, "forebay", "f"])
def test_object_names_are_valid_dns_labels_for_long_and_short_release_names(name):
    assert len(LONGEST_NAME) == 53
    for body in rendered("monitoring", name=name):
        if not body["apiVersion"].startswith(("rbac", "apiextensions")):
            assert LABEL.fullmatch(body["metadata"]["name"]), body["metadata"]["name"]


def test_releases_of_one_name_in_two_namespaces_share_no_cluster_wide_object():
    values = {"clusterWide": True, "namespaces": ["news"]}

    def names(namespace):
        bodies = render(values, namespace=namespace)
        return {
            (body["kind"], body["metadata"]["name"])
            for body in bodies
            if body["metadata"].get("namespace") != namespace
            # The driver's service account belongs to a managed namespace, which has only one release.
            if body["kind"] != "ServiceAccount"
        }

    assert names("one").isdisjoint(names("two"))


def test_common_labels_are_on_all_objects_and_pods():
    bodies = render({"commonLabels": {"team": "news", "app.kubernetes.io/name": "mine"}}, crds=True)
    assert all(body["metadata"]["labels"]["team"] == "news" for body in bodies)
    assert pod_of(bodies)["metadata"]["labels"]["team"] == "news"
    assert pod_of(bodies)["metadata"]["labels"]["app.kubernetes.io/name"] == "forebay-operator"


def test_operator_defaults_to_one_replica_with_the_recreate_strategy():
    spec = only(rendered("defaults"), "Deployment")["spec"]
    assert (spec["replicas"], spec["strategy"]) == (1, {"type": "Recreate"})
    assert not of_kind(rendered("defaults"), "PodDisruptionBudget")


def test_leader_election_renders_two_replicas_and_a_disruption_budget():
    bodies = rendered("leader-election")
    spec = only(bodies, "Deployment")["spec"]
    assert (spec["replicas"], spec["strategy"]["type"]) == (2, "RollingUpdate")
    budget = only(bodies, "PodDisruptionBudget")["spec"]
    assert budget["maxUnavailable"] == 1
    assert budget["selector"] == spec["selector"]


def test_operator_pod_uses_the_configured_image_resources_and_scheduling():
    pod = pod_of(rendered("everything"))["spec"]
    (container,) = pod["containers"]
    assert container["resources"] == PODS["resources"]
    assert container["image"].endswith(f"@sha256:{'0' * 64}")
    assert container["imagePullPolicy"] == "Always"
    assert pod["imagePullSecrets"] == [{"name": "registry"}]
    for name in ("nodeSelector", "tolerations", "affinity", "priorityClassName"):
        assert pod[name] == PODS[name]


def test_changing_a_setting_changes_the_operator_pod_annotations():
    one, two = (pod_of(render({"namespaces": names}))["metadata"]["annotations"] for names in (["a"], ["b"]))
    assert one != two


def test_changing_dashboard_labels_leaves_the_operator_pod_unchanged():
    values = ({"monitoring": {"dashboards": {"enabled": True, "labels": {"a": label}}}} for label in "bc")
    one, two = map(pod_of, map(render, values))
    assert one == two


def test_image_tag_defaults_to_the_chart_version():
    assert pod_of(render())["spec"]["containers"][0]["image"] == f"localhost/forebay:{VERSION}"
    tagged = pod_of(render({"image": {"repository": "example.com:5000/a/b", "tag": "x"}}))
    assert tagged["spec"]["containers"][0]["image"] == "example.com:5000/a/b:x"


def test_service_and_monitor_select_the_operator():
    bodies = rendered("monitoring")
    service = only(bodies, "Service")
    labels = pod_of(bodies)["metadata"]["labels"]
    assert service["spec"]["selector"].items() <= labels.items()
    monitor = only(bodies, "ServiceMonitor")
    assert monitor["spec"]["selector"]["matchLabels"].items() <= service["metadata"]["labels"].items()
    assert monitor["metadata"]["labels"]["release"] == "prometheus"


def test_no_monitoring_objects_are_rendered_without_the_prometheus_crds():
    assert not [body for body in render() if body["apiVersion"].startswith("monitoring")]


@pytest.mark.parametrize(
    ("has_crd", "is_cluster_wide", "stated", "has_alerts"),
    [
        (True, True, None, True),
        (False, True, None, False),
        (True, False, None, False),
        (True, False, True, True),
        (True, True, False, False),
    ],
)
def test_alerts_are_rendered_where_an_administrator_can_install_them(has_crd, is_cluster_wide, stated, has_alerts):
    monitoring = {} if stated is None else {"prometheusRule": {"enabled": stated}}
    apis = ["monitoring.coreos.com/v1/PrometheusRule"] if has_crd else []
    bodies = render({"userRoles": is_cluster_wide, "clusterWide": False, "monitoring": monitoring}, apis=apis)
    assert bool(of_kind(bodies, "PrometheusRule")) == has_alerts


def test_alerts_and_dashboards_are_rendered_verbatim():
    bodies = rendered("monitoring")
    summaries = [
        rule["annotations"]["summary"]
        for group in only(bodies, "PrometheusRule")["spec"]["groups"]
        for rule in group["rules"]
    ]
    assert any("{{ $labels.peer }}" in summary for summary in summaries)
    dashboards = [body for body in of_kind(bodies, "ConfigMap") if "grafana_dashboard" in body["metadata"]["labels"]]
    for body in dashboards:
        ((name, text),) = body["data"].items()
        assert json.loads(text) == json.loads((CHART / "files" / "dashboards" / name).read_text())
    assert len(dashboards) == 7
