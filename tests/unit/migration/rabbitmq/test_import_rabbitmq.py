"""`forebay import` of RabbitMQ's definitions. The files in tests/data/rabbitmq are exports of real brokers."""

import json
import re
from itertools import product

import pytest
import re2

from forebay.api import read_files
from forebay.cli.errors import InputError
from forebay.cli.manifests import importers
from forebay.cli.options import Output
from forebay.migration.rabbitmq.convert import convert_definitions
from forebay.migration.rabbitmq.patterns import split_lookahead, without_lookahead
from support.common.environment import CHECKOUT

EXPORTS = CHECKOUT / "tests" / "data" / "rabbitmq"
QUORUM = {"x-queue-type": "quorum"}


def convert(protect=False, **definitions):
    found = convert_definitions(json.dumps(definitions), "main", protect=protect)
    return {str(subject): each["spec"] for subject, each in found.manifests.items()}, str(found.notes)


def policy(definition, pattern="", **fields):
    return {"name": "p", "pattern": pattern, "definition": definition, **fields}


@pytest.mark.parametrize(("version", "default_limit"), [("3.10", None), ("4.2", 21)])
def test_real_export_keeps_exact_values_and_names_what_is_skipped(tmp_path, capsys, version, default_limit):
    importers.import_files([EXPORTS / f"definitions-{version}.json"], tmp_path, "", Output.JSON)
    resources = read_files([tmp_path]).resources
    queues = {queue.name: queue for each in resources if each.kind == "StoreImport" for queue in each.spec.queues}
    assert json.loads(queues["orders"].arguments)["x-max-length-bytes"] == 1_048_577
    (store,) = (each for each in resources if each.kind == "Store")
    assert store.spec.queue_defaults.quorum_delivery_limit == default_limit
    assert 500 in [each.spec.max_length for each in resources if each.kind == "StorePolicy"]
    printed = capsys.readouterr().out
    skipped = {each["place"] for each in json.loads(printed)["notes"] if each["subject"] == "(skipped)"}
    assert skipped - {"exchange amq.rabbitmq.log"} == {
        "queue log",
        "temporary queues in / (1)",
        "binding '#' from events to queue log",
    }
    assert "c2FsdI" not in printed
    assert [file.stat().st_mode & 0o777 for file in tmp_path.iterdir() if "c2FsdI" in file.read_text()] == [0o600]


def test_large_output_is_divided_into_readable_files(tmp_path, monkeypatch):
    monkeypatch.setattr(importers, "MAX_TEXT_BYTES", 700)
    importers.import_files([EXPORTS / "definitions-4.2.json"], tmp_path, "", Output.JSON, protect=True)
    assert max(file.stat().st_size for file in tmp_path.glob("*.yaml")) <= 700
    expected = convert_definitions((EXPORTS / "definitions-4.2.json").read_text(), "main", protect=True)
    assert len(read_files([tmp_path]).resources) == len(expected.manifests)


@pytest.mark.parametrize(
    ("definition", "overflow"),
    [
        ({"max-length": 0}, "DropHead"),
        ({"max-length-bytes": 5}, "DropHead"),
        ({"max-length": 5, "overflow": "reject-publish"}, "RejectPublish"),
        ({"message-ttl": 5}, None),
    ],
)
def test_length_limit_keeps_rabbitmqs_overflow(definition, overflow):
    queue = {"name": "q", "arguments": {f"x-{key}": value for key, value in definition.items()}}
    specs, _ = convert(protect=True, queues=[queue], policies=[policy(definition)])
    assert [specs[name].get("overflow") for name in ("queue q", "policy p")] == [overflow, overflow]


@pytest.mark.parametrize(
    ("version", "arguments", "policies", "expected"),
    [
        ("4.2.0", {}, [], (False, None)),
        ("3.10.0", QUORUM, [], (True, None)),
        ("4.2.0", QUORUM, [], (True, 21)),
        ("4.2.0", QUORUM, [policy({"delivery-limit": 50}, "other")], (True, 21)),
        ("4.2.0", QUORUM, [policy({"delivery-limit": 50})], (True, None)),
        ("4.2.0", QUORUM, [policy({"delivery-limit": -1})], (True, None)),
        ("4.2.0", QUORUM | {"x-delivery-limit": 50}, [], (True, 51)),
        ("4.2.0", QUORUM | {"x-delivery-limit": -1}, [], (True, None)),
    ],
)
def test_protected_queue_states_rabbitmqs_persistence_and_delivery_limit(version, arguments, policies, expected):
    queues = [{"name": "q", "arguments": arguments}]
    specs, _ = convert(protect=True, rabbit_version=version, queues=queues, policies=policies)
    assert (specs["queue q"]["alwaysPersistent"], specs["queue q"].get("deliveryLimit")) == expected


