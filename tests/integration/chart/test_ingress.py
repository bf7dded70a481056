"""The values that decide whom the NetworkPolicies admit. tests/e2e/test_enforced_policies.py enforces the result."""

import pytest
import yaml

from forebay_operator.resources.audiences import MONITORING_NAMESPACE, OWN_NAMESPACE
from forebay_operator.settings import Settings
from integration.chart.samples import rendered
from support.kube.helm_chart import of_kind, render

pytestmark = pytest.mark.slow

MONITOR = {"namespaceSelector": {"matchLabels": {"team": "monitoring"}}}


@pytest.fixture(scope="module")
def narrowed():
    return render({"networkPolicy": {"clients": [], "metrics": [MONITOR]}})


def settings_in(objects):
    [text] = (
        each["data"]["settings.yaml"] for each in of_kind(objects, "ConfigMap") if "settings.yaml" in each["data"]
    )
    return yaml.safe_load(text)


def has_labels(peer, metadata):
    return peer["podSelector"]["matchLabels"].items() <= metadata["labels"].items()


def test_default_leaves_the_peers_to_the_operator_but_names_its_pods(narrowed):
    default, chosen = (settings_in(objects)["networkPolicy"] for objects in (rendered("defaults"), narrowed))
    assert default == {"clients": None, "metrics": None, "operator": chosen["operator"]}


def test_health_port_of_the_operator_admits_its_namespace_and_monitoring_by_default():
    [policy] = of_kind(rendered("defaults"), "NetworkPolicy")
    monitoring = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": MONITORING_NAMESPACE}}}
    assert policy["spec"]["ingress"][0]["from"] == [OWN_NAMESPACE, monitoring]


def test_operator_gets_the_peers_and_a_selector_for_its_own_pods(narrowed):
    policy = Settings.model_validate(settings_in(narrowed)).network_policy
    assert (policy.clients, policy.metrics) == ((), (MONITOR,))
    [deployment], [operator] = of_kind(narrowed, "Deployment"), policy.operator
    assert has_labels(operator, deployment["spec"]["template"]["metadata"])
    namespace = {"kubernetes.io/metadata.name": deployment["metadata"]["namespace"]}
    assert operator["namespaceSelector"] == {"matchLabels": namespace}


def test_health_port_of_the_operator_admits_the_monitors_and_helm_test(narrowed):
    [policy] = of_kind(narrowed, "NetworkPolicy")
    tests, monitor = policy["spec"]["ingress"][0]["from"]
    assert monitor == MONITOR
    assert {has_labels(tests, pod["metadata"]) for pod in of_kind(narrowed, "Pod")} == {True}
