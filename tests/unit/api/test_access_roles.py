"""Roles and reserved words in `spec.access`."""

import pytest

from forebay.api.access.expansion import expanded
from forebay.api.access.methods import ATTACH, ATTACH_TO_RECEIVE, ATTACH_TO_SEND, WHOLE, granted
from forebay.api.access.policy import Policy, policy_of
from forebay.api.access.roles import RECEIVER, RESOURCE_METHODS, ROLES, SENDER, VIEWER
from forebay.api.manifests import read_object
from forebay.api.narrowing.services import common_access
from forebay.api.v1alpha1 import API_VERSION, AccessRule, CompactionSpec, shovel
from forebay.hosting.service_methods import FILES, allowed_methods, client_methods, service_methods
from forebay_operator.compactions.needs import called_methods

EVERYWHERE = {"": "Apply Plan", "viewer": "GetStatus"}
STORAGE = {"": "Backup Reattach PurgeDetached ClearLosses", "viewer": "ListDetached ListLosses"}
ASSIGNMENTS = {
    "Store": [
        STORAGE,
        {
            "sender": "Publish Send",
            "sender viewer": "GetPublisher",
            "sender receiver viewer": "GetQueue",
            "receiver": "Consume Get Browse Find DeleteMessages ReplayFailed Trace ClaimQueue ReleaseQueue "
            "GetPositions ReadRange CommitPositions",
            "viewer": "GetStore ListQueues ListExchanges ListBindings ListConnections ListClientEvents ListSessions "
            "ListRetained",
            "": "Purge Resend DeclareQueue DeleteQueue DeclareExchange DeleteExchange Bind Unbind DeleteSession "
            "DeleteRetained LoadMqttState CloseConnections Replicate GetReplica Promote",
        },
    ],
    "Outfeed": [
        STORAGE,
        {
            "sender": "Offer",
            "sender viewer": "Explain ListPeers",
            "receiver": "ListOutcomeFiles ReadOutcomeFile ReleaseOutcomeFiles",
            "viewer": "WatchPeers ListDeadLetters ListRefusals",
            "": "Pause Resume Flush ReplayDeadLetters PurgeDeadLetters Withdraw",
        },
    ],
    "Announcer": [
        {
            "sender": "Announce",
            "sender receiver viewer": "Scrape",
            "viewer": "ListForwarders GetQueue ListSwarms",
            "": "EnableForwarder",
        }
    ],
    "Router": [
        {
            "sender": "Send Request",
            "sender receiver": "Attach",
            "receiver": "Subscribe",
            "viewer": "GetRouter ListThreads ListAlarms WatchAlarms",
            "": "Link ClearAlarm Trace",
        }
    ],
    "ConduitNode": [
        {
            "sender": "DeclarePublisher Publish GetPublisher DrainPublisher Answer",
            "sender receiver": "Attach DeclareResource DeclareSelection DeclareBinding DeclareToken Undeclare",
            "receiver": "DeclareSubscriber Subscribe ReportProgress Pull Query CreateSubscription Consume Acknowledge",
            "receiver viewer": "GetSubscription",
            "viewer": "GetNode WatchPeers ListDeclarations ListSubscriptions",
            "": "CloseSession DeleteSubscription",
        }
    ],
    "Shovel": [{"viewer": "GetShovel"}],
}
"""The roles of every method. Add a new method here; a viewer must change nothing and read no message."""
TILL, PLUGIN = "till.shop.client.forebay", "kubectl.shop.client.forebay"


def names(methods):
    return {method.rpartition("/")[2] for method in methods}


def read_store(**spec):
    metadata = {"name": "main", "namespace": "shop"}
    return read_object({"apiVersion": API_VERSION, "kind": "Store", "metadata": metadata, "spec": spec})


def allowed(principal, *access, clients=("till",)):
    store = read_store(access=list(access), clients=list(clients)).resource
    return names(allowed_methods(policy_of(store), "Store", principal))


@pytest.mark.parametrize("kind", FILES)
def test_every_method_has_exactly_the_roles_that_are_assigned_to_it(kind):
    tables = [EVERYWHERE, *ASSIGNMENTS[kind]]
    assigned = {name: roles for table in tables for roles, methods in table.items() for name in methods.split()}
    found = {
        method.rpartition("/")[2]: " ".join(
            role[5:] for role, methods in ROLES[kind].items() if granted(methods, method)
        )
        for method in service_methods(kind)
    }
    assert found == assigned
    assert len(found) == len(service_methods(kind))


@pytest.mark.parametrize("kind", FILES)
def test_tables_hold_only_the_names_of_existing_methods(kind):
    for methods in (*ROLES[kind].values(), *RESOURCE_METHODS[kind].values()):
        assert {WHOLE.get(each, each) for each in methods} <= set(client_methods(kind))