def test_policy_skips_the_queue_types_that_lack_one_of_its_keys():
    definition = {"ha-mode": "all", "max-length": 5, "alternate-exchange": "rest", "dead-letter-routing-key": "k"}
    specs, notes = convert(
        policies=[policy(definition)], operator_policies=[policy({"delivery-limit": -1}, **{"apply-to": "queues"})]
    )
    assert specs["policy p"].items() >= {"applyTo": "ClassicQueues", "maxLength": 5, "deadLetterKey": "k"}.items()
    assert specs["exchange policy p"].items() >= {"applyTo": "Exchanges", "alternateExchange": "rest"}.items()
    assert (
        specs["operator policy p"].items() >= {"applyTo": "QuorumQueues", "deliveryLimit": 0, "operator": True}.items()
    )
    assert "ha-mode" in notes


@pytest.mark.parametrize(
    "pattern", [r"^(?!a\.).*", "^(?!ab|a[.]b|abb.*|b-)", "^(?!a)(?!bb).*$", "^(?!(a|b)[)b]$)a", "^(?!a)b|a"]
)
def test_pattern_without_its_lookahead_matches_the_same_names(pattern):
    rest, excluded = split_lookahead(pattern)
    rewritten = without_lookahead(pattern)
    for name in ("".join(letters) for length in range(5) for letters in product("ab.-", repeat=length)):
        expected = bool(re.search(pattern, name))
        assert (bool(re.search(rest, name)) and not any(re.match(each, name) for each in excluded)) == expected
        assert pattern.endswith("a") or bool(re2.search(rewritten, name)) == expected


def test_limits_tags_and_the_default_queue_type_carry_over():
    specs, _ = convert(
        vhosts=[{"name": "/", "metadata": {"default_queue_type": "quorum"}}],
        parameters=[{"component": "vhost-limits", "name": "limits", "value": {"max-queues": 0, "max-connections": -1}}],
        users=[{"name": "u", "password": "p", "tags": "monitoring, management, other", "limits": {"max-channels": 3}}],
        queues=[{"name": "old", "type": "classic"}],
    )
    assert specs["store main"]["virtualHosts"] == [
        {"name": "/", "defaultQueueType": "quorum", "limits": {"maxQueues": 0}}
    ]
    assert (specs["user u"]["tags"], specs["user u"]["limits"]) == (["monitoring", "management"], {"maxChannels": 3})
    assert (specs["user u"]["rabbitmqTags"], specs["user u"].get("permissions", [])) == (True, [])
    assert "classic" in specs["imported queue queues-1"]["queues"][0]["arguments"]


def test_internal_exchange_that_the_export_omits_keeps_its_bindings():
    binding = {"source": "hidden", "destination": "q", "destination_type": "queue", "routing_key": "a.#"}
    specs, notes = convert(queues=[{"name": "q"}], bindings=[binding])
    assert specs["imported exchange exchanges-1"]["exchanges"] == [
        {"name": "hidden", "durable": True, "type": "topic", "internal": True}
    ]
    assert len(specs["imported binding bindings-1"]["bindings"]) == 1
    assert "the export omits it" in notes


@pytest.mark.parametrize("arguments", [{"x-max-length-bytes": -1}, {"x-message-ttl": "5"}, {"x-overflow": {}}])
def test_queue_with_an_inexpressible_argument_is_skipped(arguments):
    specs, notes = convert(queues=[{"name": "q", "arguments": arguments}])
    assert list(specs) == ["store main"]
    assert "'queue q', '(skipped)'" in notes


@pytest.mark.parametrize("protect", [False, True])
@pytest.mark.parametrize("fields", [{"auto_delete": True}, {"durable": False}, {"arguments": {"x-expires": 1000}}])
def test_temporary_queue_and_its_bindings_are_not_imported(fields, protect):
    binding = {"source": "amq.fanout", "destination": "q", "destination_type": "queue"}
    specs, notes = convert(protect, queues=[{"name": "q", **fields}], bindings=[binding])
    assert list(specs) == ["store main"]
    assert ("temporary queues in / (1)" in notes, "binding" in notes) == (True, False)


def test_invalid_topic_restriction_removes_access_to_its_virtual_host():
    specs, notes = convert(
        users=[{"name": "u", "password": "p"}],
        permissions=[{"user": "u", "write": ".*"}],
        topic_permissions=[{"user": "u", "exchange": "e", "write": "(?<!secret)$"}],
    )
    assert "permissions" not in specs["user u"]
    assert "permissions of u in /" in notes


@pytest.mark.slow
def test_similar_and_unusual_names_become_distinct_resources(tmp_path):
    names = ["a-b", "a_b", "A.b", "a::b", "注文", "1e3", "x" * 255]
    file = tmp_path / "export"
    file.write_text(json.dumps({"queues": [{"name": name, "vhost": host} for name in names for host in "/a"]}))
    importers.import_files([file], tmp_path / "to", "", Output.JSON, protect=True)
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
    _, notes = convert(protect=True, rabbit_version=version, queues=[{"name": "q", "type": "quorum"}])
    assert ("maxPriority" in notes) == noted


