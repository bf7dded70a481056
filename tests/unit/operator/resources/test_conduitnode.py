import pytest

from forebay_operator.resources import conduitnode_leftovers
from support.kube.operator_objects import (
    conduitnode,
    conduitnode_with_listeners,
    container,
    find_one,
    objects_of_conduitnode,
    pod_spec,
    settings,
)
from support.kube.policy_peers import DEFAULT_MONITORS, OWN_NAMESPACE

KEYED = {"keys": [{"id": 1, "keyFrom": {"secretRef": {"name": "keys", "key": "old"}}}]}


def ports(service):
    return {each["name"]: (each["port"], each["protocol"]) for each in service["spec"]["ports"]}


def services(objects):
    return [each["metadata"]["name"] for each in objects if each["kind"] == "Service"]


def leftovers(node):
    return [(kind.kind, name) for kind, name in conduitnode_leftovers(node)]


def test_conduitnode_builds_the_expected_objects_with_a_service_per_pod():
    assert [(each["kind"], each["metadata"]["name"]) for each in objects_of_conduitnode(conduitnode(replicas=2))] == [
        ("ServiceAccount", "press-conduitnode"),
        ("Service", "press-conduitnode"),
        ("Service", "press-conduitnode-pods"),
        ("NetworkPolicy", "press-conduitnode"),
        ("PodDisruptionBudget", "press-conduitnode"),
        ("StatefulSet", "press-conduitnode"),
        ("ServiceMonitor", "press-conduitnode"),
        ("Service", "press-conduit-0"),
        ("Service", "press-conduit-1"),
    ]


def test_conduitnode_pods_run_the_serve_conduitnode_command():
    command = container(objects_of_conduitnode())["command"]
    assert command[:3] == ["forebay", "serve", "conduitnode"]
    assert command[command.index("--name") + 1] == "news/press"


def test_conduitnode_pods_have_stable_names_and_no_persistent_volumes():
    objects = objects_of_conduitnode(conduitnode(replicas=3))
    spec = find_one(objects, "StatefulSet")["spec"]
    assert (spec["replicas"], spec["serviceName"]) == (3, "press-conduitnode-pods")
    assert "volumeClaimTemplates" not in spec
    assert pod_spec(objects)["automountServiceAccountToken"] is False
    found = find_one(objects, "Service", "press-conduitnode-pods")["spec"]
    assert (found["clusterIP"], found["publishNotReadyAddresses"]) == ("None", True)


def test_each_conduitnode_pod_has_a_load_balancer_service_for_external_peers():
    objects = objects_of_conduitnode(conduitnode_with_listeners(externalService={}))
    for pod in ("0", "1"):
        built = find_one(objects, "Service", f"press-conduit-{pod}")
        assert ports(built) == {"udp": (7448, "UDP"), "tcp": (7448, "TCP")}
        assert built["spec"]["selector"] == {
            "app.kubernetes.io/name": "conduitnode",
            "app.kubernetes.io/part-of": "forebay",
            "app.kubernetes.io/instance": "press",
            "statefulset.kubernetes.io/pod-name": f"press-conduitnode-{pod}",
        }
        assert (built["spec"]["type"], built["spec"]["externalTrafficPolicy"]) == ("LoadBalancer", "Local")
    assert ports(find_one(objects, "Service", "press-conduitnode")) == {"grpc": (7449, "TCP"), "health": (9449, "TCP")}


def test_network_policy_opens_only_the_exposed_peer_ports_to_all():
    objects = objects_of_conduitnode(conduitnode_with_listeners(externalService={}))
    assert find_one(objects, "NetworkPolicy")["spec"]["ingress"] == [
        {"ports": [{"port": 7449, "protocol": "TCP"}], "from": [OWN_NAMESPACE]},
        {"ports": [{"port": 7448, "protocol": "UDP"}]},
        {"ports": [{"port": 7448, "protocol": "TCP"}]},
        {"ports": [{"port": 7447, "protocol": "UDP"}], "from": [OWN_NAMESPACE]},
        {"ports": [{"port": 9449, "protocol": "TCP"}], "from": DEFAULT_MONITORS},
    ]


