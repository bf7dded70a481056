"""The key file of a ConduitNode's devices reaches its pods, and a revocation in it never waits."""

from base64 import b64encode

import pytest

from forebay.api.device_keys import parse_key_file
from forebay.conduit.configuration import ConduitEnvironment, select
from forebay_operator.kube.kinds import CONDUIT_NODE, SECRET, STATEFUL_SET
from support.kube.operator_harness import OperatorHarness, resource
from support.kube.secret_objects import source, with_texts

OVEN, KILN, PRESS = (f"{name}:{name * 8}\n" for name in ("oven", "kiln", "press"))


def node(*patterns, **spec):
    rule = {"name": "ovens", "keysFrom": source("ovens", "keys"), "publish": list(patterns)}
    authentication = {"keys": [{"id": 1, "keyFrom": source("shared", "key")}], "devices": [rule]}
    return resource("ConduitNode", "plant", authentication=authentication, **spec)


@pytest.fixture
async def harness():
    harness = OperatorHarness(namespaces=["news"])
    harness.apply(node("/a/**"), with_texts("shared", key="s" * 16), with_texts("ovens", keys=OVEN + KILN))
    await harness.settle()
    return harness


def document(harness):
    return harness.service("plant", "conduitnode").document


def key_file(harness):
    value = document(harness).secrets.get("news/ovens", {}).get("keys")
    return value and value.reveal()


def patterns(harness):
    return document(harness).manifests[0]["spec"]["authentication"]["devices"][0]["publish"]


async def hold(harness, how):
    if how == "paused":
        harness.annotate(CONDUIT_NODE, "plant", **{"forebay.dev/paused": "true"})
    elif how == "invalid":
        harness.apply(node("/a/**", lease="never"))
    await harness.settle()


async def test_changed_keys_and_rules_reach_the_pod_without_a_restart(harness):
    template = harness.kube.get(STATEFUL_SET, "plant-conduitnode")["spec"]["template"]
    harness.apply(node("/b"), with_texts("ovens", keys=KILN + PRESS))
    await harness.settle()
    assert (key_file(harness), patterns(harness)) == (KILN + PRESS, ["/b"])
    assert harness.kube.get(STATEFUL_SET, "plant-conduitnode")["spec"]["template"] == template


@pytest.mark.parametrize("how", ["paused", "invalid"])
async def test_held_node_loses_a_removed_device_and_gains_none(harness, how):
    await hold(harness, how)
    assert key_file(harness) == OVEN + KILN
    harness.apply(with_texts("ovens", keys=KILN + PRESS))
    await harness.settle()
    assert key_file(harness) == KILN


def with_bytes(name, **values):
    return with_texts(name) | {"data": {key: b64encode(value).decode() for key, value in values.items()}}


@pytest.mark.quick("utf-16-paused", "cp1252-running")
@pytest.mark.parametrize("how", ["running", "paused", "invalid"])
@pytest.mark.parametrize("encoding", ["utf-16", "cp1252"])
async def test_key_file_that_is_not_utf8_admits_nobody_until_it_is_converted(harness, how, encoding):
    await hold(harness, how)
    harness.apply(with_bytes("ovens", keys=f"# Süd\n{KILN}".encode(encoding)))
    await harness.settle()
    assert not key_file(harness)
    if how == "running":
        [result] = select(document(harness), ("news", "plant"), ConduitEnvironment()).results
        assert "add the key in UTF-8" in str(result)
        harness.apply(with_bytes("ovens", keys=f"# Süd\r\n{KILN}".encode("utf-8-sig")))
        await harness.settle()
        assert [line.name for line in parse_key_file(key_file(harness))[0]] == ["kiln"]


async def test_shared_key_in_utf16_is_not_decoded(harness):
    harness.apply(with_bytes("shared", key=("t" * 16).encode("utf-16")))
    await harness.settle()
    assert "news/shared" not in document(harness).secrets


async def test_invalid_change_still_narrows_a_rule(harness):
    harness.apply(node("/a/b", "/c", lease="never"))
    await harness.settle()
    assert (key_file(harness), patterns(harness)) == (OVEN + KILN, ["/a/b"])


@pytest.mark.quick("invalid")
@pytest.mark.parametrize("how", ["running", "paused", "invalid"])
async def test_deleted_secret_takes_the_keys_from_the_pod(harness, how):
    await hold(harness, how)
    harness.delete(SECRET, "ovens")
    await harness.settle()
    assert key_file(harness) is None
    assert "news/shared" in document(harness).secrets