@pytest.mark.parametrize(
    ("key", "version", "target"),
    [
        ("max-in-memory-length", "3.12.6", "Queues"),
        ("max-in-memory-length", "3.12.7", "QuorumQueues"),
        ("max-in-memory-bytes", "3.13.0-rc.1", "QuorumQueues"),
        ("target-group-size", "3.11.28", "Queues"),
        ("target-group-size", "4.3.0", "QuorumQueues"),
        ("queue-leader-locator", "3.13.7", "QuorumQueues"),
        ("queue-leader-locator", "4.0.0", "Queues"),
        ("stream-filter-size-bytes", "3.13.7", "Queues"),
        ("ha-sync-batch-size", "3.10.0", "Queues"),
        ("selector-fields", "4.3.0", None),
    ],
)
def test_policy_applies_to_the_queue_types_of_the_exact_version(key, version, target):
    specs, _ = convert(rabbit_version=version, policies=[policy({key: 1, "max-length": 3}, **{"apply-to": "queues"})])
    assert specs.get("policy p", {}).get("applyTo") == target


@pytest.mark.parametrize(
    ("version", "default", "by_policy", "by_argument"),
    [("3.11.0", "30m", [None], False), ("4.2.0", "30m", ["1m"], True), ("4.3.0", None, [None, "1m", None], False)],
)
def test_consumer_timeout_applies_where_the_version_enforces_it(version, default, by_policy, by_argument):
    queues = [{"name": "q", "arguments": {"x-consumer-timeout": 60_000}}]
    specs, _ = convert(rabbit_version=version, queues=queues, policies=[policy({"consumer-timeout": 60_000})])
    assert specs["store main"]["queueDefaults"].get("ackTimeout") == default
    assert [spec.get("ackTimeout") for name, spec in specs.items() if "policy" in name] == by_policy
    assert ("arguments" in specs["imported queue queues-1"]["queues"][0]) == by_argument


def test_delayed_retry_of_a_policy_applies_to_quorum_queues():
    definition = {"delayed-retry-type": "all", "delayed-retry-min": 1000, "delayed-retry-max": 60_000}
    specs, _ = convert(rabbit_version="4.3.0", policies=[policy(definition)])
    assert "redelivery" not in specs["policy p"]
    assert specs["quorum policy p"]["redelivery"] == {"delay": "1s", "maxDelay": "1m"}


@pytest.mark.parametrize(("version", "messages"), [("3.13.7", {"maxSize": "64MiB"}), ("4.0.0", None)])
def test_store_accepts_messages_as_large_as_the_version_does_by_default(version, messages):
    assert convert(rabbit_version=version)[0]["store main"].get("messages") == messages


LIMIT = policy({"max-length": 3}, name="limit")
UNSUPPORTED = "(?<!x)$"
SHOP = [{"name": "shop"}]
EXPIRING = {"queues": [{"name": "q", "arguments": QUORUM | {"x-expires": 5}}], "policies": [policy({"expires": 9})]}


@pytest.mark.parametrize(
    ("definitions", "problem", "correction"),
    [
        (
            {"policies": [policy({"max-in-memory-length": 0})]},
            "depends on RabbitMQ's version",
            {"rabbitmq_version": "3.13.7"},
        ),
        (
            {"policies": [policy({}, UNSUPPORTED, priority=1), LIMIT]},
            "policy p cannot be converted",
            {"policies": [policy({}, UNSUPPORTED, priority=-1), LIMIT]},
        ),
        (
            {"policies": [policy({"delivery-limit": -1}, UNSUPPORTED)]},
            "policy p cannot be converted",
            {"policies": [policy({"delivery-limit": -1}, "[^x]$")]},
        ),
        (
            {"queues": [{"name": "q"}], "policies": [policy({}), LIMIT]},
            "either may apply",
            {"policies": [policy({}, priority=1), LIMIT]},
        ),
        (EXPIRING | {"rabbit_version": "3.13.7"}, "delete it sooner", {"queues": [{"name": "q", "arguments": QUORUM}]}),
        (
            {"vhosts": [{"name": "/", "limits": {"max-queues": "5"}}]},
            "limit 'max-queues'",
            {"vhosts": [{"name": "/", "limits": {"max-queues": 5.0}}]},
        ),
        (
            {"vhosts": SHOP, "queues": [{"name": "q", "vhost": "shp"}]},
            "'q' is in the virtual host 'shp'",
            {"vhosts": [{"name": "shp"}]},
        ),
        (
            {"vhosts": SHOP, "queues": [{"name": "q"}]},
            "'q' is in the virtual host '/'",
            {"queues": [{"name": "q", "vhost": "shop"}]},
        ),
    ],
)
def test_export_that_the_store_would_treat_differently_is_refused_until_it_is_corrected(
    definitions, problem, correction
):
    with pytest.raises(InputError, match=problem):
        convert(**definitions)
    convert(**definitions | correction)


def test_later_permission_replaces_an_earlier_one():
    permissions = [{"user": "u", "read": ".*"}, {"user": "u", "read": "^a"}]
    specs, _ = convert(users=[{"name": "u", "password": "p"}], permissions=permissions)
    assert [each["read"] for each in specs["user u"]["permissions"]] == ["^a"]


def test_skipped_shovel_points_to_the_shovel_resource():
    _, notes = convert(parameters=[{"component": "shovel", "name": "up", "value": {"src-uri": "amqp://u:secret@a"}}])
    assert ("kind Shovel" in notes, "secret" in notes) == (True, False)