@pytest.mark.parametrize("endpoint", shovel.Endpoint.__args__, ids=lambda each: each.__name__)
def test_forebay_word_allows_what_each_end_of_a_shovel_calls(endpoint):
    called = endpoint.model_construct(create=True).methods
    assert set(called) <= names(RESOURCE_METHODS[endpoint.kind]["Shovel"])


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("Store", {"job": "archive", "archive": {"queues": ["a"]}, "output": "s3a://lake/a"}),
        ("Store", {"job": "replay", "replay": {"input": "s3a://lake/a", "allQueues": True}}),
        ("Outfeed", {"job": "compact-outcomes", "output": "s3a://lake/a"}),
    ],
)
def test_forebay_word_allows_what_each_job_calls(kind, spec):
    called = called_methods(CompactionSpec.model_validate(spec | {"targetRef": {"kind": kind, "name": "main"}}))
    assert called
    assert set(called) <= set(RESOURCE_METHODS[kind]["Compaction"])


def test_forebay_word_gives_each_part_only_the_methods_of_its_kind():
    rule = {"principal": "@forebay"}
    assert allowed(PLUGIN, rule) == names(client_methods("Store"))
    assert allowed("a.shovel.shop.client.forebay", rule) == {"Publish", "Consume", "GetQueue"}
    assert allowed("a.scheduledbackup.shop.client.forebay", rule) == {"Backup"}
    assert "Consume" not in allowed("a.compaction.shop.client.forebay", rule)


@pytest.mark.parametrize(
    "principal", [TILL, "kubectl.other.client.forebay", "a.shovel.other.client.forebay", "@forebay"]
)
def test_forebay_word_admits_nobody_else(principal):
    assert allowed(principal, {"principal": "@forebay"}) == set()


def test_methods_narrow_the_forebay_word():
    rule = {"principal": "@forebay", "methods": [VIEWER]}
    assert allowed(PLUGIN, rule) == names(ROLES["Store"][VIEWER])
    assert allowed("a.shovel.shop.client.forebay", rule) == {"GetQueue"}
    assert allowed("a.scheduledbackup.shop.client.forebay", rule) == set()


def test_roles_and_methods_of_a_rule_add_up():
    found = allowed(TILL, {"principal": "@clients", "methods": [SENDER, RECEIVER, "Purge"]})
    assert found == names(ROLES["Store"][SENDER] + ROLES["Store"][RECEIVER]) | {"Purge"}


@pytest.mark.parametrize("principal", [PLUGIN, "panel.shop.client.forebay", "till.other.client.forebay", "@clients"])
@pytest.mark.parametrize("clients", [["till"], []])
def test_clients_word_admits_nobody_but_the_listed_clients(principal, clients):
    assert allowed(principal, {"principal": "@clients"}, clients=clients) == set()


@pytest.mark.parametrize("principal", [TILL, PLUGIN])
@pytest.mark.parametrize(
    "rule",
    [
        AccessRule(principal="@clients"),
        AccessRule(principal="@forebay"),
        AccessRule(principal="*", methods=(SENDER, RECEIVER, VIEWER)),
    ],
)
def test_words_grant_nothing_to_a_release_that_reads_them_as_globs(principal, rule):
    assert [allowed_methods(Policy((rule,)), kind, principal) for kind in FILES] == [[]] * len(FILES)


def router_rules(*methods, principal=TILL):
    return expanded([AccessRule(principal=principal, methods=(each,)) for each in methods], "Router", "shop", ())


def attach_of(rules, principal=TILL):
    return [each for each in allowed_methods(Policy(rules), "Router", principal) if each.startswith(ATTACH)]


@pytest.mark.parametrize(
    ("methods", "expected"),
    [
        ([SENDER], [ATTACH_TO_SEND]),
        ([RECEIVER], [ATTACH_TO_RECEIVE]),
        ([SENDER, RECEIVER], [ATTACH]),
        ([SENDER, "Attach"], [ATTACH]),
        (["RouterService/A*"], [ATTACH]),
        (["*send", "Attach?*"], []),
    ],
)
def test_only_a_single_role_limits_attach(methods, expected):
    assert attach_of(router_rules(*methods)) == expected
    assert attach_of(router_rules(*methods, principal="@forebay"), "a.shovel.shop.client.forebay") == expected


@pytest.mark.parametrize(
    ("other", "expected"), [("Attach", [ATTACH_TO_SEND]), ("*", [ATTACH_TO_SEND]), (RECEIVER, []), ("*send", [])]
)
def test_rejected_change_keeps_only_the_common_part_of_attach(other, expected):
    assert attach_of(common_access(router_rules(SENDER), router_rules(other))) == expected
    assert attach_of(common_access(router_rules(other), router_rules(SENDER))) == expected


def test_rules_count_as_expanded_so_that_a_rejected_change_can_keep_all_of_them():
    access = [{"principal": "@forebay"}, {"principal": "@clients"}]
    clients = [f"client-{number}" for number in range(97)]
    rules = policy_of(read_store(access=access, clients=clients[1:]).resource).rules
    assert common_access(rules, rules) == rules
    [violation] = read_store(access=access, clients=clients).violations
    assert str(violation).startswith("spec.access: has 101 rules")
