import pytest

from forebay_operator.principals import OPERATOR
from forebay_operator.resources import service_leftovers
from support.kube.operator_objects import (
    container,
    find_one,
    objects_of_outfeed,
    outfeed,
    outfeed_with_nntp,
    pod_spec,
    settings,
)
from support.kube.policy_peers import DEFAULT_MONITORS, OWN_NAMESPACE

FOREBAY_LABELS = {"app.kubernetes.io/part-of": "forebay", "app.kubernetes.io/managed-by": "forebay-operator"}


def test_outfeed_builds_the_expected_kubernetes_objects():
    assert [(each["kind"], each["metadata"]["name"]) for each in objects_of_outfeed()] == [
        ("ServiceAccount", "hub-outfeed"),
        ("Service", "hub-outfeed"),
        ("Service", "hub-outfeed-pods"),
        ("NetworkPolicy", "hub-outfeed"),
        ("PodDisruptionBudget", "hub-outfeed"),
        ("StatefulSet", "hub-outfeed"),
        ("ServiceMonitor", "hub-outfeed"),
    ]


def test_outfeed_pod_runs_the_serve_outfeed_command():
    assert container(objects_of_outfeed())["command"] == [
        "forebay",
        "serve",
        "outfeed",
        *("--config", "/etc/forebay/config"),
        *("--name", "news/hub"),
        *("--data", "/var/lib/forebay"),
        *("--tls", "/etc/forebay/tls"),
        *("--operator", "operator.forebay"),
        *("--drain-endpoints", "3"),
    ]


def test_pod_command_passes_the_operator_principal():
    command = container(objects_of_outfeed())["command"]
    assert command[command.index("--operator") + 1] == OPERATOR


def test_secrets_are_mounted_as_directories_without_subpath():
    """Kubernetes never renews a file that is mounted by subPath."""
    objects = objects_of_outfeed()
    mounts = {mount["mountPath"]: mount for mount in container(objects)["volumeMounts"]}
    volumes = {each["name"]: each for each in pod_spec(objects)["volumes"]}
    assert volumes[mounts["/etc/forebay/config"]["name"]]["secret"]["secretName"] == "hub-outfeed-config"
    assert volumes[mounts["/etc/forebay/tls"]["name"]]["secret"]["secretName"] == "hub-outfeed-tls"
    assert not any("subPath" in mount for mount in mounts.values())


def test_outfeed_data_is_on_a_retained_persistent_volume():
    spec = find_one(objects_of_outfeed(outfeed(storage={"size": "30GiB"})), "StatefulSet")["spec"]
    (claim,) = spec["volumeClaimTemplates"]
    assert claim["metadata"]["name"] == "data"
    assert claim["spec"] == {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "30Gi"}}}
    assert set(spec["persistentVolumeClaimRetentionPolicy"].values()) == {"Retain"}
    assert {"name": "data", "mountPath": "/var/lib/forebay"} in container(objects_of_outfeed())["volumeMounts"]


def test_storage_class_comes_from_the_operator_settings():
    chosen = settings(service={"storageClass": "fast"})
    (claim,) = find_one(objects_of_outfeed(chosen=chosen), "StatefulSet")["spec"]["volumeClaimTemplates"]
    assert claim["spec"]["storageClassName"] == "fast"


def test_statefulset_uses_parallel_pod_management():
    assert find_one(objects_of_outfeed(), "StatefulSet")["spec"]["podManagementPolicy"] == "Parallel"


@pytest.mark.parametrize(
    ("probe", "path"), [("startupProbe", "/healthz"), ("livenessProbe", "/healthz"), ("readinessProbe", "/readyz")]
)
def test_probes_use_the_plain_health_port(probe, path):
    assert container(objects_of_outfeed())[probe]["httpGet"] == {"path": path, "port": "health", "scheme": "HTTP"}


