"""`forebay import` of RabbitMQ's definitions. The files in tests/data/rabbitmq are exports of real brokers."""

import json

import pytest

from forebay.api import read_files
from forebay.cli.errors import InputError
from forebay.cli.manifests import importers
from forebay.cli.manifests.rabbitmq.convert import convert_definitions
from forebay.cli.options import Output
from support.common.environment import CHECKOUT

EXPORTS = CHECKOUT / "tests" / "data" / "rabbitmq"


def convert(**definitions):
    found = convert_definitions(json.dumps(definitions), "main")
    return {str(subject): each["spec"] for subject, each in found.manifests.items()}, str(found.notes)


def policy(definition, pattern="", **fields):
    return {"name": "p", "pattern": pattern, "definition": definition, **fields}


@pytest.mark.parametrize(("version", "default_limit"), [("3.10", None), ("4.2", 21)])
def test_real_export_keeps_exact_values_and_names_what_is_skipped(tmp_path, capsys, version, default_limit):
    importers.import_files([EXPORTS / f"definitions-{version}.json"], tmp_path, "", Output.JSON)
    queues = {each.qualified_name: each.spec for each in read_files([tmp_path]).resources if each.kind == "StoreQueue"}
    orders = queues["orders"]
    assert (orders.delivery_limit, orders.max_length_bytes, orders.max_length) == (4, 1_048_577, 500)
    assert (queues["audit"].max_length, queues["jobs"].delivery_limit) == (9, default_limit)
    printed = capsys.readouterr().out
    skipped = {each["place"] for each in json.loads(printed)["notes"] if each["subject"] == "(skipped)"}
    assert skipped - {"exchange amq.rabbitmq.log"} == {
        "queue log",
        "binding '#' from events to queue log",
        "binding '' from by_header to queue jobs",
    }
    assert "c2FsdI" not in printed
    assert [file.stat().st_mode & 0o777 for file in tmp_path.iterdir() if "c2FsdI" in file.read_text()] == [0o600]


def test_large_output_is_divided_into_readable_files(tmp_path, monkeypatch):
    monkeypatch.setattr(importers, "MAX_TEXT_BYTES", 600)
    importers.import_files([EXPORTS / "definitions-4.2.json"], tmp_path, "", Output.JSON)
    assert max(file.stat().st_size for file in tmp_path.iterdir()) <= 600
    assert len(read_files([tmp_path]).resources) == 11


def test_only_the_highest_applicable_policy_counts_and_arguments_win():
    specs, notes = convert(
        queues=[{"name": "q", "arguments": {"x-max-length": 10}}],
        policies=[
            policy({"expires": 5000}),
            policy({"max-length": 5, "message-ttl": 2000, "ha-mode": "all"}, r"^(?!amq\.).*", priority=1),
            policy({}, priority=2, vhost="other"),
            policy({}, priority=2, **{"apply-to": "quorum_queues"}),
        ],
        operator_policies=[policy({"message-ttl": 9000})],
    )
    assert [specs["queue q"].get(field) for field in ("maxLength", "ttl", "expires")] == [10, "2s", None]
    assert "not the policy's 5" in notes
    assert "ha-mode" in notes


@pytest.mark.parametrize("arguments", [{"x-max-length-bytes": -1}, {"x-message-ttl": "5"}, {"x-overflow": {}}])
def test_queue_with_an_inexpressible_argument_is_skipped(arguments):
    specs, notes = convert(queues=[{"name": "q", "arguments": arguments}])
    assert "queue q" not in specs
    assert "'queue q', '(skipped)'" in notes


def test_invalid_topic_restriction_removes_access_to_its_virtual_host():
    specs, notes = convert(
        users=[{"name": "u", "password": "p"}],
        permissions=[{"user": "u", "write": ".*"}],
        topic_permissions=[{"user": "u", "exchange": "e", "write": "^(?!secret)"}],
    )
    assert "permissions" not in specs["user u"]
    assert "permissions of u in /" in notes


def test_similar_and_unusual_names_become_distinct_resources(tmp_path):
    names = ["a-b", "a_b", "A.b", "a::b", "注文", "1e3", "x" * 255]
    file = tmp_path / "export"
    file.write_text(json.dumps({"queues": [{"name": name, "vhost": host} for name in names for host in "/a"]}))
    importers.import_files([file], tmp_path / "to", "", Output.JSON)
    assert len(read_files([tmp_path / "to"]).resources) == 1 + 2 * len(names)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ('{"queues": [', "line 1"),
        ('{"queues": [{}]}', "queues.0.name"),
        ('{"a": {"queues": []}}', "top level"),
        ('{"queues": ' + "[" * 500, "recursion"),
    ],
    ids=["truncated", "incomplete", "wrapped", "deep"],
)
def test_malformed_export_is_refused_with_its_cause(text, problem):
    with pytest.raises(InputError, match=problem):
        convert_definitions(text, "main")


def test_imports_for_different_stores_share_no_resource_name():
    imports = [convert_definitions((EXPORTS / "definitions-4.2.json").read_text(), name) for name in ("main", "a", "b")]
    names = [
        (each["kind"], each["metadata"]["name"]) for one in imports for each in (*one.manifests.values(), *one.secrets)
    ]
    assert len(set(names)) == len(names)


@pytest.mark.parametrize(("version", "noted"), [("3.13.0", False), ("4.2.0", True)])
def test_implicit_priorities_of_a_quorum_queue_are_noted(version, noted):
    _, notes = convert(rabbit_version=version, queues=[{"name": "q", "type": "quorum"}])
    assert ("maxPriority" in notes) == noted
