import pytest

from forebay_operator.resources import router_leftovers
from support.kube.operator_objects import (
    container,
    find_one,
    listening_router,
    objects_of_router,
    pod_spec,
    router,
    settings,
)
from support.kube.policy_peers import DEFAULT_MONITORS, OWN_NAMESPACE


def ports(service):
    return {each["name"]: (each["port"], each["protocol"]) for each in service["spec"]["ports"]}


def test_router_builds_the_expected_kubernetes_objects():
    assert [(each["kind"], each["metadata"]["name"]) for each in objects_of_router()] == [
        ("ServiceAccount", "chat-router"),
        ("Service", "chat-router"),
        ("Service", "chat-router-pods"),
        ("NetworkPolicy", "chat-router"),
        ("PodDisruptionBudget", "chat-router"),
        ("StatefulSet", "chat-router"),
        ("ServiceMonitor", "chat-router"),
    ]


def test_router_pods_run_the_serve_router_command():
    command = container(objects_of_router())["command"]
    assert command[:3] == ["forebay", "serve", "router"]
    assert command[command.index("--name") + 1] == "news/chat"


def test_router_has_the_specified_replicas_and_no_api_server_access():
    objects = objects_of_router(router(replicas=3))
    assert find_one(objects, "StatefulSet")["spec"]["replicas"] == 3
    assert pod_spec(objects)["automountServiceAccountToken"] is False
    assert {each["kind"] for each in objects}.isdisjoint({"Role", "RoleBinding"})


def test_router_headless_service_publishes_unready_pods():
    built = find_one(objects_of_router(), "Service", "chat-router-pods")["spec"]
    assert (built["clusterIP"], built["publishNotReadyAddresses"]) == ("None", True)
    assert find_one(objects_of_router(), "StatefulSet")["spec"]["serviceName"] == "chat-router-pods"


def test_router_has_no_persistent_volume():
    objects = objects_of_router()
    spec = find_one(objects, "StatefulSet")["spec"]
    assert "volumeClaimTemplates" not in spec
    assert "persistentVolumeClaimRetentionPolicy" not in spec
    volumes = {each["name"]: each for each in pod_spec(objects)["volumes"]}
    assert volumes["data"] == {"name": "data", "emptyDir": {"sizeLimit": "64Mi"}}
    mounts = {each["name"]: each.get("readOnly", False) for each in container(objects)["volumeMounts"]}
    assert mounts == {"config": True, "tls": True, "data": False, "tmp": False}


def test_router_grpc_port_is_open_to_its_namespace():
    objects = objects_of_router()
    assert ports(find_one(objects, "Service", "chat-router")) == {"grpc": (7720, "TCP"), "health": (9720, "TCP")}
    assert find_one(objects, "NetworkPolicy")["spec"]["ingress"] == [
        {"ports": [{"port": 7720, "protocol": "TCP"}], "from": [OWN_NAMESPACE]},
        {"ports": [{"port": 9720, "protocol": "TCP"}], "from": DEFAULT_MONITORS},
    ]


def test_udp_listener_gets_its_own_load_balancer_service():
    objects = objects_of_router(listening_router(externalService={}))
    built = find_one(objects, "Service", "chat-links")
    assert ports(built) == {"udp": (7720, "UDP")}
    assert (built["spec"]["type"], built["spec"]["externalTrafficPolicy"]) == ("LoadBalancer", "Local")
    assert "udp" not in ports(find_one(objects, "Service", "chat-router"))
    assert {"ports": [{"port": 7720, "protocol": "UDP"}]} in find_one(objects, "NetworkPolicy")["spec"]["ingress"]
    names = [(each["name"], each["protocol"]) for each in container(objects)["ports"]]
    assert names == [("grpc", "TCP"), ("udp", "UDP"), ("health", "TCP")]
    assert router_leftovers(listening_router()) == []


def test_links_service_is_marked_for_deletion_without_a_udp_listener():
    [(kind, name)] = router_leftovers(router())
    assert (kind.kind, name) == ("Service", "chat-links")


def test_router_memory_request_and_limit_come_from_its_spec():
    wanted = {"requests": {"cpu": "1", "memory": "1Mi"}, "limits": {"memory": "2Mi"}}
    built = container(objects_of_router(router(memory="2GiB"), settings(service={"resources": wanted})))
    assert built["resources"] == {"requests": {"cpu": "1", "memory": "2Gi"}, "limits": {"memory": "2Gi"}}


@pytest.mark.parametrize(
    ("change", "rolls"),
    [
        ({"domain": "east"}, True),
        ({"memory": "2GiB"}, True),
        ({"listeners": {"grpc": {"port": 7721}}}, True),
        ({"replicas": 3}, False),
        ({"peers": ["elsewhere.example:7720"]}, False),
        ({"queues": {"low": "1MiB"}}, False),
        ({"names": [{"principal": "a", "names": ["a.*"]}]}, False),
        ({"clients": ["panel"]}, False),
    ],
    ids=str,
)
def test_router_pods_are_rolled_only_by_changes_that_need_a_restart(change, rolls):
    before, after = (
        find_one(objects_of_router(built), "StatefulSet")["spec"] for built in (router(), router(**change))
    )
    assert (before["template"] != after["template"]) is rolls


def test_changing_the_spill_server_rolls_the_router_pods():
    templates = [
        find_one(objects_of_router(spill=spill), "StatefulSet")["spec"]["template"] for spill in ("", "1", "2")
    ]
    assert [each["metadata"]["annotations"].get("forebay.dev/spill") for each in templates] == [None, "1", "2"]


def test_the_tcp_listener_is_reachable_like_the_grpc_listener():
    objects = objects_of_router(router(listeners={"tcp": {}}))
    assert ports(find_one(objects, "Service", "chat-router"))["tcp"] == (7730, "TCP")
    callers = {
        rule["ports"][0]["port"]: rule.get("from") for rule in find_one(objects, "NetworkPolicy")["spec"]["ingress"]
    }
    assert callers[7730] == callers[7720] == [OWN_NAMESPACE]