def test_startup_probe_allows_ten_minutes():
    probe = container(objects_of_outfeed())["startupProbe"]
    assert probe["periodSeconds"] * probe["failureThreshold"] == 600


def test_termination_grace_period_exceeds_the_drain_time():
    assert pod_spec(objects_of_outfeed())["terminationGracePeriodSeconds"] > 3 + 25


def test_changing_the_spill_server_rolls_the_outfeed_pod():
    templates = [find_one(objects_of_outfeed(spill=spill), "StatefulSet")["spec"]["template"] for spill in ("a", "b")]
    assert [each["metadata"]["annotations"] for each in templates] == [
        {"forebay.dev/spill": "a"},
        {"forebay.dev/spill": "b"},
    ]


@pytest.mark.parametrize(
    "spec",
    [
        pytest.param({"access": [{"principal": "*"}]}, id="access"),
        pytest.param({"clients": ["inn"]}, id="clients"),
        pytest.param({"history": {"remember": "5d"}}, id="history"),
        pytest.param({"articles": {"maxSize": "2MB"}}, id="articles"),
        pytest.param({"tls": {"secretRef": {"name": "own"}}}, id="tls"),
    ],
)
def test_live_outfeed_settings_change_no_kubernetes_object(spec):
    assert objects_of_outfeed(outfeed(**spec)) == objects_of_outfeed()


def test_outfeed_service_account_does_not_mount_a_token():
    account = find_one(objects_of_outfeed(), "ServiceAccount")
    assert account["automountServiceAccountToken"] is False
    assert pod_spec(objects_of_outfeed())["serviceAccountName"] == account["metadata"]["name"]


def test_outfeed_service_exposes_grpc_nntp_and_health_ports():
    service = find_one(objects_of_outfeed(outfeed_with_nntp()), "Service", "hub-outfeed")
    assert service["spec"]["ports"] == [
        {"name": "grpc", "port": 7119, "protocol": "TCP", "targetPort": "grpc", "appProtocol": "tls"},
        {"name": "nntp", "port": 1119, "protocol": "TCP", "targetPort": "nntp", "appProtocol": "tcp"},
        {"name": "health", "port": 9119, "protocol": "TCP", "targetPort": "health", "appProtocol": "http"},
    ]


def test_without_an_nntp_listener_there_is_no_port_for_it():
    objects = objects_of_outfeed()
    names = [[port["name"] for port in find_one(objects, "Service", "hub-outfeed")["spec"]["ports"]]]
    names.append([port["name"] for port in container(objects)["ports"]])
    assert names == [["grpc", "health"]] * 2
    assert [rule["ports"][0]["port"] for rule in find_one(objects, "NetworkPolicy")["spec"]["ingress"]] == [7119, 9119]


def test_container_service_and_policy_ports_match_the_listeners():
    listeners = {"grpc": {"port": 1}, "nntp": {"port": 2}, "health": {"port": 3}}
    objects = objects_of_outfeed(outfeed(listeners=listeners))
    assert [port["containerPort"] for port in container(objects)["ports"]] == [1, 2, 3]
    assert [port["port"] for port in find_one(objects, "Service", "hub-outfeed")["spec"]["ports"]] == [1, 2, 3]
    assert [rule["ports"][0]["port"] for rule in find_one(objects, "NetworkPolicy")["spec"]["ingress"]] == [1, 2, 3]


def test_headless_service_publishes_pods_before_they_are_ready():
    spec = find_one(objects_of_outfeed(), "Service", "hub-outfeed-pods")["spec"]
    assert spec["clusterIP"] == "None"
    assert spec["publishNotReadyAddresses"] is True
    assert find_one(objects_of_outfeed(), "StatefulSet")["spec"]["serviceName"] == "hub-outfeed-pods"


