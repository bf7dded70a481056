"""Warnings about callers that the manifests name, but that their target would refuse."""

import pytest

from support.common.risky_manifests import backup, manifest, risks

FOREBAY = {"principal": "@forebay"}
COMPANY = {"secretRef": {"name": "company"}}
TRUSTED = COMPANY | {"trustClients": True}
SHOVEL = manifest(
    "Shovel",
    "mover",
    source={"store": {"name": "main", "queue": "a"}},
    destination={"store": {"name": "main", "queue": "b"}},
)
BACKUP = backup()


def warnings(*manifests):
    return [str(risk) for risk in risks(manifests) if risk.violation.field != "spec.exclusive"]


def in_namespace(namespace, value):
    return value | {"metadata": value["metadata"] | {"namespace": namespace}}


def link(address):
    return manifest("RouterLink", "west", routerRef={"name": "east"}, domain="west", addresses=[address])


def test_client_that_only_a_rule_names_is_reported_until_it_is_listed():
    access = [{"principal": "viewer.default.client.forebay"}, {"principal": "*.default.client.forebay"}]
    assert warnings(manifest("Store", access=access)) == [
        "Store/main: spec.access: names the client viewer, which is refused; add it to spec.clients"
    ]
    assert warnings(manifest("Store", access=access, clients=["viewer"])) == []


def test_resources_that_their_target_denies_are_reported_with_the_rule_to_add():
    source, destination, scheduled = warnings(manifest("Store", access=[{"principal": "@clients"}]), SHOVEL, BACKUP)
    assert "add {principal: mover.shovel.default.client.forebay, methods: [Publish]} to" in destination
    assert source.startswith("Shovel/mover: spec.source: Store main denies this Shovel")
    assert scheduled.startswith("ScheduledBackup/main: spec.targetRef: Store main denies")


@pytest.mark.parametrize("targets", [[], [manifest("Store")], [manifest("Store", access=[FOREBAY])]])
def test_admitted_resources_and_unknown_targets_cause_no_warning(targets):
    assert warnings(*targets, SHOVEL, BACKUP) == []


@pytest.mark.parametrize("address", ["west-router:7720", "west-router.default.svc.cluster.local:7720"])
def test_link_in_a_namespace_needs_a_rule_only_where_there_are_rules(address):
    others = manifest("Router", "east"), link(address)
    assert warnings(manifest("Router", "west"), *others) == []
    [warning] = warnings(manifest("Router", "west", access=[FOREBAY]), *others)
    assert "add {principal: east-router.default.svc, methods: [Link]} to" in warning
    rule = {"principal": "east-router.default.svc", "methods": ["Link"]}
    assert warnings(manifest("Router", "west", access=[rule]), *others) == []


def test_link_between_namespaces_needs_trust_and_a_rule():
    def found(tls, **spec):
        west = in_namespace("far", manifest("Router", "west", tls=tls, **spec))
        return warnings(west, manifest("Router", "east", tls=tls), link("west-router.far.svc:7720"))

    assert "set spec.tls.trustClients to true" in found(COMPANY)[0]
    assert "methods: [Link]}, with rules for @forebay and @clients, to" in found(TRUSTED)[0]
    assert found(TRUSTED, access=[{"principal": "east-router.default.svc"}]) == []


def test_callers_from_the_ca_of_the_server_certificate_are_reported_until_it_is_trusted():
    access = [FOREBAY, {"principal": "*.example.com"}, {"principal": "*"}, {"principal": "east-router.default.svc"}]
    user = manifest("StoreUser", "app", storeRef={"name": "main"}, certificateName="app.example.org")
    rule, certificate = warnings(manifest("Store", tls=COMPANY, access=access), user)
    assert rule.startswith("Store/main: spec.access: names *.example.com, but")
    assert certificate.startswith("StoreUser/app: spec.certificateName: Store main accepts no client certificate")
    assert warnings(manifest("Store", tls=TRUSTED, access=access), user) == []


def test_entries_for_an_unlisted_client_and_for_two_namespaces_are_named():
    router = manifest("Router", clients=["till"], clientNamespaces={"till": "shop", "tll": "shop"})
    store = manifest("Store", clients=["till"], clientNamespaces={"till": "billing"})
    unlisted, conflict, _ = map(str, risks([router, store]))
    assert "spec.clientNamespaces: tll is not in spec.clients" in unlisted
    assert "till cannot go to shop, because Store main sends that identity to billing" in conflict
    assert len(risks([router, in_namespace("other", store)])) == 1
