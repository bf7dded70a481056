"""Warnings about defaults that can lose or stop messages. Nothing that we generate or show causes one."""

import re

import pytest
import yaml

from forebay.api.v1alpha1 import API_VERSION, KINDS
from forebay.api.warning_rules import IGNORE_WARNINGS
from forebay.cli.manifests.importers import import_files
from forebay.cli.options import Output
from forebay.hosting.default_broker import DefaultBroker
from forebay.hosting.host_options import HostOptions
from forebay.hosting.risky_settings import MAX_SHOWN, summarize, unchosen_defaults
from support.common.environment import CHECKOUT
from support.common.risky_manifests import (
    BUCKET,
    CASES,
    manifest,
    risks,
    risky_store,
)

SNIPPET = re.compile(r"^ *```yaml[^\n]*\n(.*?)^ *```|<<'END'\n(.*?)^END", re.MULTILINE | re.DOTALL)


def warnings_in(texts):
    values = [value for text in texts for value in yaml.load_all(text, yaml.CSafeLoader) if isinstance(value, dict)]
    own = [value for value in values if value.get("apiVersion") == API_VERSION and value["kind"] in KINDS]
    return list(map(str, risks(own)))


@pytest.mark.parametrize(("values", "fields"), CASES)
def test_only_a_default_that_applies_and_was_not_chosen_is_reported(values, fields):
    assert [risk.violation.field for risk in risks(values)] == [f"spec.{field}" for field in fields]


@pytest.mark.parametrize(("stated", "warnings"), [({}, 1), ({"durable": True}, 0), ({"durable": False}, 0)])
def test_shovel_to_a_conduit_node_is_reported_until_it_states_its_durability(stated, warnings):
    ends = {
        "source": {"router": {"name": "main", "thread": "desk"}},
        "destination": {"conduit": {"name": "main", "uri": "/oven/set", **stated}},
    }
    fields = [risk.violation.field for risk in risks([manifest("Shovel", **ends)])]
    assert fields == ["spec.destination.conduit.durable"] * warnings


def test_annotation_silences_only_the_fields_that_it_lists():
    value = risky_store(restoreFrom=BUCKET | {"allowEmpty": True})
    value["metadata"]["annotations"] = {IGNORE_WARNINGS: "spec.tls, spec.restoreFrom.allowEmpty"}
    assert [risk.violation.field for risk in risks([value])] == ["spec.minInSyncReplicas"]


def test_summary_counts_the_warnings_that_it_omits():
    lines = summarize(risks([risky_store(f"main-{number}") for number in range(MAX_SHOWN + 2)]))
    assert lines[0].startswith("Store/main-0: spec.minInSyncReplicas: is not set")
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


@pytest.mark.parametrize(("tls", "is_reported"), [({}, True), ({"tls": {"mode": "none"}}, False)])
def test_password_for_a_target_without_starttls_is_reported(tls, is_reported):
    auth = {"username": "hub", "passwordFrom": {"secretRef": {"name": "login", "key": "password"}}}
    outfeeds = [manifest("Outfeed", name, spillRef={"name": "main"}, listeners={"nntp": {}}) for name in ("hub", "far")]
    peer = manifest("Peerfeed", "far", outfeedRef={"name": "hub"}, target={"name": "far"}, auth=auth, **tls)
    found = "\n".join(map(str, risks([*outfeeds, peer])))
    assert ("Outfeed far does not offer; set spec.tls.mode to none" in found) is is_reported