def test_default_nntp_port_admits_the_namespace():
    rules = find_one(objects_of_outfeed(outfeed_with_nntp()), "NetworkPolicy")["spec"]["ingress"]
    assert [rule.get("from") for rule in rules] == [
        [OWN_NAMESPACE],
        [OWN_NAMESPACE],
        DEFAULT_MONITORS,
    ]


USERS = [{"username": "feeder", "passwordFrom": {"secretRef": {"name": "nntp", "key": "password"}}}]
BLOCKS = [{"ipBlock": {"cidr": "192.0.2.7/32"}}, {"ipBlock": {"cidr": "2001:db8::/32"}}]


@pytest.mark.parametrize(
    ("nntp", "service_type", "callers", "traffic_policy"),
    [
        ({"users": USERS}, "ClusterIP", [OWN_NAMESPACE], None),
        ({"users": USERS}, "LoadBalancer", None, None),
        ({"allow": ["192.0.2.7", "2001:db8::1/32"]}, "ClusterIP", [OWN_NAMESPACE, *BLOCKS], None),
        ({"allow": ["192.0.2.7", "2001:db8::1/32"]}, "NodePort", [{"namespaceSelector": {}}, *BLOCKS], "Local"),
    ],
)
def test_a_protected_nntp_listener_is_open_to_its_feeders(nntp, service_type, callers, traffic_policy):
    objects = objects_of_outfeed(outfeed(listeners={"nntp": nntp}, service={"type": service_type}))
    assert find_one(objects, "NetworkPolicy")["spec"]["ingress"][1].get("from") == callers
    assert find_one(objects, "Service", "hub-outfeed")["spec"].get("externalTrafficPolicy") == traffic_policy


def test_network_policy_does_not_restrict_egress():
    spec = find_one(objects_of_outfeed(), "NetworkPolicy")["spec"]
    assert spec["policyTypes"] == ["Ingress"]
    assert "egress" not in spec


def test_outfeed_disruption_budget_never_blocks_a_node_drain():
    spec = find_one(objects_of_outfeed(), "PodDisruptionBudget")["spec"]
    assert spec["maxUnavailable"] == 1
    assert spec["unhealthyPodEvictionPolicy"] == "AlwaysAllow"


def test_prometheus_scrapes_each_pod_once():
    objects = objects_of_outfeed()
    monitor = find_one(objects, "ServiceMonitor")["spec"]
    assert monitor["endpoints"] == [{"port": "health", "path": "/metrics"}]
    ports = [port["name"] for each in objects if each["kind"] == "Service" for port in each["spec"]["ports"]]
    assert ports.count("health") == 1


@pytest.mark.parametrize(
    ("monitoring", "wanted"), [pytest.param(False, True, id="unknown kind"), pytest.param(True, False, id="unwanted")]
)
def test_service_monitor_is_omitted_if_disabled_or_its_crd_is_missing(monitoring, wanted):
    chosen = settings(monitoring={"serviceMonitor": wanted})
    kinds = [each["kind"] for each in objects_of_outfeed(chosen=chosen, monitoring=monitoring)]
    assert "ServiceMonitor" not in kinds


def test_service_monitor_gets_custom_labels_without_overriding_standard_ones():
    chosen = settings(monitoring={"labels": {"release": "prometheus", "app.kubernetes.io/name": "mine"}})
    labels = find_one(objects_of_outfeed(chosen=chosen), "ServiceMonitor")["metadata"]["labels"]
    assert labels["release"] == "prometheus"
    assert labels["app.kubernetes.io/name"] == "outfeed"


@pytest.mark.parametrize(
    ("is_known", "is_wanted", "leftovers"), [(True, True, 0), (True, False, 1), (False, True, 0), (False, False, 0)]
)
def test_disabled_service_monitor_is_marked_for_deletion_if_its_crd_exists(is_known, is_wanted, leftovers):
    chosen = settings(monitoring={"serviceMonitor": is_wanted})
    assert len(service_leftovers(outfeed(), chosen, monitoring=is_known)) == leftovers