def test_host_network_pods_use_cluster_dns_and_get_no_external_services():
    node = conduitnode_with_listeners(hostNetwork=True)
    objects = objects_of_conduitnode(node)
    assert services(objects) == ["press-conduitnode", "press-conduitnode-pods"]
    assert leftovers(node) == [("Service", f"press-conduit-{pod}") for pod in range(16)]
    pod = pod_spec(objects)
    assert (pod["hostNetwork"], pod["dnsPolicy"]) == (True, "ClusterFirstWithHostNet")
    # The host name does not identify the pod.
    named = {"name": "FOREBAY_POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}
    assert container(objects)["env"] == [named]
    # Other programs on the host may join the multicast group, so its port is not reserved.
    assert [each["name"] for each in container(objects)["ports"]] == ["grpc", "udp", "tcp", "health"]
    assert "hostNetwork" not in pod_spec(objects_of_conduitnode(conduitnode_with_listeners()))


def test_host_network_pod_sets_no_sysctls():
    for host_network, asked in ((False, True), (True, False)):
        node = conduitnode(hostNetwork=host_network, listeners={"udp": {"port": 744}})
        security = pod_spec(objects_of_conduitnode(node))["securityContext"]
        assert ("sysctls" in security) is asked


def test_services_of_scaled_down_pods_are_marked_for_deletion():
    assert leftovers(conduitnode(replicas=14)) == [("Service", "press-conduit-14"), ("Service", "press-conduit-15")]
    assert leftovers(conduitnode(replicas=16)) == []


def test_conduitnode_memory_request_and_limit_come_from_its_spec():
    wanted = {"requests": {"cpu": "1", "memory": "1Mi"}, "limits": {"memory": "2Mi"}}
    built = container(objects_of_conduitnode(conduitnode(memory="2GiB"), settings(service={"resources": wanted})))
    assert built["resources"] == {"requests": {"cpu": "1", "memory": "2Gi"}, "limits": {"memory": "2Gi"}}


@pytest.mark.parametrize(
    ("change", "rolls"),
    [
        ({"memory": "2GiB"}, True),
        ({"hostNetwork": True}, True),
        ({"listeners": {"udp": {"port": 7450}}}, True),
        ({"listeners": {"tcp": {}}}, True),
        ({"lease": "10s"}, True),
        ({"extras": {"history": False}}, True),
        ({"limits": {"peers": 9}}, True),
        ({"scouting": {"interval": "1s"}}, True),
        ({"authentication": KEYED}, True),
        ({"replicas": 3}, False),
        ({"peers": ["udp/elsewhere.example:7448"]}, False),
        ({"scouting": {"resolveInterval": "1s"}}, False),
        ({"limits": {"publishers": 9}}, False),
        ({"congestion": {"policy": "drop"}}, False),
        ({"resources": [{"uri": "/plant"}]}, False),
        ({"clients": ["panel"]}, False),
    ],
    ids=str,
)
def test_conduitnode_pods_are_rolled_only_by_changes_that_need_a_restart(change, rolls):
    nodes = conduitnode(), conduitnode(**change)
    before, after = (find_one(objects_of_conduitnode(built), "StatefulSet")["spec"] for built in nodes)
    assert (before["template"] != after["template"]) is rolls


def test_adding_a_second_authentication_key_does_not_roll_the_pods():
    keys = [*KEYED["keys"], {"id": 2, "keyFrom": {"secretRef": {"name": "keys", "key": "new"}}}]
    nodes = conduitnode(authentication=KEYED), conduitnode(authentication={"keys": keys})
    before, after = (find_one(objects_of_conduitnode(built), "StatefulSet")["spec"] for built in nodes)
    assert before["template"] == after["template"]


def test_changing_the_spill_server_rolls_the_conduitnode_pods():
    built = [
        find_one(objects_of_conduitnode(spill=spill), "StatefulSet")["spec"]["template"] for spill in ("", "1", "2")
    ]
    assert [each["metadata"].get("annotations", {}).get("forebay.dev/spill") for each in built] == [None, "1", "2"]
