import pytest

from forebay.api.access.policy import OPEN, Policy, make_policy
from forebay.api.v1alpha1 import AccessRule
from forebay.common.errors import PermissionDeniedError, UnauthenticatedError
from forebay.runtime.security.access import Authorizer, Caller

OFFER = "forebay.outfeed.v1.OutfeedService/Offer"
PAUSE = "forebay.outfeed.v1.OutfeedService/Pause"
APPLY = "forebay.config.v1.ConfigService/Apply"
STATUS = "forebay.config.v1.ConfigService/GetStatus"
CHECK = "grpc.health.v1.Health/Check"


def secure(*names):
    return Caller(names, secure=True, loopback=True)


LOCAL = Caller((), secure=False, loopback=True)
REMOTE = Caller((), secure=False, loopback=False)


def rule(principal, *methods):
    return AccessRule(principal=principal, methods=methods or ("*",))


def allowed(caller, method, *rules, operator="operator.forebay"):
    try:
        Authorizer(lambda: Policy(rules) if rules else OPEN, operator).check(caller, method)
    except PermissionDeniedError, UnauthenticatedError:
        return False
    return True


@pytest.mark.parametrize("pattern", ["*", "Offer", "Off*", "OutfeedService/*", OFFER, "forebay.outfeed.v1.*"])
def test_method_glob_matches_short_and_qualified_method_names(pattern):
    assert allowed(secure("news.example"), OFFER, rule("news.example", pattern))


@pytest.mark.parametrize("pattern", ["offer", "Pause", "Service/Offer", "StoreService/*", "/Offer"])
def test_non_matching_method_glob_denies_the_call(pattern):
    assert not allowed(secure("news.example"), OFFER, rule("news.example", pattern))


def test_principal_glob_may_match_any_name_in_the_certificate():
    rules = rule("spiffe://cluster.local/ns/news/*", "Offer")
    assert allowed(secure("a.example", "spiffe://cluster.local/ns/news/sa/inn"), OFFER, rules)
    assert not allowed(secure("a.example", "spiffe://cluster.local/ns/other/sa/inn"), OFFER, rules)


def test_principal_names_are_case_sensitive():
    assert not allowed(secure("News.example"), OFFER, rule("news.example"))


def test_any_authenticated_caller_is_allowed_on_a_host_without_rules():
    assert allowed(secure("anyone.example"), PAUSE)


def test_certificate_without_an_identity_is_unauthenticated():
    with pytest.raises(UnauthenticatedError, match="has no identity"):
        Authorizer(lambda: OPEN).check(secure(), PAUSE)


def test_apply_is_for_the_operator_only():
    assert allowed(secure("operator.forebay"), APPLY)
    assert not allowed(secure("news.example"), APPLY)
    assert not allowed(secure("news.example"), APPLY, rule("news.example", "*"))


def test_operator_needs_an_access_rule_except_for_the_config_service():
    rules = rule("news.example")
    assert allowed(secure("operator.forebay"), STATUS, rules)
    assert not allowed(secure("operator.forebay"), OFFER, rules)


def test_methods_granted_to_the_operator_are_not_open_to_other_callers():
    authorizer = Authorizer(
        lambda: Policy((rule("news.example", "Offer"),)),
        "operator.forebay",
        ("forebay.outfeed.v1.OutfeedService/Pause",),
    )
    authorizer.check(secure("operator.forebay"), PAUSE)
    with pytest.raises(PermissionDeniedError):
        authorizer.check(secure("news.example"), PAUSE)


def test_apply_over_tls_is_denied_when_no_operator_is_configured():
    assert not allowed(secure("operator.forebay", ""), APPLY, operator="")


def test_plaintext_loopback_caller_bypasses_the_access_rules():
    assert allowed(LOCAL, APPLY, rule("news.example", "Offer"))


def test_remote_plaintext_caller_may_call_only_methods_open_to_everyone():
    assert allowed(REMOTE, OFFER)
    assert allowed(REMOTE, OFFER, rule("*", "Offer"))
    assert not allowed(REMOTE, OFFER, rule("news.example", "Offer"))
    assert not allowed(REMOTE, APPLY)


def test_health_checks_need_no_access_rule():
    assert allowed(secure("stranger.example"), CHECK, rule("news.example"))


def test_changed_access_rules_take_effect_immediately():
    rules = [rule("news.example")]
    authorizer = Authorizer(lambda: Policy(tuple(rules)))
    authorizer.check(secure("news.example"), OFFER)
    rules[:] = [rule("other.example")]
    with pytest.raises(PermissionDeniedError, match=r"news\.example may not call .*Offer: add a rule"):
        authorizer.check(secure("news.example"), OFFER)


def test_reflection_is_open_to_a_caller_with_any_rule():
    reflection = "grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"
    assert allowed(secure("news.example"), reflection, rule("news.example", "Offer"))
    assert not allowed(secure("other.example"), reflection, rule("news.example", "*"))


@pytest.mark.parametrize(
    ("name", "is_unlisted"),
    [("gone.shop", True), ("till.shop", False), ("kubectl.shop", False), ("mover.shovel.shop", False)],
)
def test_only_names_for_spec_clients_have_to_be_listed(name, is_unlisted):
    policy = make_policy([rule("*")], "Outfeed", "shop", ["till"], in_cluster=True)
    assert bool(policy.globs([f"{name}.client.forebay"])) != is_unlisted


def test_refusal_under_the_default_says_which_rules_to_keep_beside_the_new_one():
    authorizer = Authorizer(lambda: make_policy([], "Outfeed", "shop", ["till"], in_cluster=True))
    with pytest.raises(PermissionDeniedError, match="add a rule, with rules for @forebay and @clients, to the"):
        authorizer.check(secure("east-outfeed.shop.svc"), OFFER)
    with pytest.raises(PermissionDeniedError, match=r"add viewer to its spec\.clients"):
        authorizer.check(secure("viewer.shop.client.forebay"), OFFER)
