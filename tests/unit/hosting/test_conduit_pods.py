"""The pods of a ConduitNode."""

import pytest

from forebay.api.v1alpha1 import ConduitNode
from forebay.common.errors import SettingsError
from forebay.hosting.replicas import POD, ConduitPods, pod_ordinal


def test_conduit_pod_derives_sibling_addresses_from_their_ordinals():
    node = ConduitNode.model_validate(
        {"metadata": {"name": "press"}, "spec": {"replicas": 3, "listeners": {"udp": {"port": 7000}}}}
    )
    pods = ConduitPods("press-conduitnode", "plant", 1)
    assert pods.addresses(node) == [
        "udp/press-conduitnode-0.press-conduitnode-pods.plant.svc:7000",
        "udp/press-conduitnode-2.press-conduitnode-pods.plant.svc:7000",
    ]


def test_pod_ordinal_is_read_from_the_pod_name_variable(monkeypatch):
    monkeypatch.setenv(POD, "press-conduitnode-12")
    assert pod_ordinal("press-conduitnode") == 12


@pytest.mark.parametrize("name", ["worker-7", "press-conduitnode", "press-conduitnode-x"])
def test_pod_name_that_does_not_match_the_statefulset_is_an_error(monkeypatch, name):
    monkeypatch.setenv(POD, name)
    with pytest.raises(SettingsError, match="set FOREBAY_POD to the pod's name"):
        pod_ordinal("press-conduitnode")
