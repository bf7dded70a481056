"""The API server accepts the examples and applies the same defaults as the models."""

from pathlib import Path

import pytest
import yaml

from forebay.api.manifests import read_object
from support.kube.client import KubeClient

pytestmark = pytest.mark.slow

EXAMPLES = Path(__file__).parents[3] / "examples"
DIRECTORIES = [
    EXAMPLES / name
    for name in ("quickstart", "compaction", "store", "announcer", "router", "sharding", "conduit", "shovel")
]
MANIFESTS = [
    pytest.param(directory, manifest, id=f"{directory.name}-{manifest['kind']}-{manifest['metadata']['name']}")
    for directory in DIRECTORIES
    for path in sorted(directory.glob("*.yaml"))
    for manifest in yaml.safe_load_all(path.read_text())
]
SMALLEST = [
    {"kind": "Spill", "spec": {"managed": {}}},
    {"kind": "Outfeed", "spec": {"spillRef": {"name": "main"}, "listeners": {"nntp": {}}}},
    {"kind": "Peerfeed", "spec": {"outfeedRef": {"name": "hub"}, "hosts": ["news.example.com"]}},
    {"kind": "Store", "spec": {}},
    {"kind": "StoreQueue", "spec": {"storeRef": {"name": "main"}}},
    {"kind": "Announcer", "spec": {}},
    {"kind": "Forwarder", "spec": {"announcerRef": {"name": "main"}, "url": "udp://tracker.example.com:6969"}},
    {"kind": "Router", "spec": {}},
    {"kind": "RouterLink", "spec": {"routerRef": {"name": "main"}, "domain": "west", "addresses": ["west:7720"]}},
    {"kind": "ConduitNode", "spec": {}},
    {
        "kind": "Shovel",
        "spec": {"source": {"router": {"name": "a", "thread": "b"}}, "destination": {"outfeed": {"name": "c"}}},
    },
    {"kind": "Compaction", "spec": {"job": "compact-spill", "targetRef": {"kind": "Spill", "name": "main"}}},
]


def filled(value):
    """Return the spec with the model's defaults and without empty lists, which Kubernetes omits."""
    spec = without_empty(read_object(value).resource.manifest()["spec"])
    for part in spec.keys() & {"driver", "executor"}:
        if "memory" not in value["spec"].get(part, {}):
            del spec[part]["memory"]  # The operator chooses it.
    return spec


def without_empty(value):
    if not isinstance(value, dict):
        return value
    return {field: without_empty(item) for field, item in value.items() if item != []}


@pytest.fixture(scope="module")
def namespaces(apiserver):
    """Apply the examples and return each directory's namespace. Some examples reuse names."""
    shared, own = apiserver.namespace("examples"), apiserver.namespace("sharding")
    found = {directory: own if directory.name == "sharding" else shared for directory in DIRECTORIES}
    for directory, namespace in found.items():
        apiserver.admin.kubectl("apply", "-n", namespace, "-f", directory)
    return found


@pytest.fixture(scope="module")
def applied(namespaces):
    return namespaces[EXAMPLES / "quickstart"]


@pytest.mark.parametrize(("directory", "manifest"), MANIFESTS)
async def test_api_server_applies_the_model_defaults_to_each_example(apiserver, namespaces, directory, manifest):
    async with KubeClient(apiserver.admin) as client:
        served = await client.get(manifest["kind"], namespaces[directory], manifest["metadata"]["name"])
    assert served["spec"] == filled(manifest)
    assert read_object(served).resource.spec == read_object(manifest).resource.spec


@pytest.mark.parametrize("smallest", SMALLEST, ids=lambda each: each["kind"])
async def test_api_server_applies_the_model_defaults_to_a_minimal_manifest(apiserver, applied, smallest):
    manifest = {"apiVersion": "forebay.dev/v1alpha1", "metadata": {"name": "smallest"}, **smallest}
    async with KubeClient(apiserver.admin) as client:
        served = await client.create(manifest["kind"], applied, manifest)
    assert served["spec"] == filled(manifest)


def test_kubectl_get_forebay_category_lists_all_kinds(apiserver, applied):
    listed = apiserver.admin.kubectl("get", "forebay", "-n", applied, "-o", "name").split()
    assert {name.partition("/")[0] for name in listed} == {
        "spill.forebay.dev", "outfeed.forebay.dev", "peerfeed.forebay.dev", "compaction.forebay.dev",
        "store.forebay.dev", "storequeue.forebay.dev", "announcer.forebay.dev", "forwarder.forebay.dev",
        "router.forebay.dev", "routerlink.forebay.dev",
        "conduitnode.forebay.dev", "shovel.forebay.dev",
    }  # fmt: skip


@pytest.mark.parametrize(
    ("short", "columns"),
    [
        ("spl", "SERVICES BACKLOG AGE DEGRADED FILL"),
        ("of", "PEERS BACKLOG AGE DEGRADED VERSION"),
        ("pf", "CONNECTIONS BACKLOG AGE OUTFEED DEGRADED"),
        ("st", "QUEUES MESSAGES AGE DEGRADED VERSION SYNCED"),
        ("sq", "MESSAGES UNACKED AGE STORE DEGRADED FAILED"),
        ("an", "TORRENTS PEERS AGE DEGRADED VERSION"),
        ("fw", "STATE ANSWERS AGE ANNOUNCER"),
        ("rt", "THREADS LINKS AGE DEGRADED VERSION"),
        ("rl", "STATE WAITING AGE LOCAL ROUTER"),
        ("cn", "PEERS UNDELIVERED AGE DEGRADED VERSION"),
    ],
)
def test_kubectl_get_by_short_name_prints_readiness_and_stats_columns(apiserver, applied, short, columns):
    head = apiserver.admin.kubectl("get", short, "-n", applied).splitlines()[0].split()
    assert head == ["NAME", "READY", "REASON", *columns.split()]


def test_kubectl_get_compaction_prints_last_and_next_run_columns(apiserver, applied):
    head = apiserver.admin.kubectl("get", "cpt", "-n", applied).splitlines()[0]
    assert " ".join(head.split()) == "NAME READY REASON LAST RUN NEXT RUN AGE BYTES BEFORE BYTES AFTER DEGRADED TARGET"


def test_field_selector_filters_peerfeeds_by_outfeed(apiserver, applied):
    selected = ("get", "pf", "-n", applied, "-o", "name", "--field-selector")
    assert "peerfeed.forebay.dev/east" in apiserver.admin.kubectl(*selected, "spec.outfeedRef.name=hub").split()
    assert apiserver.admin.kubectl(*selected, "spec.outfeedRef.name=other").split() == []


def test_field_selector_filters_queues_by_store(apiserver, applied):
    selected = ("get", "sq", "-n", applied, "-o", "name", "--field-selector")
    assert "storequeue.forebay.dev/orders" in apiserver.admin.kubectl(*selected, "spec.storeRef.name=main").split()
    assert apiserver.admin.kubectl(*selected, "spec.storeRef.name=other").split() == []


def test_field_selector_filters_forwarders_by_announcer(apiserver, applied):
    selected = ("get", "fw", "-n", applied, "-o", "name", "--field-selector")
    assert "forwarder.forebay.dev/smallest" in apiserver.admin.kubectl(*selected, "spec.announcerRef.name=main").split()
    assert apiserver.admin.kubectl(*selected, "spec.announcerRef.name=other").split() == []
