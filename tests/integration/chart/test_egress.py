"""The optional egress policies, matched against the labels of the operator's pods. No network plugin enforces them."""

import pytest

from forebay_operator.resources import spark_application
from support.kube.client import KubeClient
from support.kube.compaction_objects import spark_run, spark_settings
from support.kube.helm_chart import of_kind, render
from support.kube.operator_objects import all_objects, pod_templates

pytestmark = pytest.mark.slow

STORAGE = {"to": [{"ipBlock": {"cidr": "192.0.2.0/24"}}], "ports": [{"port": 9000}]}


@pytest.fixture(scope="module")
def policies():
    values = {"namespaces": ["news"], "networkPolicy": {"egress": {"enabled": True, "extraRules": [STORAGE]}}}
    return of_kind(render(values), "NetworkPolicy")


def selects(selector, labels):
    terms = selector.get("matchExpressions", ())
    matches = ((labels.get(term["key"]) in term["values"]) == (term["operator"] == "In") for term in terms)
    return selector["matchLabels"].items() <= labels.items() and all(matches)


def rules_for(policies, labels):
    specs = (each["spec"] for each in policies if each["metadata"]["namespace"] == "news")
    return [rule for spec in specs if selects(spec["podSelector"], labels) for rule in spec["egress"]]


def test_each_pod_may_reach_what_it_needs(policies):
    application = spark_application(spark_run(), spark_settings())["spec"]
    templates = pod_templates(all_objects()) | {part: application[part]["template"] for part in ("driver", "executor")}
    pods = {name: template["metadata"]["labels"] for name, template in templates.items()}
    for name, labels in pods.items():
        rules = rules_for(policies, labels)
        ports = {port["port"] for rule in rules for port in rule.get("ports", ())}
        api_server = {443, 6443, 8443, 16443} if name in ("hub-store", "driver") else set()
        assert ports == {53, 5353, 9000} | api_server, name
        [[peer]] = (rule["to"] for rule in rules if "ports" not in rule)
        assert all(selects(peer["podSelector"], other) for other in pods.values())


def test_pods_of_applications_are_not_selected(policies):
    assert not rules_for(policies, {"app.kubernetes.io/name": "store"})


async def test_api_server_accepts_the_policies(policies, apiserver):
    path = f"apis/networking.k8s.io/v1/namespaces/{apiserver.namespace('egress')}/networkpolicies"
    async with KubeClient(apiserver.admin) as client:
        for policy in policies:
            body = policy | {"metadata": {"name": policy["metadata"]["name"]}}
            created = await client.call("POST", path, body, fieldValidation="Strict")
            assert created["spec"]["podSelector"] == policy["spec"]["podSelector"]


def test_operator_gets_egress_to_the_given_api_server_without_its_ingress_policy():
    values = {"enabled": False, "apiServerCidrs": ["2001:db8::/64"], "egress": {"enabled": True}}
    specs = {
        each["metadata"]["name"]: each["spec"] for each in of_kind(render({"networkPolicy": values}), "NetworkPolicy")
    }
    [api_server] = specs["it-forebay-api"]["egress"]
    assert api_server["to"] == [{"ipBlock": {"cidr": "2001:db8::/64"}}]
    assert api_server in specs["it-forebay"]["egress"]
    assert specs["it-forebay"]["policyTypes"] == ["Egress"]


def test_rules_for_a_mesh_are_added_only_on_request(policies):
    tunnel, control = {"ports": [{"port": 15008}]}, {"ports": [{"port": 15012}]}
    values = {"namespaces": ["news"], "networkPolicy": {"extraIngress": [tunnel], "extraOperatorEgress": [control]}}
    found = {each["metadata"]["namespace"] == "news": each["spec"] for each in of_kind(render(values), "NetworkPolicy")}
    services, operator = found[True], found[False]
    assert services["ingress"] == [tunnel]
    assert (operator["ingress"][-1], operator["egress"][-1]) == (tunnel, control)
    pods = pod_templates(all_objects()).values()
    assert all(selects(services["podSelector"], pod["metadata"]["labels"]) for pod in pods)
    assert not [each for each in policies if each["metadata"]["name"].endswith("-ingress")]
