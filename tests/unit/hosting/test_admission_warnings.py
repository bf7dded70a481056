"""The warnings of `forebay validate` about peers and feeders that a default keeps out."""

import json

import pytest

from forebay.api import Manifests
from forebay.api.manifests import read_object
from forebay.cli.manifests.validate import validate_files
from forebay.cli.options import Output
from forebay.hosting.admission_warnings import admission_warnings
from support.common.risky_manifests import MAIN, manifest


def keys(secret):
    return {"keys": [{"id": 0, "keyFrom": {"secretRef": {"name": secret, "key": "key"}}}]}


def node(name="press", namespace="default", **spec):
    return manifest("ConduitNode", name, **spec) | {"metadata": {"name": name, "namespace": namespace}}


def outfeed(**nntp):
    return manifest("Outfeed", "east", spillRef=MAIN, listeners={"nntp": nntp})


def peer(**spec):
    return manifest("Peerfeed", "peer", outfeedRef=MAIN, **spec)


OVEN = {"peers": ["udp/oven-conduitnode-pods:7448"]}
REFUSES = ["press: spec.authentication"]
NETWORKS = ["192.0.2.0/24"]


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ([node(**OVEN), node("oven")], []),
        ([node(**OVEN)], []),
        ([node(**OVEN), node("oven", allowAnonymous=True)], REFUSES),
        ([node(**OVEN, allowAnonymous=True), node("oven")], REFUSES),
        ([node(**OVEN, allowAnonymous=True), node("oven", allowAnonymous=True)], []),
        ([node(**OVEN), node("oven", authentication=keys("own"))], REFUSES),
        ([node(**OVEN), node("oven", authentication=keys("forebay-conduit-key"))], []),
        ([node(peers=["udp/oven-conduit-0.far.svc:7448"]), node("oven", "far")], REFUSES),
        ([node(peers=["udp/127.0.0.1:7450", "tcp/[::1]:7450"])], []),
        ([node(peers=["udp/oven.example.com:7448"])], REFUSES),
        ([node(peers=["udp/oven.example.com:7448"], authentication=keys("own"))], []),
        ([node(externalService={})], REFUSES),
        ([node(externalService={"type": "ClusterIP"})], []),
        ([node(hostNetwork=True)], REFUSES),
        ([node(listeners={"udp": {"address": "::"}})], REFUSES),
        ([node(listeners={"udp": {"address": "::"}}, allowAnonymous=True)], []),
        ([outfeed(address="::")], ["east: spec.listeners.nntp"]),
        ([outfeed(address="::", allow=NETWORKS)], []),
        ([outfeed(), peer(hosts=["east-outfeed.default.svc"])], ["peer: spec.hosts"]),
        ([outfeed(allow=NETWORKS), peer(hosts=["east-outfeed"])], []),
        ([outfeed(), peer(target={"name": "east"})], []),
    ],
)
def test_refused_peers_are_warned_about(values, expected):
    found = admission_warnings(Manifests(tuple(read_object(value).resource for value in values)))
    assert [f"{risk.resource.metadata.name}: {risk.violation.field}" for risk in found] == expected


@pytest.mark.parametrize(("ignored", "count"), [("", 1), ("spec.authentication", 0)])
def test_validate_shows_the_warning_unless_it_is_silenced(tmp_path, capsys, ignored, count):
    exposed = node(externalService={})
    exposed["metadata"]["annotations"] = {"forebay.dev/ignore-warnings": ignored}
    (tmp_path / "node.yaml").write_text(json.dumps(exposed))
    validate_files([tmp_path / "node.yaml"], Output.JSON)
    assert len(json.loads(capsys.readouterr().out)["warnings"]) == count
