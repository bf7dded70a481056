"""The rules and key files of a ConduitNode's devices, the warnings about them, and what a held change leaves."""

import re
from itertools import product

import pytest

from forebay.api import Manifests
from forebay.api.device_keys import common_keys, parse_key_file, read_device_keys
from forebay.api.manifests import read_object
from forebay.api.narrowing.services import narrowed_service
from forebay.api.v1alpha1 import API_VERSION
from forebay.api.v1alpha1.conduitnode import DevicePattern
from forebay.hosting.risky_settings import cluster_risks
from forebay.protocols.conduit.uri.syntax import uri_error

SHARED, FIRST, SECOND, THIRD = (letter * 16 for letter in "sabc")
KEYS = [{"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "shared"}}}]
OVENS = {"name": "ovens", "keysFrom": {"secretRef": {"name": "keys", "key": "ovens"}}}
LEGACY = {"name": "legacy", "networks": ["192.0.2.0/28", "198.51.100.0/28"]}


def spec(*rules, **more):
    return {"authentication": {"keys": KEYS, "devices": list(rules)}, **more}


def read(value):
    return read_object({"apiVersion": API_VERSION, "kind": "ConduitNode", "metadata": {"name": "a"}, "spec": value})


def keys_of(text, *rules):
    values = {"shared": SHARED, "ovens": text}
    return read_device_keys(read(spec(*rules or [OVENS])).resource.spec, lambda each: values[each.key])


def test_comments_and_spaces_around_a_line_are_skipped():
    assert parse_key_file(f"# ovens\n\n  oven-1:{FIRST}:x\r\n") == ([(3, "oven-1", f"{FIRST}:x")], [])


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        (THIRD, "no colon"),
        (f":{THIRD}", "name is invalid"),
        (f"a/*:{THIRD}", "name is invalid"),
        (f"{'n' * 17}:{THIRD}", "name is invalid"),
        (f"kiln:{THIRD[1:]}", "key is invalid"),
        (f"kiln:{THIRD * 4}c", "key is invalid"),
        (f"kiln:{SHARED}", "have all rights"),
        (f"kiln:{FIRST}", "also that of an earlier device"),
        (f"oven:{THIRD}", "already has 2 keys"),
    ],
)
def test_invalid_line_is_ignored_and_named_without_its_key(line, problem):
    found = keys_of(f"oven:{FIRST}\noven:{SECOND}\n{line}")
    assert list(found.rules) == [("oven", FIRST), ("oven", SECOND)]
    [warning] = map(str, found.warnings)
    assert warning.startswith("spec.authentication.devices[0].keysFrom: line 3 is ignored: ")
    assert problem in warning
    assert not re.search(r"(\w)\1{7}", warning)


def test_every_problem_of_a_list_is_reported_and_a_shared_key_first():
    found = keys_of("a\n" * 21 + f"b:short\nkiln:{SHARED}\nc:short\n")
    assert [warning.description.partition(";")[0] for warning in found.warnings] == [
        "line 23 is ignored: its key is in spec.authentication.keys, which have all rights",
        f"lines {', '.join(map(str, range(1, 21)))} and 1 more are ignored: it has no colon",
        "lines 22, 24 are ignored: its key is invalid",
    ]


def test_device_key_that_differs_from_a_shared_key_only_by_how_it_was_saved_is_ignored():
    values = {"shared": f"\ufeff{SHARED}\r\n", "ovens": f"oven:{SHARED}"}
    assert not read_device_keys(read(spec(OVENS)).resource.spec, lambda reference: values[reference.key]).rules


def test_key_in_two_rules_has_both():
    found = keys_of(f"oven:{FIRST}", OVENS, OVENS | {"name": "more"})
    assert [rule.name for rule in found.rules["oven", FIRST]] == ["ovens", "more"]


@pytest.mark.parametrize(("limit", "is_warned"), [(256, True), (299, True), (300, False)])
def test_validate_names_the_limit_of_peers_if_more_devices_are_listed(limit, is_warned):
    text = "".join(f"oven-{number}:{number:016}\n" for number in range(300))
    manifests = Manifests((read(spec(OVENS, limits={"peers": limit})).resource,), {"default/keys": {"ovens": text}})
    warnings = [str(each.violation) for each in cluster_risks(manifests)]
    assert [each.startswith("spec.limits.peers") and "at least 300" in each for each in warnings] == [True] * is_warned


@pytest.mark.parametrize(
    ("value", "field"),
    [
        (spec(OVENS, listeners={"multicast": {}}), "spec.authentication.devices"),
        (spec(OVENS, OVENS), "spec.authentication.devices"),
        (spec({"name": "a"}), "spec.authentication.devices[0]"),
        (spec(OVENS | LEGACY), "spec.authentication.devices[0]"),
        (spec(OVENS | {"publish": ["/{username}"]}), "spec.authentication.devices[0].publish[0]"),
        ({"authentication": {"devices": [OVENS]}}, "spec.authentication.keys"),
    ],
)
def test_invalid_rule_is_rejected(value, field):
    assert read(value).violations[0].field.startswith(field)


