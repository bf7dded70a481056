"""What a grant allows one resource."""

import re
from itertools import product

import pytest

from forebay.api.v1alpha1.store_grant import Grant
from forebay.api.v1alpha1.storepolicy import MIN_PRIORITY
from forebay_operator.errors import NotGrantedError
from forebay_operator.teams.confinement import confined, formerly_served, is_suspended, suspended
from forebay_operator.teams.patterns import covers, narrowed
from support.kube.operator_harness import resource

GRANT = Grant(namespace="red", names=("red.*",), read=("events",), write=("audit",))


def confine(kind, spec, grant=GRANT):
    return confined(resource(kind, "red.a", "red", storeRef={"name": "shop", "namespace": "news"}, **spec), grant)[
        "spec"
    ]


@pytest.mark.parametrize(
    ("kind", "field", "value"),
    [
        ("StoreQueue", "queueName", "events"),
        ("StoreQueue", "queueName", "audit"),
        ("StoreQueue", "bindings", ["audit"]),
        ("StoreQueue", "mqttTopics", ["red/a", "+/a"]),
        ("StoreQueue", "virtualHost", "other"),
        ("StoreQueue", "bindings", ["red.a", "*.a"]),
        ("StoreQueue", "exchangeBindings", [{"exchange": "audit"}]),
        ("StoreQueue", "exchangeBindings", [{"exchange": "amq.fanout", "routingKey": "red.a"}]),
        ("StoreQueue", "deadLetter", {"address": "events"}),
        ("StoreQueue", "deadLetter", {"exchange": ""}),
        ("StoreQueue", "deadLetter", {"exchange": "amq.topic"}),
        ("StoreQueue", "deadLetter", {"exchange": "events", "address": "red.a"}),
        ("StoreExchange", "exchangeName", "redder"),
        ("StoreExchange", "exchangeName", "audit"),
        ("StoreExchange", "exchangeName", "events"),
        ("StoreExchange", "virtualHost", "other"),
        ("StoreExchange", "alternateExchange", "events"),
        ("StoreExchange", "alternateExchange", "amq.topic"),
        ("StoreExchange", "exchangeBindings", [{"exchange": "amq.topic", "routingKey": "#"}]),
        ("StoreUser", "certificateName", "kubectl.news.client.forebay"),
        ("StoreUser", "tags", ["monitoring"]),
        ("StoreUser", "devices", {"caFrom": {"secretRef": {"name": "a", "key": "b"}}}),
        ("StoreUser", "permissions", [{"virtualHost": "other"}]),
        ("StoreUser", "permissions", [{"write": "^amq[.]default$"}]),
        ("StoreUser", "permissions", [{"read": "^red[.]?"}]),
        ("StoreUser", "permissions", [{"read": "^red[.]|"}]),
    ],
)
def test_field_beyond_the_grant_is_refused(kind, field, value):
    with pytest.raises(NotGrantedError, match=f"^spec.{field}"):
        confine(kind, {field: value})


@pytest.mark.parametrize("tag", ["monitoring", "administrator"])
def test_grant_of_a_whole_virtual_host_allows_no_tag_that_reaches_the_others(tag):
    grant = Grant(namespace="red", names=("*",))
    assert confine("StoreUser", {"tags": [tag]}, grant)["tags"] == [tag]
    with pytest.raises(NotGrantedError, match=r"^spec\.rabbitmqTags"):
        confine("StoreUser", {"tags": [tag], "rabbitmqTags": True}, grant)


@pytest.mark.parametrize(
    ("permission", "resources", "addresses"),
    [
        ("configure", {"red.a"}, None),
        ("write", {"red.a", "audit", "amq.topic"}, {"red.a", "audit"}),
        ("read", {"red.a", "events", "amq.topic"}, {"red.a", "events"}),
    ],
)
def test_user_that_asks_for_everything_gets_exactly_its_grant(permission, resources, addresses):
    def matched(pattern):
        names = ("red.a", "events", "audit", "amq.topic", "amq.default", "blue.a", "blue.red.a", "audit.a")
        return {name for name in names if re.search(pattern, name)}

    (granted,) = confine("StoreUser", {"permissions": [{permission: ".*"}]})["permissions"]
    assert matched(granted[permission]) == resources
    assert [name for name in ("configure", "write", "read") if granted[name]] == [permission]
    if addresses:
        assert {each["exchange"]: matched(each[permission]) for each in granted["topics"]} == {"amq.topic": addresses}


def test_queue_keeps_its_default_binding_under_another_resource_name():
    assert confine("StoreQueue", {})["bindings"] == ["red.a"]


def test_queue_without_a_record_of_its_admission_keeps_only_its_immutable_settings():
    queue = resource(
        "StoreQueue", "red.a", "red", maxLength=1, singleActiveConsumer=True, bindings=["#"], mqttTopics=["#"]
    )
    assert formerly_served(queue | {"status": {"ready": 1}})["spec"] == {"queueName": "red.a"}


def test_suspended_policy_yields_to_every_other():
    policy = resource("StorePolicy", "red.a", "red", pattern="^red", priority=5)
    assert not is_suspended(policy)
    assert is_suspended(suspended(policy))
    assert suspended(policy)["spec"]["priority"] == MIN_PRIORITY


def test_whole_virtual_host_allows_any_expression():
    permissions = [{"write": "a+|(b)"}]
    grant = Grant(namespace="red", names=("*",))
    assert confine("StoreUser", {"permissions": permissions}, grant)["permissions"] == permissions


@pytest.mark.parametrize("expression", [".*", "^", "^a", "^a[.]b", r"^a\.b$|^b$", r"^a\..*$", "^b.*"])
def test_narrowed_expression_matches_exactly_the_names_that_both_allow(expression):
    granted = ("a.*", "b", "bb.*")
    result = narrowed(expression, granted)
    for name in ("".join(letters) for length in range(5) for letters in product("ab.", repeat=length)):
        assert bool(re.search(result, name)) == (bool(re.search(expression, name)) and covers(granted, name)), name


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("pattern", "^events"),
        ("pattern", "^audit"),
        ("pattern", "red"),
        ("operator", True),
        ("virtualHost", "other"),
        ("deadLetter", {"exchange": ""}),
        ("deadLetter", {"exchange": "red.dead", "address": "events"}),
        ("deadLetterKey", "events"),
        ("alternateExchange", ""),
    ],
)
def test_policy_beyond_the_grant_is_refused(field, value):
    with pytest.raises(NotGrantedError, match=f"^spec.{field}"):
        confine("StorePolicy", {"pattern": ".*", field: value})
