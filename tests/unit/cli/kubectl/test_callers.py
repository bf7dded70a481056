"""`kubectl forebay clients --all`."""

from forebay.api.v1alpha1 import Store
from forebay.cli.kubectl.callers import callers
from forebay.cli.kubectl.cluster import as_model
from unit.cli.kubectl.api_objects import announcer, compaction, resource, store

OTHERS = [
    announcer(spec={"clients": ["viewer", "till"]}),
    resource("Shovel", "mover"),
    resource("ScheduledBackup", "daily"),
    compaction("packer"),
    compaction("archiver", target=("Store", "shop")),
    resource("StoreUser", "worker", spec={"storeRef": {"name": "shop"}}),
    resource("StoreUser", "stranger", spec={"storeRef": {"name": "shop", "namespace": "other"}}),
]


def rows(**spec):
    shop = store(spec={"clients": ["till"], **spec})
    return [(each.name, each.source, each.access) for each in callers(as_model(Store, shop), [shop, *OTHERS])]


def test_service_without_rules_is_open_to_every_certificate_of_the_namespace():
    assert [(name, source) for name, source, access in rows() if access.startswith("every method")] == [
        ("kubectl", "the plugin"),
        ("till", "spec.clients"),
        ("Store/shop", "its server certificate"),
        ("viewer", "client of Announcer/swarm"),
        ("Announcer/swarm", "its server certificate"),
        ("Shovel/mover", "its client certificate"),
        ("Shovel/mover", "its server certificate"),
        ("ScheduledBackup/daily", "its client certificate"),
        ("Compaction/archiver", "its client certificate"),
        ("operator", "its certificate"),
    ]


def test_service_with_rules_shows_only_the_admitted_callers():
    access = [
        {"principal": "@forebay", "methods": ["Backup", "GetQueue"]},
        {"principal": "@clients", "methods": ["role/sender", "Purge"]},
        {"principal": "*.example", "methods": ["role/viewer"]},
        {"principal": "unlisted.news.client.forebay"},
    ]
    found = rows(access=access, mirrors=1, grants=[{"namespace": "red", "names": ["red.*"]}])
    assert [(name, access) for name, _, access in found] == [
        ("kubectl", "GetQueue Backup"),
        ("till", "role/sender Purge"),
        ("Store/shop", "what its pods need of each other"),
        ("Shovel/mover", "GetQueue"),
        ("ScheduledBackup/daily", "Backup"),
        ("operator", "configuration and status"),
        ("*.example", "role/viewer"),
        ("StoreUser/worker", "what its permissions allow"),
        ("StoreUsers of red", "what their permissions allow"),
    ]


def test_service_without_rules_is_open_to_the_authorities_of_its_own_certificate():
    assert ("*", "any certificate of the CAs in spec.tls", "every method") in rows(tls={"secretRef": {"name": "own"}})


def test_exported_clients_show_their_namespace_and_only_at_their_own_services():
    shop = store(spec={"clients": ["till"], "clientNamespaces": {"till": "red"}})
    swarm = announcer(spec={"clients": ["viewer"], "clientNamespaces": {"viewer": "blue"}})
    sources = {each.name: each.source for each in callers(as_model(Store, shop), [shop, swarm])}
    assert sources["till"] == "spec.clients, in red"
    assert "viewer" not in sources


def test_clients_that_the_status_reports_as_refused_are_no_callers():
    shop = store(spec={"clients": ["till"]})
    shop.body["status"] = {"refusedClients": ["till", "viewer"]}
    assert {"till", "viewer"}.isdisjoint(each.name for each in callers(as_model(Store, shop), [shop, *OTHERS]))