def test_accepted_patterns_are_exactly_those_that_a_node_can_use():
    pattern = re.compile(DevicePattern.__metadata__[0].pattern)
    for parts in (each for length in range(1, 6) for each in product(("/", "*", "?", "a", "{device}"), repeat=length)):
        text = "".join(parts)
        assert bool(pattern.fullmatch(text)) == (uri_error(text.replace("{device}", "a")) is None), text


@pytest.mark.parametrize(
    ("before", "stated", "common"),
    [
        (["/a/**"], ["/a/{device}/*", "/b"], ["/a/{device}/*"]),
        (["/a/{device}/b"], ["/a/*/b"], ["/a/{device}/b"]),
        (["/a/**"], ["/a/*"], ["/a/*"]),
        (["/a"], ["/a/**"], []),
        (["/*/b"], ["/a/*"], []),
    ],
)
def test_held_change_leaves_the_rights_that_both_specs_give(before, stated, common):
    node = read(spec(OVENS | {"publish": before, "subscribe": before})).resource
    invalid = spec(OVENS | {"publish": stated, "subscribe": stated}, LEGACY, lease="never")
    [rule] = narrowed_service(node, invalid).spec.authentication.devices
    assert list(rule.publish) == list(rule.subscribe) == common


def test_held_change_removes_rules_and_networks():
    node = read(spec(OVENS, LEGACY)).resource
    [rule] = narrowed_service(
        node, spec(LEGACY | {"networks": ["192.0.2.0/28", "10.0.0.0/8"]})
    ).spec.authentication.devices
    assert rule.networks == ("192.0.2.0/28",)
    assert narrowed_service(node, {"authentication": {"keys": KEYS}}).spec.authentication.devices is None
    assert narrowed_service(node, {}) == node


def test_held_key_file_replaces_and_removes_keys_but_adds_no_device():
    assert common_keys(f"a:{FIRST}\nb:{SECOND}", f"a:{THIRD}\nc:{SECOND}") == f"a:{THIRD}\n"


def test_held_key_file_that_adds_no_device_is_kept_as_it_is_and_one_with_only_new_devices_is_emptied():
    stated = f"# ovens\na:{THIRD}"
    assert common_keys(f"a:{FIRST}", stated) == stated
    assert common_keys(f"b:{FIRST}", stated) == ""


GUESTS = {"name": "guests", "networks": ["192.0.2.0/26"]}
TRUSTED = {"name": "trusted", "networks": ["192.0.2.0/24", "2001:db8::/32"], "publish": ["/**"]}
OTHERS = ("192.0.2.64/26", "192.0.2.128/25", "2001:db8::/32")


@pytest.mark.parametrize(
    ("before", "stated", "networks"),
    [
        ([GUESTS, TRUSTED], [GUESTS | {"name": "visitors"}, TRUSTED], OTHERS),
        ([GUESTS, TRUSTED], [GUESTS | {"networks": ["192.0.2.0/27"]}, TRUSTED], OTHERS),
        ([TRUSTED], [GUESTS, TRUSTED], OTHERS),
        ([TRUSTED, GUESTS], [GUESTS, TRUSTED], OTHERS),
        ([GUESTS, TRUSTED], [GUESTS, TRUSTED], tuple(TRUSTED["networks"])),
    ],
)
def test_held_change_gives_no_address_the_rights_of_a_later_rule(before, stated, networks):
    node = narrowed_service(read(spec(*before)).resource, spec(*stated))
    assert {rule.name: rule.networks for rule in node.spec.authentication.devices}["trusted"] == networks
    assert narrowed_service(node, spec(*stated)) == node


def test_right_is_removed_beside_an_invalid_field_of_its_rule():
    node = read(spec(OVENS | {"publish": ["/a"], "subscribe": ["/b"]})).resource
    [rule] = narrowed_service(node, spec(OVENS | {"publish": [], "subscribe": ["/b/"]})).spec.authentication.devices
    assert (rule.publish, rule.subscribe) == ((), ("/b",))


def test_rule_is_removed_beside_an_invalid_one():
    node = read(spec(OVENS | {"publish": ["/a"]}, LEGACY)).resource
    [rule] = narrowed_service(node, spec(OVENS | {"publish": ["/a/"]}, "text")).spec.authentication.devices
    assert (rule.name, rule.publish) == ("ovens", ("/a",))


def test_byte_order_mark_is_skipped_also_in_joined_files():
    assert parse_key_file(f"\ufeffa:{FIRST}\r\n\ufeffb:{SECOND}\r\n") == ([(1, "a", FIRST), (2, "b", SECOND)], [])
