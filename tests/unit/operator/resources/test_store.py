import pytest

from support.kube.operator_objects import container, find_one, objects_of_store, pod_spec, settings, store
from support.kube.policy_peers import DEFAULT_MONITORS, OWN_NAMESPACE


def test_store_builds_the_expected_kubernetes_objects():
    assert [(each["kind"], each["metadata"]["name"]) for each in objects_of_store()] == [
        ("ServiceAccount", "shop-store"),
        ("Service", "shop-store"),
        ("Service", "shop-store-pods"),
        ("NetworkPolicy", "shop-store"),
        ("PodDisruptionBudget", "shop-store"),
        ("StatefulSet", "shop-store"),
        ("ServiceMonitor", "shop-store"),
    ]


def test_store_pod_runs_the_serve_store_command():
    assert container(objects_of_store())["command"] == [
        "forebay",
        "serve",
        "store",
        *("--config", "/etc/forebay/config"),
        *("--name", "news/shop"),
        *("--data", "/var/lib/forebay"),
        *("--tls", "/etc/forebay/tls"),
        *("--operator", "operator.forebay"),
        *("--drain-endpoints", "3"),
    ]


def test_store_memory_comes_from_its_spec_and_cpu_from_the_operator_settings():
    wanted = {"requests": {"cpu": "1", "memory": "1Mi"}, "limits": {"memory": "2Mi", "cpu": "2"}}
    built = container(objects_of_store(store(memory={"limit": "3GiB"}), settings(service={"resources": wanted})))
    assert built["resources"] == {
        "requests": {"cpu": "1", "memory": "3Gi"},
        "limits": {"cpu": "2", "memory": "3Gi"},
    }


def test_store_volume_has_the_specified_size_and_is_retained_on_deletion():
    spec = find_one(objects_of_store(store(storage={"size": "30GiB"})), "StatefulSet")["spec"]
    [claim] = spec["volumeClaimTemplates"]
    assert claim["spec"]["resources"]["requests"]["storage"] == "30Gi"
    assert spec["persistentVolumeClaimRetentionPolicy"]["whenDeleted"] == "Retain"


def test_store_network_policy_opens_grpc_to_its_namespace_and_health_also_to_monitoring():
    assert find_one(objects_of_store(), "NetworkPolicy")["spec"]["ingress"] == [
        {"ports": [{"port": 7672, "protocol": "TCP"}], "from": [OWN_NAMESPACE]},
        {"ports": [{"port": 9672, "protocol": "TCP"}], "from": DEFAULT_MONITORS},
    ]


def test_store_container_and_service_ports_match_its_listeners():
    objects = objects_of_store(store(listeners={"grpc": {"port": 7000}, "health": {"port": 7001}}))
    ports = {each["name"]: each["containerPort"] for each in container(objects)["ports"]}
    assert ports == {"grpc": 7000, "health": 7001}
    service = find_one(objects, "Service", "shop-store")
    assert {each["name"]: each["port"] for each in service["spec"]["ports"]} == ports


@pytest.mark.parametrize(
    ("change", "rolls"),
    [
        ({"index": "disk"}, True),
        ({"memory": {"limit": "2GiB"}}, True),
        ({"memory": {"highWatermark": 0.5}}, False),
        ({"fsync": {"mode": "none"}}, False),
        ({"storage": {"freeLimit": "1GiB"}}, False),
        ({"messages": {"maxSize": "1MiB"}}, False),
        ({"clients": ["shop"]}, False),
    ],
    ids=str,
)
def test_store_pod_is_rolled_only_by_changes_that_need_a_restart(change, rolls):
    before, after = (find_one(objects_of_store(built), "StatefulSet")["spec"] for built in (store(), store(**change)))
    assert (before["template"] != after["template"]) is rolls


@pytest.mark.parametrize(("before", "after", "rolls"), [(1, 2, False), (2, 1, False), (0, 1, True)])
def test_mirror_count_change_rolls_pods_only_when_adding_the_first_mirror(before, after, rolls):
    old, new = (find_one(objects_of_store(store(mirrors=count)), "StatefulSet")["spec"] for count in (before, after))
    assert (old["template"] != new["template"]) is rolls
    assert new["replicas"] == after + 1


def test_store_pod_template_declares_only_config_tls_and_tmp_volumes():
    volumes = {each["name"]: each for each in pod_spec(objects_of_store())["volumes"]}
    assert volumes.keys() == {"config", "config-parts", "tls", "tmp"}
    assert volumes["config"]["secret"]["secretName"] == "shop-store-config"


