"""Per-resource settings of pods, Services and volumes."""

from dataclasses import replace

import pytest

from forebay.api.manifests import read_object
from forebay.api.v1alpha1.workload import PodOptions
from forebay.cli.kubectl.restore import RestoreTarget, restore_pod
from forebay_operator.resources import purge_job, spark_application, spark_job
from forebay_operator.resources.backup import backup_job
from forebay_operator.resources.labels import labels
from forebay_operator.resources.spark_pods import COMPONENT, PASSWD
from forebay_operator.resources.spark_run import RUN
from support.common.manifests import manifest
from support.kube import operator_objects as make
from support.kube.compaction_objects import compaction, spark_run, spark_settings
from support.kube.compaction_objects import run as run_record
from support.kube.operator_objects import POD_OPTIONS, find_one, pod_spec, settings

pytestmark = pytest.mark.slow

SERVICES = {
    "hub-outfeed": lambda chosen=None, **spec: make.objects_of_outfeed(make.outfeed(**spec), chosen),
    "shop-store": lambda chosen=None, **spec: make.objects_of_store(make.store(**spec), chosen),
    "swarm-announcer": lambda chosen=None, **spec: make.objects_of_announcer(make.announcer(**spec), chosen),
    "chat-router": lambda chosen=None, **spec: make.objects_of_router(make.listening_router(**spec), chosen),
    "press-conduitnode": lambda chosen=None, **spec: make.objects_of_conduitnode(make.conduitnode(**spec), chosen),
}
PLACEMENT = ("nodeSelector", "affinity", "tolerations", "topologySpreadConstraints", "priorityClassName")
ALWAYS = {"runAsNonRoot": True, "fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": {"type": "RuntimeDefault"}}
SPREAD = {"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "DoNotSchedule"}
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
BUCKET = {"location": "s3://backups/shop", "objectStorage": {"secretRef": {"name": "lake"}}}
LEVEL = "FOREBAY_LOG_LEVEL"
PRIVATE_CA = {"caFrom": {"configMapRef": {"name": "company"}}}


def backup_template(pod, chosen):
    target = {"kind": "Store", "name": "shop"}
    backup = make.resource("ScheduledBackup", "daily", targetRef=target, schedule="@daily", pod=pod, **BUCKET)
    return backup_job(backup, make.store(), run_record(), chosen)["spec"]["template"]


def template_of(kind, pod):
    if kind == "backup":
        return backup_template(pod, settings())
    if kind == "restore":
        return find_one(SERVICES["shop-store"](pod=pod, restoreFrom=BUCKET), "StatefulSet")["spec"]["template"]
    if kind == "kubectl":
        return restore_pod(RestoreTarget("Store", "shop"), {"image": {"name": "a"}}, make.store(pod=pod).spec.pod)
    if kind == "valkey":
        return find_one(make.objects_of_valkey(make.managed_spill(pod=pod)), "StatefulSet")["spec"]["template"]
    if kind == "purge":
        return purge_job(make.external_spill(url="redis://a", purgePod=pod), "Outfeed", make.UID, settings())["spec"][
            "template"
        ]
    if kind == "job":
        return spark_job(spark_run(compaction(pod=pod)), spark_settings())["spec"]["template"]
    if kind in ("driver", "executor"):
        return spark_application(spark_run(compaction(pod=pod)), spark_settings())["spec"][kind]["template"]
    return find_one(SERVICES[kind](pod=pod), "StatefulSet")["spec"]["template"]


CALLERS = [*SERVICES, "backup", "restore", "purge", "job", "driver", "executor"]
each_pod = pytest.mark.parametrize("kind", [*CALLERS, "valkey", "kubectl"])


@each_pod
def test_every_option_reaches_the_pod(kind):
    assert {*POD_OPTIONS, "resources", "env", "caFrom", "serviceAccountName"} == {
        field.alias for field in PodOptions.model_fields.values()
    }
    template = template_of(kind, POD_OPTIONS)
    for field in PLACEMENT:
        assert template["spec"][field] == POD_OPTIONS[field]
    for field in ("labels", "annotations"):
        assert POD_OPTIONS[field].items() <= template["metadata"][field].items()
    assert template["spec"]["securityContext"] == ALWAYS | POD_OPTIONS["securityContext"]


@each_pod
def test_empty_pod_options_leave_the_pod_template_unchanged(kind):
    assert template_of(kind, {}) == template_of(kind, None)


@each_pod
def test_an_empty_security_context_leaves_the_user_to_the_platform(kind):
    pod = template_of(kind, {"securityContext": {}})["spec"]
    assert pod["securityContext"] == ALWAYS
    assert {volume["secret"]["defaultMode"] for volume in pod["volumes"] if "secret" in volume} <= {0o444}


def test_the_operators_security_context_is_the_default_of_all_pods():
    chosen = settings(podSecurityContext={})
    templates = make.pod_templates(make.all_objects(chosen=chosen))
    templates["spark"] = spark_job(spark_run(), chosen)["spec"]["template"]
    assert all(each["spec"]["securityContext"] == ALWAYS for each in templates.values())
    assert purge_job(make.managed_spill(), "Outfeed", make.UID, chosen)["metadata"]["name"] in templates


def test_pod_option_overrides_only_the_matching_operator_default():
    chosen = settings(service={"nodeSelector": {"a": "b"}, "tolerations": [{"key": "c"}], "priorityClassName": "low"})
    pod = pod_spec(SERVICES["shop-store"](chosen, pod={"nodeSelector": {"d": "e"}, "tolerations": []}))
    assert (pod["nodeSelector"], pod.get("tolerations"), pod["priorityClassName"]) == ({"d": "e"}, None, "low")


def test_a_spread_constraint_counts_the_pods_of_its_resource():
    spec = find_one(SERVICES["chat-router"](pod={"topologySpreadConstraints": [SPREAD]}), "StatefulSet")["spec"]
    assert spec["template"]["spec"]["topologySpreadConstraints"] == [SPREAD | {"labelSelector": spec["selector"]}]


@pytest.mark.parametrize("key", [*labels(make.store(), "store"), COMPONENT, RUN, "statefulset.kubernetes.io/pod-name"])
def test_labels_that_select_pods_are_rejected(key):
    [violation] = read_object(manifest("Store", "shop", {"pod": {"labels": {key: "x"}}})).violations
    assert str(violation) == f"spec.pod.labels: '{key}' is reserved for the operator; use another key"


def test_misspelled_affinity_field_is_rejected_with_a_suggestion():
    [violation] = read_object(manifest("Store", "shop", {"pod": {"affinity": {"nodeAfinity": {}}}})).violations
    assert str(violation) == "spec.pod.affinity.nodeAfinity: is an unknown field; did you mean nodeAffinity?"


@pytest.mark.parametrize("pod", [None, {"affinity": POD_OPTIONS["affinity"]}])
def test_replicas_of_a_mirrored_store_prefer_separate_nodes(pod):
    spec = find_one(SERVICES["shop-store"](mirrors=2, pod=pod), "StatefulSet")["spec"]
    term = {"labelSelector": spec["selector"], "topologyKey": "kubernetes.io/hostname"}
    apart = {"podAntiAffinity": {PREFERRED: [{"weight": 100, "podAffinityTerm": term}]}}
    assert spec["template"]["spec"]["affinity"] == (pod["affinity"] if pod else {}) | apart


@pytest.mark.parametrize("pod", [{"affinity": {"podAntiAffinity": {}}}, {"topologySpreadConstraints": [SPREAD]}])
def test_custom_placement_rules_replace_the_default_anti_affinity(pod):
    assert pod_spec(SERVICES["shop-store"](mirrors=2, pod=pod)).get("affinity") == pod.get("affinity")


def test_a_job_on_an_outfeed_shares_its_user_and_tolerations():
    run = spark_run(compaction(job="compact-outcomes"))
    run = replace(run, target=make.outfeed(pod=POD_OPTIONS))
    pod = spark_job(run, spark_settings())["spec"]["template"]["spec"]
    assert pod["securityContext"] == ALWAYS | POD_OPTIONS["securityContext"]
    assert pod["tolerations"] == POD_OPTIONS["tolerations"]
    assert "nodeSelector" not in pod


def test_spark_pod_gets_a_passwd_entry_for_a_custom_user_id():
    template = template_of("job", {"securityContext": {"runAsUser": 2000}})
    assert template["metadata"]["annotations"][PASSWD].startswith("forebay:x:2000:0:")
    assert "/etc/passwd" in [each["mountPath"] for each in template["spec"]["containers"][0]["volumeMounts"]]


def test_the_storage_class_of_a_resource_replaces_the_default():
    chosen = settings(service={"storageClass": "slow"}, valkey={"storageClass": "slow"})
    built = [SERVICES[name](chosen, storage={"storageClassName": "fast"}) for name in list(SERVICES)[:3]]
    for objects in (*built, make.objects_of_valkey(make.managed_spill(storageClassName="fast"), chosen)):
        assert find_one(objects, "StatefulSet")["spec"]["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "fast"


@pytest.mark.parametrize("name", SERVICES)
def test_an_exposed_service_admits_external_clients_and_restarts_nothing(name):
    objects = SERVICES[name](service={"type": "LoadBalancer", "annotations": {"lb": "internal"}})
    service = find_one(objects, "Service", name)
    assert (service["spec"]["type"], service["metadata"]["annotations"]) == ("LoadBalancer", {"lb": "internal"})
    assert find_one(objects, "Service", f"{name}-pods")["spec"]["type"] == "ClusterIP"
    assert "from" not in find_one(objects, "NetworkPolicy")["spec"]["ingress"][0]
    assert find_one(objects, "StatefulSet") == find_one(SERVICES[name](), "StatefulSet")


@pytest.mark.parametrize(("type_", "policy"), [("ClusterIP", None), ("NodePort", "Local")])
@pytest.mark.parametrize(
    ("kind", "name"),
    [("swarm-announcer", "swarm-announce"), ("chat-router", "chat-links"), ("press-conduitnode", "press-conduit-0")],
)
def test_the_type_of_an_external_service_can_be_chosen(kind, name, type_, policy):
    spec = find_one(SERVICES[kind](externalService={"type": type_}), "Service", name)["spec"]
    assert (spec["type"], spec.get("externalTrafficPolicy")) == (type_, policy)


@each_pod
def test_account_and_variables_reach_the_pod(kind):
    variable = {"name": "HTTPS_PROXY", "value": "http://proxy.example:3128"}
    pod = template_of(kind, {"serviceAccountName": "own", "env": [variable]})["spec"]
    assert pod["serviceAccountName"] == "own"
    assert variable in pod["containers"][0]["env"]


def test_own_account_of_a_mirrored_store_may_hold_the_lease():
    objects = SERVICES["shop-store"](mirrors=1, pod={"serviceAccountName": "own"})
    assert [each["name"] for each in find_one(objects, "RoleBinding")["subjects"]] == ["shop-store", "own"]


def test_both_engines_apply_cpu_limits():
    run = spark_run(compaction(driver={"coreLimit": "1"}, executor={"coreLimit": "2"}))
    application = spark_application(run, spark_settings())["spec"]
    [container] = spark_job(run, spark_settings())["spec"]["template"]["spec"]["containers"]
    assert (application["driver"]["coreLimit"], application["executor"]["coreLimit"]) == ("1", "2")
    assert container["resources"]["limits"]["cpu"] == "1"


@pytest.mark.parametrize("kind", CALLERS)
def test_every_container_trusts_the_private_ca(kind):
    pod = template_of(kind, PRIVATE_CA)["spec"]
    merging, *others = [*pod["initContainers"], *pod["containers"]]
    assert merging["image"]
    assert "company" in [volume["configMap"]["name"] for volume in pod["volumes"] if "configMap" in volume]
    bundles = merging["volumeMounts"][0]
    for container in others:
        assert bundles | {"readOnly": True} in container["volumeMounts"]
        assert {"name": "SSL_CERT_FILE", "value": f"{bundles['mountPath']}/bundle.pem"} in container["env"]


def test_private_ca_keeps_the_users_java_options():
    pod = template_of("executor", PRIVATE_CA | {"env": [{"name": "JDK_JAVA_OPTIONS", "value": "-Da=b"}]})["spec"]
    assert pod["containers"][0]["env"][0]["value"].endswith("bundle.p12 -Da=b")


def test_init_container_of_an_executor_has_its_cpu_limit():
    run = spark_run(compaction(pod=PRIVATE_CA, executor={"coreLimit": "2"}))
    [init] = spark_application(run, spark_settings())["spec"]["executor"]["template"]["spec"]["initContainers"]
    assert init["resources"]["limits"]["cpu"] == "2"


def test_backups_and_purges_have_the_cpu_limit_of_the_chart():
    chosen = settings(service={"resources": {"limits": {"cpu": 2}}})
    purge = purge_job(make.managed_spill(), "Outfeed", make.UID, chosen)["spec"]["template"]
    for template in (purge, backup_template(None, chosen)):
        assert template["spec"]["containers"][0]["resources"]["limits"]["cpu"] == 2


def test_backups_restores_and_compactions_read_the_same_keys_of_a_secret():
    run = spark_run(compaction(job="feed-report", output="s3://lake/hub", objectStorage=BUCKET["objectStorage"]))
    [job] = spark_job(run, spark_settings())["spec"]["template"]["spec"]["containers"]
    [backup] = template_of("backup", None)["spec"]["containers"]
    [restore] = template_of("restore", None)["spec"]["initContainers"]
    assert job["envFrom"] == backup["envFrom"] == restore["envFrom"]
    assert job["env"] == backup["env"] == restore["env"] == [{"name": "ca.crt"}]


BALANCER = {"loadBalancerSourceRanges": ["192.0.2.0/24", "2001:db8::/32"], "loadBalancerClass": "example.com/internal"}


@pytest.mark.parametrize("name", SERVICES)
def test_source_ranges_and_class_reach_every_load_balancer(name):
    external = {} if name == "hub-outfeed" else {"externalService": BALANCER}
    objects = SERVICES[name](service={"type": "LoadBalancer", **BALANCER}, **external)
    balancers = [each["spec"] for each in objects if each["kind"] == "Service" and each["spec"]["type"] != "ClusterIP"]
    assert len(balancers) == 1 + len(external)
    assert all(BALANCER.items() <= spec.items() for spec in balancers)


@pytest.mark.parametrize(("pod", "level"), [({}, "debug"), ({"env": [{"name": LEVEL, "value": "error"}]}, "error")])
def test_log_level_of_the_chart_applies_unless_the_resource_sets_one(pod, level):
    objects = SERVICES["shop-store"](settings(logLevel="debug"), pod=pod)
    [container] = pod_spec(objects)["containers"]
    assert container["env"] == [{"name": LEVEL, "value": level}]
