import pytest

from forebay_operator.resources import announcer_leftovers
from support.kube.operator_objects import announcer, container, find_one, objects_of_announcer, pod_spec, settings
from support.kube.policy_peers import DEFAULT_MONITORS, OWN_NAMESPACE


def listening(**listeners):
    """An Announcer with other listeners."""
    return announcer(listeners=listeners)


def ports(service):
    return {each["name"]: (each["port"], each["protocol"]) for each in service["spec"]["ports"]}


def test_announcer_builds_the_expected_kubernetes_objects():
    assert [(each["kind"], each["metadata"]["name"]) for each in objects_of_announcer()] == [
        ("ServiceAccount", "swarm-announcer"),
        ("Service", "swarm-announcer"),
        ("Service", "swarm-announcer-pods"),
        ("NetworkPolicy", "swarm-announcer"),
        ("PodDisruptionBudget", "swarm-announcer"),
        ("StatefulSet", "swarm-announcer"),
        ("ServiceMonitor", "swarm-announcer"),
        ("Service", "swarm-announce"),
    ]


def test_announcer_pod_runs_the_serve_announcer_command():
    command = container(objects_of_announcer())["command"]
    assert command[:3] == ["forebay", "serve", "announcer"]
    assert command[command.index("--name") + 1] == "news/swarm"


def test_announce_service_exposes_tcp_and_udp_and_preserves_client_addresses():
    built = find_one(objects_of_announcer(announcer(externalService={})), "Service", "swarm-announce")["spec"]
    assert (built["type"], built["externalTrafficPolicy"]) == ("LoadBalancer", "Local")
    assert built["ipFamilyPolicy"] == "PreferDualStack"
    assert ports({"spec": built}) == {"http": (6969, "TCP"), "udp": (6969, "UDP")}
    assert {each["targetPort"] for each in built["ports"]} == {"http", "udp"}


def test_announcer_grpc_and_health_ports_are_cluster_internal():
    built = find_one(objects_of_announcer(), "Service", "swarm-announcer")
    assert built["spec"]["type"] == "ClusterIP"
    assert ports(built) == {"grpc": (7969, "TCP"), "health": (9969, "TCP")}


def test_network_policy_opens_exposed_announce_ports_to_all_and_grpc_only_to_the_namespace():
    assert find_one(objects_of_announcer(announcer(externalService={})), "NetworkPolicy")["spec"]["ingress"] == [
        {"ports": [{"port": 7969, "protocol": "TCP"}], "from": [OWN_NAMESPACE]},
        {"ports": [{"port": 6969, "protocol": "TCP"}]},
        {"ports": [{"port": 6969, "protocol": "UDP"}]},
        {"ports": [{"port": 9969, "protocol": "TCP"}], "from": DEFAULT_MONITORS},
    ]


def test_announcer_container_declares_the_configured_http_and_udp_ports():
    built = container(objects_of_announcer(listening(http={"port": 8080}, udp={"port": 8081})))["ports"]
    assert [(each["name"], each["containerPort"], each["protocol"]) for each in built] == [
        ("grpc", 7969, "TCP"),
        ("http", 8080, "TCP"),
        ("udp", 8081, "UDP"),
        ("health", 9969, "TCP"),
    ]


def test_announcer_on_port_80_gets_the_unprivileged_port_sysctl():
    built = pod_spec(objects_of_announcer(listening(http={"port": 80})))
    sysctl = {"name": "net.ipv4.ip_unprivileged_port_start", "value": "80"}
    assert built["securityContext"]["sysctls"] == [sysctl]


@pytest.mark.parametrize(("off", "left"), [("http", "udp"), ("udp", "http")])
def test_disabled_announce_protocol_gets_no_port(off, left):
    built = listening(**{off: {"enabled": False}})
    objects = objects_of_announcer(built)
    assert set(ports(find_one(objects, "Service", "swarm-announce"))) == {left}
    assert off not in {each["name"] for each in container(objects)["ports"]}
    admitted = [port for rule in find_one(objects, "NetworkPolicy")["spec"]["ingress"] for port in rule["ports"]]
    assert len(admitted) == 3
    assert announcer_leftovers(built) == []


def test_announce_service_is_removed_when_both_protocols_are_disabled():
    built = listening(http={"enabled": False}, udp={"enabled": False})
    assert "swarm-announce" not in {each["metadata"]["name"] for each in objects_of_announcer(built)}
    [(kind, name)] = announcer_leftovers(built)
    assert (kind.kind, name) == ("Service", "swarm-announce")


def test_announcer_memory_request_and_limit_come_from_its_spec():
    wanted = {"requests": {"cpu": "1", "memory": "1Mi"}, "limits": {"memory": "2Mi"}}
    built = container(objects_of_announcer(announcer(memory="2GiB"), settings(service={"resources": wanted})))
    assert built["resources"] == {"requests": {"cpu": "1", "memory": "2Gi"}, "limits": {"memory": "2Gi"}}


def test_announcer_volume_size_comes_from_its_spec():
    [claim] = find_one(objects_of_announcer(announcer(storage={"size": "3GiB"})), "StatefulSet")["spec"][
        "volumeClaimTemplates"
    ]
    assert claim["spec"]["resources"]["requests"]["storage"] == "3Gi"


@pytest.mark.parametrize(
    ("change", "rolls"),
    [
        ({"memory": "2GiB"}, True),
        ({"listeners": {"udp": {"port": 6970}}}, True),
        ({"announces": {"interval": "1h"}}, False),
        ({"swarms": {"maxPeers": 2000}}, False),
        ({"torrents": {"mode": "allow"}}, False),
        ({"forwarding": {"workers": 20}}, False),
        ({"clients": ["panel"]}, False),
    ],
    ids=str,
)
def test_announcer_pod_is_rolled_only_by_changes_that_need_a_restart(change, rolls):
    before, after = (
        find_one(objects_of_announcer(built), "StatefulSet")["spec"] for built in (announcer(), announcer(**change))
    )
    assert (before["template"] != after["template"]) is rolls


def test_changing_the_spill_server_rolls_the_announcer_pod():
    templates = [
        find_one(objects_of_announcer(spill=spill), "StatefulSet")["spec"]["template"] for spill in ("", "1", "2")
    ]
    assert [each["metadata"].get("annotations") for each in templates] == [
        None,
        {"forebay.dev/spill": "1"},
        {"forebay.dev/spill": "2"},
    ]
