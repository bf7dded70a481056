"""Warnings about defaults that can lose or stop messages. Nothing that we generate or show causes one."""

import re

import pytest
import yaml

from forebay.api import Manifests
from forebay.api.conditions import LAST_APPLIED, with_server_side_record
from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import API_VERSION, KINDS
from forebay.api.warning_rules import IGNORE_WARNINGS
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from forebay.hosting.default_broker import DefaultBroker
from forebay.hosting.defaults import MAX_SHOWN, cluster_risks, summarize, unchosen_defaults
from forebay.hosting.host_options import HostOptions
from support.common.environment import CHECKOUT

MAIN = {"name": "main"}
BUCKET = {"location": "s3://backups/main", "objectStorage": {"secretRef": MAIN}}
SNIPPET = re.compile(r"^ *```yaml[^\n]*\n(.*?)^ *```|<<'END'\n(.*?)^END", re.MULTILINE | re.DOTALL)


def manifest(kind, name="main", **spec):
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}


def queue(name="jobs", **spec):
    return manifest("StoreQueue", name, storeRef=MAIN, **spec)


def policy(**spec):
    return manifest("StorePolicy", storeRef=MAIN, pattern=".", **spec)


def outfeed(*backlogs, **spec):
    peers = [
        manifest("Peerfeed", f"peer-{number}", outfeedRef=MAIN, hosts=["news.example"], **backlog)
        for number, backlog in enumerate(backlogs)
    ]
    return [manifest("Outfeed", spillRef=MAIN, **spec), *peers]


def shovel(source, **destination):
    store = MAIN | destination
    dead_letter = store if "queue" in store else store | {"address": "failed"}
    source = {"store": MAIN | {"queue": source}}
    return manifest("Shovel", source=source, destination={"store": store}, deadLetter=dead_letter)


def archive(**fields):
    target = {"kind": "Store", **MAIN}
    return manifest("Compaction", job="archive", targetRef=target, output="/lake", archive={"queues": ["a"], **fields})


def backup(**spec):
    return manifest("ScheduledBackup", targetRef={"kind": "Store", **MAIN}, schedule="0 3 * * *", **BUCKET, **spec)


def anonymous(**spec):
    mqtt = {"anonymousUser": "guest", "backlogOverflow": "TrimOffline", "keepRefusedMessages": True}
    return manifest("Store", listeners={"mqtt": {}}, mqtt=mqtt, **spec)


def risks(values):
    parsed = [read_object(value) for value in values]
    assert [each.violations for each in parsed if each.violations] == []
    return cluster_risks(Manifests(tuple(each.resource for each in parsed)))


def warnings_in(texts):
    values = [value for text in texts for value in yaml.load_all(text, yaml.CSafeLoader) if isinstance(value, dict)]
    own = [value for value in values if value.get("apiVersion") == API_VERSION and value["kind"] in KINDS]
    return list(map(str, risks(own)))


