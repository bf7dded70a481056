"""The listeners on which MQTT clients need no credentials."""

import pytest

from forebay.api import Manifests
from forebay.api.anonymous_listeners import anonymous_listeners
from forebay.api.v1alpha1 import API_VERSION, Store
from forebay.hosting.risky_settings import cluster_risks

BOTH = ("mqtt", "mqtts")


def store(address=None, listed=None, **spec):
    listeners = {name: {"address": address} if address else {} for name in BOTH}
    mqtt = {"anonymousUser": "guest"} | ({} if listed is None else {"anonymousListeners": listed})
    spec |= {"listeners": listeners, "mqtt": mqtt}
    return Store.model_validate({"apiVersion": API_VERSION, "metadata": {"name": "main"}, "spec": spec})


@pytest.mark.parametrize(
    ("given", "in_cluster", "on_host"),
    [
        ({}, BOTH, BOTH),
        ({"address": "::1"}, BOTH, BOTH),
        ({"address": "0.0.0.0"}, BOTH, ()),
        ({"service": {"type": "NodePort"}}, (), BOTH),
        ({"service": {"annotations": {"a": "b"}}}, BOTH, BOTH),
        ({"externalService": {}}, ("mqtt",), BOTH),
        ({"externalService": {"listeners": ["mqtt"]}}, ("mqtts",), BOTH),
        ({"externalService": {"type": "ClusterIP"}}, BOTH, BOTH),
        ({"address": "::", "externalService": {}, "listed": ["mqtts"]}, ("mqtts",), ("mqtts",)),
        ({"listed": []}, (), ()),
    ],
)
def test_exposed_listener_is_anonymous_only_if_it_is_listed(given, in_cluster, on_host):
    resource = store(**given)
    assert anonymous_listeners(resource.spec, in_cluster=True) == in_cluster
    assert anonymous_listeners(resource.spec, in_cluster=False) == on_host
    warned = "spec.mqtt.anonymousListeners" in [
        risk.violation.field for risk in cluster_risks(Manifests((resource,), {}))
    ]
    assert warned is not bool("listed" in given or (in_cluster and on_host))
