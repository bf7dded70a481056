"""Defaults and validation of Store and StoreQueue."""

import json
from datetime import timedelta

import pytest

from forebay.api.manifests import read_object, read_objects
from forebay.api.v1alpha1 import FsyncMode, IndexStorage
from unit.api.samples import STORE, STORE_QUEUE, changed

MEBIBYTE = 1024**2
EVERY_FIELD = {
"queueName": "Orders",
"virtualHost": "eu",
"exchangeBindings": [{"exchange": "events", "routingKey": "", "headers": {"a": "b"}, "match": "any"}],
    "storeRef": {"name": "main"}, "durable": False, "bindings": ["orders.*.new", "#"], "ttl": "1h30m", "expires": "7d",
    "maxLength": 10, "maxLengthBytes": "1GB", "overflow": "RejectPublishDeadLetter", "countUnacknowledged": True,
    "maxPriority": 255, "deadLetter": {"address": "rejects.new"}, "deliveryLimit": 65535, "singleActiveConsumer": True,
    "implementation": "variable", "alwaysPersistent": False, "requeueDelay": "5s",
    "deduplicationWindow": "10m",
}  # fmt: skip


def problems(manifest, path, value):
    return [str(violation) for violation in read_object(changed(manifest, path, value)).violations]


def spec_of(manifest):
    reading = read_object(manifest)
    assert reading.violations == []
    return reading.resource.spec


def test_store_has_the_expected_defaults_including_fsync_always():
    spec = spec_of(STORE)
    assert (spec.fsync.mode, spec.fsync.interval) == (FsyncMode.ALWAYS, timedelta(milliseconds=200))
    assert (spec.listeners.grpc.port, spec.listeners.health.port) == (7672, 9672)
    assert (spec.storage.size, spec.storage.free_limit) == (20 * 1024 * MEBIBYTE, 512 * MEBIBYTE)
    assert (spec.memory.limit, spec.memory.high_watermark) == (1024 * MEBIBYTE, 0.4)
    assert (spec.messages.max_size, spec.index) == (16 * MEBIBYTE, IndexStorage.MEMORY)
    assert (spec.tls, spec.access, spec.clients) == (None, (), ())


def test_min_in_sync_replicas_must_not_exceed_the_replicas():
    mirrored = changed(STORE, "spec.mirrors", 2)
    assert spec_of(mirrored).min_in_sync_replicas is None
    assert problems(mirrored, "spec.minInSyncReplicas", 3) == []
    assert problems(mirrored, "spec.minInSyncReplicas", 4) == [
        "spec.minInSyncReplicas: must not exceed mirrors + 1; lower it or raise mirrors"
    ]


def test_store_and_outfeed_default_ports_do_not_collide():
    ports = read_object({**STORE, "kind": "Outfeed", "spec": {"spillRef": {"name": "main"}}}).resource.spec.listeners
    ours = spec_of(STORE).listeners
    assert not {ports.grpc.port, ports.health.port} & {ours.grpc.port, ours.health.port}


def test_a_queue_by_default_is_durable_and_without_limits():
    spec = spec_of(STORE_QUEUE)
    assert (spec.durable, spec.bindings, spec.overflow) == (True, (), None)
    assert (spec.ttl, spec.expires, spec.max_length, spec.max_length_bytes, spec.delivery_limit) == (None,) * 5
    assert (spec.count_unacknowledged, spec.single_active_consumer) == (False, False)
    assert (spec.max_priority, spec.dead_letter, spec.implementation) == (0, None, "variable")


@pytest.mark.parametrize("order", [{}, {"maxPriority": 0, "orderingKey": "header:account"}])
def test_storequeue_with_every_field_round_trips_through_json(order):
    resource = read_object({**STORE_QUEUE, "spec": EVERY_FIELD | order}).resource
    assert resource.manifest()["spec"] == EVERY_FIELD | order
    assert read_object(json.loads(json.dumps(resource.manifest()))).resource == resource


def test_store_referenced_by_a_storequeue_must_exist():
    [reading] = read_objects([STORE_QUEUE])
    assert [str(each) for each in reading.violations] == [
        "spec.storeRef.name: Store main not found in namespace default; add it to the manifests"
    ]
    assert all(reading.violations == [] for reading in read_objects([STORE, STORE_QUEUE]))


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("spec.bindings", ["a", "orders.eu.new", "orders.*.new", "*.*", "#", "#.new", "a.#.b", "ä.ö-1_2:3/4"]),
        ("spec.ttl", "0s"),
        ("spec.ttl", "3650d"),
        ("spec.maxLength", 1),
        ("spec.maxLengthBytes", 1_000),
        ("spec.deadLetter", {"address": "rejects"}),
        ("spec.overflow", "RejectPublish"),
        ("metadata.name", "orders.eu.new"),
    ],
)
def test_storequeue_accepts_valid_field_values(path, value):
    spec_of(changed(STORE_QUEUE, path, value))