STORE = manifest("Store")
AMQP_STORE = manifest("Store", listeners={"amqp": {}})
LIMITED = {"backlog": {"maxArticleBytes": "1GB"}}
RANGES = {"loadBalancerSourceRanges": ["192.0.2.0/24"]}
KEYS = {"keys": [{"id": 1, "keyFrom": {"secretRef": MAIN | {"key": "key"}}}]}
COMPANY = {"secretRef": MAIN}
SERVICES = [*map(manifest, ("Store", "Router")), *outfeed(), shovel("jobs", queue="done")]
SERVICES += [manifest(kind, externalService=RANGES) for kind in ("Announcer", "ConduitNode")]
REPLACED = {"tls": COMPANY, "serverNames": ["mq.example.com"]}
CASES = [
    *(([each | {"spec": each["spec"] | REPLACED}], ["tls", "serverNames"]) for each in SERVICES),
    ([manifest("Store", tls=COMPANY, access=[{"principal": "@forebay"}])], []),
    ([manifest("Store", tls=COMPANY | {"trustClients": False}, serverNames=["mq.example.com"])], []),
    ([manifest("Store", mirrors=2)], ["minInSyncReplicas"]),
    ([manifest("Store", mirrors=2, minInSyncReplicas=1)], []),
    ([manifest("Store", restoreFrom=BUCKET | {"allowEmpty": True})], ["restoreFrom.allowEmpty"]),
    ([manifest("Store", restoreFrom=BUCKET)], []),
    ([STORE, queue(maxLength=0)], ["overflow"]),
    ([STORE, queue(maxLength=5, overflow="DropHead")], []),
    ([STORE, queue(maxLength=5, deadLetter={"address": "failed"})], []),
    ([STORE, queue(maxLength=5), policy(overflow="RejectPublish")], []),
    ([STORE, queue(maxLength=5), policy(deadLetter={"address": "failed"})], []),
    ([STORE, queue(maxLength=5), policy(overflow="RejectPublish", exclude="^jobs$")], ["overflow"]),
    ([policy(maxLengthBytes="1GB")], ["overflow"]),
    ([policy(maxLengthBytes="1GB", overflow="RejectPublish")], []),
    ([STORE, queue(deliveryLimit=3)], ["deadLetter"]),
    ([STORE, queue(deliveryLimit=3, deadLetter={"address": "failed"})], []),
    ([STORE, queue(deliveryLimit=3), policy(deadLetter={"address": "failed"})], []),
    ([policy(deliveryLimit=3)], ["deadLetter"]),
    ([policy(deliveryLimit=0)], []),
    ([AMQP_STORE, queue()], ["alwaysPersistent"]),
    ([queue()], ["alwaysPersistent"]),
    ([AMQP_STORE, queue(alwaysPersistent=False)], []),
    ([AMQP_STORE, queue(durable=False)], []),
    (outfeed(LIMITED, {}), ["storage.whenFull"]),
    (outfeed({}), ["storage.whenFull"]),
    (outfeed({}, {}, defaults=LIMITED), []),
    (outfeed({}, {}, storage={"whenFull": "refuse"}), []),
    (outfeed(restoreFrom=BUCKET | {"allowEmpty": True}), ["restoreFrom.allowEmpty"]),
    ([shovel("shop::orders")], ["destination.store.exchange", "deadLetter.exchange"]),
    ([shovel("shop::orders", exchange="/::amq.topic")], []),
    ([shovel("shop::orders", queue="copies")], []),
    ([shovel("orders")], []),
    ([archive()], ["archive.format"]),
    ([archive(format="parquet")], []),
    ([archive(retention="7d")], []),
    ([backup()], ["exclusive"]),
    ([backup(exclusive=False)], []),
    ([backup(takeOverFrom="a-uid")], []),
    ([manifest("Store", mirrors=1)], ["minInSyncReplicas"]),
    ([manifest("Store", listeners={"ws": {}})], ["mqtt.backlogOverflow", "mqtt.keepRefusedMessages"]),
    ([manifest("ConduitNode")], ["externalService"]),
    ([manifest("ConduitNode", externalService={"type": "NodePort"})], ["externalService"]),
    ([manifest("ConduitNode", externalService={"type": "ClusterIP"})], []),
    ([manifest("ConduitNode", externalService=RANGES)], []),
    ([manifest("ConduitNode", authentication=KEYS)], []),
    ([manifest("ConduitNode", externalService=RANGES, access=[{"principal": "@forebay"}])], ["authentication"]),
    ([manifest("ConduitNode", authentication=KEYS, access=[{"principal": "@forebay"}])], []),
    ([manifest("ConduitNode", hostNetwork=True)], ["hostNetwork"]),
    ([manifest("Announcer")], ["externalService"]),
    ([manifest("Announcer", torrents={"mode": "allow"})], []),
    ([manifest("Announcer", listeners={"http": {"enabled": False}, "udp": {"enabled": False}})], []),
    ([anonymous()], []),
    ([anonymous(service={"type": "LoadBalancer"})], ["mqtt.anonymousUser"]),
    ([anonymous(service={"type": "LoadBalancer", **RANGES})], []),
    ([anonymous(externalService={})], []),
    ([anonymous(externalService={"listeners": ["mqtt"]})], ["mqtt.anonymousUser"]),
]
"""Manifests, and the fields that they are warned about."""


@pytest.mark.parametrize(("values", "fields"), CASES)
def test_only_a_default_that_applies_and_was_not_chosen_is_reported(values, fields):
    assert [risk.violation.field for risk in risks(values)] == [f"spec.{field}" for field in fields]


def test_annotation_silences_only_the_fields_that_it_lists():
    value = queue(maxLength=5)
    value["metadata"]["annotations"] = {IGNORE_WARNINGS: "spec.ttl, spec.overflow"}
    assert [risk.violation.field for risk in risks([value])] == ["spec.alwaysPersistent"]