def test_mirrored_store_gets_a_pod_per_mirror_and_rbac_for_its_lease():
    objects = objects_of_store(store(mirrors=2))
    assert find_one(objects, "StatefulSet")["spec"]["replicas"] == 3
    assert pod_spec(objects)["automountServiceAccountToken"] is True
    assert find_one(objects, "Role")["rules"] == [
        {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["create"]},
        {
            "apiGroups": ["coordination.k8s.io"],
            "resources": ["leases"],
            "resourceNames": ["shop-store"],
            "verbs": ["get", "update"],
        },
    ]
    binding = find_one(objects, "RoleBinding")
    assert binding["roleRef"]["name"] == "shop-store"
    assert binding["subjects"] == [{"kind": "ServiceAccount", "name": "shop-store", "namespace": "news"}]


def test_store_without_mirrors_has_no_api_server_access():
    assert pod_spec(objects_of_store())["automountServiceAccountToken"] is False
    assert "Role" not in {each["kind"] for each in objects_of_store()}


def admitted(objects):
    return {
        rule["ports"][0]["port"]: rule.get("from") for rule in find_one(objects, "NetworkPolicy")["spec"]["ingress"]
    }


@pytest.mark.parametrize(
    ("spec", "ports"),
    [
        ({"mirrors": 2, "virtualHosts": [{"name": "a"}]}, set()),
        ({"listeners": {"amqp": {}, "amqps": {}, "management": {}}}, {5672, 5671, 15672}),
        ({"listeners": {"ws": {}, "wss": {}}}, {8083, 8084}),
        ({"listeners": {"grpcs": {}}, "mirrors": 1}, {7671}),
        ({"listeners": {"amqp": {}}, "mirrors": 1}, {5672, 7673}),
    ],
)
def test_only_enabled_listeners_get_ports(spec, ports):
    objects, expected = objects_of_store(store(**spec)), {7672, 9672, *ports}
    assert {port["containerPort"] for port in container(objects)["ports"]} == set(admitted(objects)) == expected
    assert {port["port"] for port in find_one(objects, "Service", "shop-store")["spec"]["ports"]} == expected - {7673}


@pytest.mark.parametrize(
    ("kind", "callers", "policy"), [("ClusterIP", [OWN_NAMESPACE], None), ("LoadBalancer", None, "Local")]
)
def test_amqp_follows_the_service_type_while_the_relay_admits_only_the_stores_pods(kind, callers, policy):
    objects = objects_of_store(store(listeners={"amqp": {}}, mirrors=1, service={"type": kind}))
    assert admitted(objects)[5672] == callers
    assert admitted(objects)[7673] == [{"podSelector": find_one(objects, "StatefulSet")["spec"]["selector"]}]
    assert find_one(objects, "Service", "shop-store")["spec"].get("externalTrafficPolicy") == policy


@pytest.mark.parametrize(("chosen", "ports"), [([], {7672, 8883}), (["mqtt"], {1883})])
def test_external_service_and_policy_expose_only_the_chosen_listeners(chosen, ports):
    objects = objects_of_store(
        store(listeners={"amqp": {}, "mqtt": {}, "mqtts": {}}, externalService={"listeners": chosen})
    )
    inside, outside = (find_one(objects, "Service", name)["spec"] for name in ("shop-store", "shop-store-external"))
    assert (inside["type"], {each["port"] for each in inside["ports"]}) == ("ClusterIP", {7672, 5672, 1883, 8883, 9672})
    assert (outside["type"], {each["port"] for each in outside["ports"]}) == ("LoadBalancer", ports)
    rules = find_one(objects, "NetworkPolicy")["spec"]["ingress"]
    assert {rule["ports"][0]["port"] for rule in rules if "from" not in rule} == ports


@pytest.mark.parametrize(
    ("part", "cpu", "expected"),
    [("requests", "0.5", ["500m", 1]), ("requests", 2, ["2", "2"]), ("limits", "50m", ["50m", "50m"])],
)
def test_image_and_cpu_of_the_store_replace_those_of_the_chart(part, cpu, expected):
    chart = settings(service={"resources": {"requests": {"cpu": "100m"}, "limits": {"cpu": 1}}})
    found = container(objects_of_store(store(image="own:2", pod={"resources": {part: {"cpu": cpu}}}), chart))
    assert found["image"] == "own:2"
    assert list(found["resources"].values()) == [{"cpu": each, "memory": "1Gi"} for each in expected]