@pytest.mark.parametrize(
    ("path", "value", "problem"),
    [
        ("metadata.name", "Orders", "metadata.name: 'Orders' is invalid; expected lower-case letters, digits, '-' and"),
        ("spec.storeRef", None, "spec.storeRef: is required; add it"),
        ("spec.durable", "yes", "spec.durable: 'yes' is not a boolean; use true or false"),
        ("spec.bindings", "orders", "spec.bindings: 'orders' is not a list; use a list, even for one item"),
        ("spec.bindings", ["a", "a"], "spec.bindings: contains 'a' more than once; remove the duplicate"),
        ("spec.bindings", ["a."], "spec.bindings[0]: 'a.' is invalid; expected dot-separated words"),
        ("spec.bindings", [".a"], "spec.bindings[0]: '.a' is invalid; expected dot-separated words"),
        ("spec.bindings", ["a..b"], "spec.bindings[0]: 'a..b' is invalid; expected dot-separated words"),
        ("spec.bindings", ["a b"], "spec.bindings[0]: 'a b' is invalid; expected dot-separated words"),
        ("spec.bindings", ["a*"], "spec.bindings[0]: 'a*' is invalid; expected dot-separated words"),
        ("spec.bindings", ["a.##"], "spec.bindings[0]: 'a.##' is invalid; expected dot-separated words"),
        ("spec.bindings", [""], "spec.bindings[0]: '' is invalid; expected dot-separated words"),
        ("spec.ttl", 5, "spec.ttl: 5 is not a duration; expected 0s to 3650d, as a string with a unit"),
        ("spec.ttl", "-1s", "spec.ttl: '-1s' is not a duration; use a number with a unit"),
        ("spec.expires", "0s", "spec.expires: 0s is too small; expected 1ms to 3650d"),
        ("spec.maxLength", -1, "spec.maxLength: -1 is too small; expected 0 to 1000000000000"),
        ("spec.maxLengthBytes", "65TiB", "spec.maxLengthBytes: 65TiB is too large; expected 0B to 64TiB"),
        ("spec.overflow", "Drop", "spec.overflow: 'Drop' is not supported; expected 'DropHead', 'RejectPublish' or"),
        (
            "spec.overflow",
            "RejectPublishDeadLetter",
            "spec.deadLetter: is required when overflow is RejectPublishDeadLetter; set it or change overflow",
        ),
        ("spec.maxPriority", 256, "spec.maxPriority: 256 is too large; expected 0 to 255"),
        ("spec.deadLetter", {}, "spec.deadLetter.address: is required; set one of address or exchange"),
        (
            "spec.deadLetter",
            {"address": "a\tb"},
            "spec.deadLetter.address: 'a\\tb' is invalid; expected text without control characters",
        ),
        ("spec.deliveryLimit", 0, "spec.deliveryLimit: 0 is too small; expected 1 to 65535"),
        ("spec.implementation", "Own", "spec.implementation: 'Own' is invalid; expected lower-case letters"),
        ("spec.maxlength", 5, "spec.maxlength: is an unknown field; did you mean maxLength?"),
    ],
)
def test_storequeue_rejects_invalid_field_values(path, value, problem):
    [found] = problems(STORE_QUEUE, path, value)
    assert found.startswith(problem)


@pytest.mark.parametrize(
    ("path", "value", "problem"),
    [
        ("metadata.name", "a.b", "metadata.name: 'a.b' is invalid; expected lower-case letters, digits and '-'"),
        ("spec", None, "spec: is required; add it, or write `spec: {}` to start from the defaults"),
        (
            "spec.listeners.grpc.port",
            9672,
            "spec.listeners.health.port: must differ from grpc.port; change one of them",
        ),
        ("spec.listeners.nntp", {}, "spec.listeners.nntp: is an unknown field; expected one of"),
        ("spec.storage.size", "1MiB", "spec.storage.size: 1MiB is too small; expected 1GiB to 64TiB"),
        ("spec.storage.freeLimit", "21GiB", "spec.storage.freeLimit: must not exceed size; lower it or raise size"),
        (
            "spec.fsync.mode",
            "never",
            "spec.fsync.mode: 'never' is not supported; expected 'always', 'interval' or 'none'",
        ),
        ("spec.fsync.interval", "0s", "spec.fsync.interval: 0s is too small; expected 1ms to 1m"),
        ("spec.memory.limit", "1MiB", "spec.memory.limit: 1MiB is too small; expected 128MiB to 1TiB"),
        ("spec.memory.highWatermark", 40, "spec.memory.highWatermark: 40 is too large; expected 0.1 to 0.9"),
        ("spec.messages.maxSize", "65MiB", "spec.messages.maxSize: 65MiB is too large; expected 1KB to 64MiB"),
        ("spec.index", "redis", "spec.index: 'redis' is not supported; expected 'memory' or 'disk'"),
        ("spec.clients", ["a", "a"], "spec.clients: contains 'a' more than once; remove the duplicate"),
        (
            "spec.access",
            [{"principal": "a b"}],
            "spec.access[0].principal: 'a b' is invalid; expected a name or glob",
        ),
    ],
)
def test_store_rejects_invalid_field_values(path, value, problem):
    [found] = problems(STORE, path, value)
    assert found.startswith(problem)
