"""The warning that multicast from a loopback address reaches no other machine."""

import json

import pytest
from typer.testing import CliRunner

from forebay.api.v1alpha1 import ConduitNodeSpec
from forebay.cli.main import app
from forebay.conduit.specs import multicast_warnings

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("spec", "is_warned"),
    [
        ({"listeners": {"multicast": {}}}, True),
        ({"listeners": {"multicast": {"interface": "192.0.2.7"}}}, True),
        ({"listeners": {"multicast": {}, "udp": {"address": "localhost"}}}, True),
        ({"listeners": {"multicast": {}, "udp": {"address": "press.example.com"}}}, False),
        ({"listeners": {"multicast": {}, "udp": {"address": "192.0.2.7"}}}, False),
        ({"listeners": {"multicast": {"interface": "127.0.0.1"}}}, False),
        ({"listeners": {"multicast": {}}, "hostNetwork": True}, False),
        ({}, False),
    ],
)
def test_validate_warns_and_succeeds(tmp_path, spec, is_warned):
    head = {"apiVersion": "forebay.dev/v1alpha1", "kind": "ConduitNode", "metadata": {"name": "press"}}
    (tmp_path / "node.yaml").write_text(json.dumps(head | {"spec": spec}))
    result = CliRunner().invoke(app, ["validate", "-f", str(tmp_path), "-o", "json"])
    found = [each for each in json.loads(result.stdout)["warnings"] if "reaches no other machine" in each]
    assert result.exit_code == 0
    assert [each.split(": ")[1] for each in found] == ["spec.listeners.udp.address"] * is_warned


def test_pod_that_listens_on_all_addresses_is_not_warned():
    assert multicast_warnings(ConduitNodeSpec.model_validate({"listeners": {"multicast": {}}}), "::") == []
