import pytest

from forebay.api.access.policy import policy_of
from forebay.api.v1alpha1 import Router
from forebay.cli.errors import InputError
from forebay.cli.kubectl.access import denial_at, denial_reason, full_method, grants, limit_at
from forebay.cli.kubectl.callers import callers
from forebay.cli.kubectl.cluster import as_model
from unit.cli.kubectl.api_objects import outfeed_model, router, store_model

OFFER = "forebay.outfeed.v1.OutfeedService/Offer"
APPLY = "forebay.config.v1.ConfigService/Apply"
INN = {"principal": "inn.news.client.forebay", "methods": ["Offer"]}


def test_access_rule_applies_to_the_clients_that_match_its_principal():
    rules = [INN, {"principal": "*.news.client.forebay"}, {"principal": "elsewhere"}]
    found = grants(outfeed_model(clients=["inn"], access=rules))
    assert [(each.clients, each.methods) for each in found] == [
        (("inn",), ("Offer",)),
        (("inn", "kubectl"), ("*",)),
        ((), ("*",)),
    ]


def test_access_rule_allows_only_its_principal_and_its_methods():
    rules = policy_of(outfeed_model(clients=["inn"], access=[INN]))
    assert denial_reason(rules, "inn.news.client.forebay", OFFER) == ""
    assert "add a rule" in denial_reason(rules, "inn.news.client.forebay", full_method("Outfeed", "Pause"))
    assert "add a rule" in denial_reason(rules, "other", OFFER)


def test_without_rules_only_the_listed_clients_and_forebay_are_admitted():
    outfeed = outfeed_model(clients=["inn"])
    assert [(each.principal, each.clients) for each in grants(outfeed)] == [
        ("@forebay", ("kubectl",)),
        ("@clients", ("inn",)),
    ]
    assert denial_at(outfeed, "inn.news.client.forebay", OFFER) == ""
    assert "add a rule" in denial_at(outfeed, "anybody", OFFER)
    assert "only the operator may" in denial_at(outfeed, "inn.news.client.forebay", APPLY)


def test_operator_may_call_apply_regardless_of_access_rules():
    assert denial_reason(policy_of(outfeed_model(access=[INN])), "operator.forebay", APPLY) == ""


@pytest.mark.parametrize("text", ["Offer", "OutfeedService/Offer", OFFER])
def test_method_name_is_accepted_bare_with_service_or_fully_qualified(text):
    assert full_method("Outfeed", text) == OFFER


def test_store_method_names_resolve_and_outfeed_methods_are_rejected():
    assert full_method("Store", "Publish") == "forebay.store.v1.StoreService/Publish"
    assert full_method("Store", "Apply") == APPLY
    with pytest.raises(InputError, match="Store has no method Offer"):
        full_method("Store", "Offer")


def test_store_access_rules_are_matched_against_its_clients():
    found = grants(store_model(clients=["till"], access=[{"principal": "till.*", "methods": ["Publish"]}]))
    assert [(each.clients, each.methods) for each in found] == [(("till",), ("Publish",))]


def test_reserved_words_are_matched_against_the_clients():
    found = grants(store_model(clients=["till"], access=[{"principal": "@forebay"}, {"principal": "@clients"}]))
    assert [each.clients for each in found] == [("kubectl",), ("till",)]


def test_method_names_of_the_config_service_are_resolved():
    assert full_method("Outfeed", "Apply") == APPLY


def test_unknown_method_error_suggests_a_similar_name():
    with pytest.raises(InputError, match="no method Ofer") as caught:
        full_method("Outfeed", "Ofer")
    assert caught.value.remedy == "Did you mean Offer?"


def test_unlisted_client_is_denied_whatever_the_rules():
    assert "add inn to its spec.clients" in denial_at(outfeed_model(access=[INN]), "inn.news.client.forebay", OFFER)


@pytest.mark.parametrize("access", [[], [{"principal": "@forebay"}]])
def test_only_the_pods_of_a_store_may_replicate_whatever_the_rules(access):
    shop, follow = store_model(access=access), full_method("Store", "Replicate")
    assert denial_at(shop, "shop-store.news.svc", follow) == ""
    assert "only the Store's own pods" in denial_at(shop, "kubectl.news.client.forebay", follow)


def test_pods_of_a_router_may_only_link_without_a_rule():
    chat = as_model(Router, router(spec={"access": [{"principal": "@forebay"}]}))
    assert denial_at(chat, "chat-router.news.svc", full_method("Router", "Link")) == ""
    assert "add a rule" in denial_at(chat, "chat-router.news.svc", full_method("Router", "Trace"))
    assert "add a rule" in denial_at(chat, "other-router.news.svc", full_method("Router", "Link"))


@pytest.mark.parametrize(
    ("methods", "limit", "summary"),
    [
        (["role/sender"], "only to send", "role/sender"),
        (["role/receiver"], "only to receive and reply", "role/receiver"),
        (["role/sender", "role/receiver"], "", "role/sender role/receiver"),
        (["Attach", "Send", "Request"], "", "role/sender Attach"),
    ],
)
def test_limit_of_a_role_at_a_router_is_shown(methods, limit, summary):
    service = as_model(Router, router(spec={"access": [{"principal": "till", "methods": methods}]}))
    attach = full_method("Router", "Attach")
    assert (denial_at(service, "till", attach), limit_at(service, "till", attach)) == ("", limit)
    assert [each.access for each in callers(service, []) if each.name == "till"] == [summary]
