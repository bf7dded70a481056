"""What a grant allows one resource."""

import re
from itertools import product

import pytest

from forebay.api.v1alpha1.store_grant import Grant
from forebay_operator.errors import NotGrantedError
from forebay_operator.teams.confinement import confined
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
        ("StoreQueue", "virtualHost", "other"),
        ("StoreQueue", "bindings", ["red.a", "*.a"]),
        ("StoreQueue", "exchangeBindings", [{"exchange": "audit"}]),
        ("StoreQueue", "exchangeBindings", [{"exchange": "amq.fanout", "routingKey": "red.a"}]),
        ("StoreQueue", "deadLetter", {"address": "events"}),
        ("StoreQueue", "deadLetter", {"exchange": ""}),
        ("StoreQueue", "deadLetter", {"exchange": "amq.topic"}),
        ("StoreQueue", "deadLetter", {"exchange": "events", "address": "red.a"}),
        ("StoreExchange", "exchangeName", "redder"),
        ("StoreExchange", "alternateExchange", "amq.topic"),
        ("StoreExchange", "exchangeBindings", [{"exchange": "amq.topic", "routingKey": "#"}]),
        ("StoreUser", "certificateName", "kubectl.news.client.forebay"),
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


def test_queue_keeps_its_default_binding_under_another_resource_name():
    assert confine("StoreQueue", {})["bindings"] == ["red.a"]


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