@pytest.mark.parametrize(
    ("applied", "fields"),
    [("", ["spec.overflow"]), ('{"spec":{"overflow":"DropHead"}}', [])],
    ids=["default", "stated"],
)
def test_default_that_the_api_server_has_filled_in_is_not_a_choice(applied, fields):
    value = queue(maxLength=5, overflow="DropHead", alwaysPersistent=True)
    value["metadata"] |= {"generation": 1, "annotations": {LAST_APPLIED: applied}}
    assert [risk.violation.field for risk in risks([value])] == fields


@pytest.mark.parametrize(
    ("operation", "owned", "problems"),
    [
        ("Apply", "f:overflow", []),
        ("Apply", "f:maxLength", ["is not set"]),
        ("Update", "f:overflow", ["has its default"]),
    ],
    ids=["stated", "default", "no record"],
)
def test_server_side_apply_records_a_stated_default(operation, owned, problems):
    value = queue(maxLength=5, overflow="DropHead", alwaysPersistent=True)
    entry = {"operation": operation, "fieldsV1": {"f:spec": {owned: {}}}}
    value["metadata"] |= {"generation": 1, "managedFields": [entry]}
    found = risks([with_server_side_record(value)])
    assert [str(risk.violation).removeprefix("spec.overflow: ").partition(",")[0] for risk in found] == problems


def test_summary_counts_the_warnings_that_it_omits():
    lines = summarize(risks([queue(f"jobs-{number}") for number in range(MAX_SHOWN + 2)]))
    assert lines[0].startswith("StoreQueue/jobs-0: spec.alwaysPersistent: is not set")
    assert lines[MAX_SHOWN:] == ["2 more; `forebay validate` lists them all"]


def test_examples_cause_no_warning():
    for directory in (CHECKOUT / "examples").iterdir():
        assert warnings_in(path.read_text() for path in directory.glob("*.yaml")) == [], directory


def test_default_broker_causes_no_warning(tmp_path):
    broker = DefaultBroker(HostOptions(tmp_path, None, False, "", ""), "127.0.0.1", {}, None)
    assert unchosen_defaults(broker.manifests) == []


def test_manifests_in_the_manual_cause_no_warning():
    patterns = "README.md", "charts/forebay/templates/NOTES.txt", "docs/**/*.md", "examples/telemetry/README.md"
    pages = [page for pattern in patterns for page in CHECKOUT.glob(pattern)]
    snippets = [(page, "".join(groups)) for page in pages for groups in SNIPPET.findall(page.read_text())]
    complete = [(page, snippet) for page, snippet in snippets if API_VERSION in snippet]
    assert len(complete) > 15
    for page, snippet in complete:
        assert warnings_in([snippet]) == [], page


def imported(directory, files, *, protect=False):
    import_files(files, directory, "", Output.JSON, protect=protect)
    return [path.read_text() for path in directory.glob("*.yaml")]


@pytest.mark.slow
@pytest.mark.parametrize("protect", [False, True])
@pytest.mark.parametrize("version", ["3.10", "4.2"])
def test_import_from_rabbitmq_causes_no_warning(tmp_path, version, protect):
    export = CHECKOUT / f"tests/data/rabbitmq/definitions-{version}.json"
    assert warnings_in(imported(tmp_path, [export], protect=protect)) == []


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("mosquitto.conf", "listener 1883\nallow_anonymous true\n"),
        ("innfeed.conf", "peer east {\n ip-name: east.example\n}\npeer west {\n ip-name: west.example\n}\n"),
    ],
)
def test_other_imports_cause_no_warning(tmp_path, name, text):
    (tmp_path / name).write_text(text)
    assert warnings_in(imported(tmp_path / "manifests", [tmp_path / name])) == []


def test_imported_limit_does_not_override_the_overflow_of_other_policies(tmp_path):
    export = tmp_path / "definitions.json"
    export.write_text(
        '{"rabbit_version": "4.2.0", "queues": [], "operator_policies": '
        '[{"name": "cap", "vhost": "/", "pattern": ".", "apply-to": "queues", "definition": {"max-length": 5}}]}'
    )
    texts = imported(tmp_path / "manifests", [export])
    assert "overflow" not in yaml.safe_load((tmp_path / "manifests/policies.yaml").read_text())["spec"]
    assert warnings_in(texts) == []
