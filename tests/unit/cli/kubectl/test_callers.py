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


def test_service_without_rules_admits_its_clients_and_forebay():
    assert [(name, access) for name, _, access in rows()] == [
        ("kubectl", "every method"),
        ("till", "every method"),
        ("Shovel/mover", "Publish Consume GetQueue"),
        ("ScheduledBackup/daily", "Backup"),
        ("Compaction/archiver", "Publish GetPublisher ClaimQueue ReleaseQueue GetPositions ReadRange CommitPositions"),
        ("operator", "configuration and status"),
        ("StoreUser/worker", "what its permissions allow"),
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


def test_glob_for_the_clients_of_the_namespace_is_shown():
    assert "*.news.client.forebay" in [name for name, *_ in rows(access=[{"principal": "*.news.client.forebay"}])]


def test_exported_clients_show_their_namespace_and_only_at_their_own_services():
    shop = store(spec={"clients": ["till"], "clientNamespaces": {"till": "red"}})
    swarm = announcer(spec={"clients": ["viewer"], "clientNamespaces": {"viewer": "blue"}})
    sources = {each.name: each.source for each in callers(as_model(Store, shop), [shop, swarm])}
    assert sources["till"] == "spec.clients, in red"
    assert "viewer" not in sources
