import re

import pytest
from kubeflow_spark_api.models.spark_v1beta2_spark_application import SparkV1beta2SparkApplication

from forebay_operator.resources import spark_application
from support.kube.compaction_objects import compaction, spark_run, spark_settings
from support.kube.operator_objects import PASSWORD, UID, external_spill, outfeed

JOBS = ("compact-spill", "compact-outcomes", "feed-report", "verify-messages")
PARTS = ("driver", "executor")


def build_application(chosen=None, target=None, **spec):
    return spark_application(spark_run(compaction(**spec), target), chosen or spark_settings())


def template(body, part="driver"):
    return body["spec"][part]["template"]


def mounts(body, part="driver"):
    (container,) = template(body, part)["spec"]["containers"]
    return {each["mountPath"]: each for each in container["volumeMounts"]}


def claims(body, part="driver"):
    """Return the claim names by mount path."""
    sources = {each["name"]: each for each in template(body, part)["spec"]["volumes"]}
    found = {path: sources[each["name"]].get("persistentVolumeClaim") for path, each in mounts(body, part).items()}
    return {path: claim["claimName"] for path, claim in found.items() if claim}


@pytest.mark.parametrize("job", JOBS)
def test_spark_application_round_trips_through_the_kubeflow_model(job):
    """The model recognizes every field and its type."""
    body = build_application(job=job, volumes=[{"claim": "reports", "path": "/reports", "readOnly": True}])
    model = SparkV1beta2SparkApplication.from_dict(body)
    assert model is not None
    assert model.to_dict() == body


def test_longest_spark_application_name_is_a_valid_rfc_1035_label():
    body = spark_application(spark_run(compaction("n" * 40)), spark_settings())
    assert re.fullmatch(r"[a-z]([-a-z0-9]*[a-z0-9])?", body["metadata"]["name"])
    assert len(body["metadata"]["name"]) <= 63
    assert build_application()["metadata"]["name"] == "nightly-1-202611280300"


def test_spark_application_is_owned_by_its_compaction():
    (owner,) = build_application()["metadata"]["ownerReferences"]
    assert (owner["kind"], owner["name"], owner["controller"]) == ("Compaction", "nightly", True)
    assert "finalizers" not in build_application()["metadata"]


def test_spark_application_is_annotated_with_due_time_trigger_and_generation():
    assert build_application()["metadata"]["annotations"] == {
        "forebay.dev/due": "2026-11-28T03:00:00Z",
        "forebay.dev/trigger": "Schedule",
        "forebay.dev/generation": "1",
    }


def test_spill_job_arguments_include_the_url_file_and_service_uid():
    assert build_application()["spec"]["arguments"] == [
        *("compact-spill", "--url-file", "/etc/forebay/spill/url", "--service", "outfeed", "--uid", "0f-1"),
        *("--figures", "/dev/termination-log"),
    ]


def test_compaction_limits_are_passed_as_job_arguments():
    arguments = build_application(limits={"maxAge": "10d", "maxSize": "1GB"})["spec"]["arguments"]
    assert arguments[7:11] == ["--max-age", "10d", "--max-bytes", "1GB"]


@pytest.mark.parametrize("value", [True, False])
def test_keep_message_ids_is_passed_only_if_true(value: bool) -> None:
    assert ("--keep-message-ids" in build_application(keepMessageIds=value)["spec"]["arguments"]) is value


@pytest.mark.parametrize("part", PARTS)
def test_spill_url_secret_is_mounted_in_the_driver_and_executors(part):
    target = external_spill(urlFrom={"secretRef": {"name": "redis", "key": "address"}})
    body = build_application(target=target)
    assert mounts(body, part)["/etc/forebay/spill"]["readOnly"]
    (volume,) = [each for each in template(body, part)["spec"]["volumes"] if "secret" in each]
    assert volume["secret"]["items"] == [{"key": "address", "path": "url"}]
    assert PASSWORD not in str(body)


def test_spill_url_without_a_password_is_passed_as_an_argument():
    body = build_application(target=external_spill(url="redis://redis.example"))
    assert body["spec"]["arguments"][1:3] == ["--url", "redis://redis.example"]
    assert "/etc/forebay/spill" not in mounts(body)


@pytest.mark.parametrize(
    ("job", "arguments"),
    [
        ("compact-outcomes", ["--outcomes", "/var/lib/forebay/outfeed/news.hub/outcomes", "--to", "/mnt/outcomes"]),
        ("feed-report", ["--outcomes", "/mnt/outcomes", "--to", "/mnt/hub.html"]),
        ("verify-messages", ["--data", "/var/lib/forebay/outfeed/news.hub"]),
    ],
)
def test_outfeed_job_arguments_include_its_input_and_output_paths(job, arguments):
    assert build_application(job=job, output="/mnt")["spec"]["arguments"][1:-2] == arguments


@pytest.mark.parametrize("part", PARTS)
def test_outfeed_job_mounts_the_outfeed_volume_and_runs_on_the_same_node(part):
    body = build_application(job="compact-outcomes", volumes=[{"claim": "reports", "path": "/reports"}])
    assert claims(body, part) == {"/var/lib/forebay": "data-hub-outfeed-0", "/reports": "reports"}
    (term,) = template(body, part)["spec"]["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert term["topologyKey"] == "kubernetes.io/hostname"
    assert term["labelSelector"]["matchLabels"] == {
        "app.kubernetes.io/name": "outfeed",
        "app.kubernetes.io/instance": "hub",
        "app.kubernetes.io/part-of": "forebay",
    }


def test_verify_job_mounts_the_data_volume_read_only():
    assert mounts(build_application(job="verify-messages"))["/var/lib/forebay"]["readOnly"]
    assert "readOnly" not in mounts(build_application(job="compact-outcomes"))["/var/lib/forebay"]


def test_spark_pods_keep_the_affinity_from_the_operator_settings():
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    theirs = {"topologyKey": "zone"}
    chosen = spark_settings(affinity={"nodeAffinity": {"a": 1}, "podAffinity": {required: [theirs], "b": 2}})
    affinity = template(build_application(chosen, job="verify-messages"))["spec"]["affinity"]
    assert affinity["nodeAffinity"] == {"a": 1}
    assert affinity["podAffinity"]["b"] == 2
    assert affinity["podAffinity"][required][0] == theirs
    assert len(affinity["podAffinity"][required]) == 2
    assert template(build_application(chosen))["spec"]["affinity"] == chosen.spark.affinity


@pytest.mark.parametrize("part", PARTS)
def test_spark_pods_have_run_and_network_policy_labels(part):
    labels = template(build_application(), part)["metadata"]["labels"]
    assert labels["forebay.dev/run"] == "nightly-1-202611280300"
    assert labels["app.kubernetes.io/component"] == part
    assert labels["forebay.dev/uid"] == UID
    assert labels["app.kubernetes.io/managed-by"] == "forebay-operator"
    assert labels["app.kubernetes.io/part-of"] == "forebay"


@pytest.mark.parametrize("part", PARTS)
def test_pod_template_uses_the_container_name_that_spark_expects(part):
    (container,) = template(build_application(), part)["spec"]["containers"]
    assert container["name"] == f"spark-kubernetes-{part}"
    assert container["terminationMessagePolicy"] == "FallbackToLogsOnError"
    assert "command" not in container
    assert "image" not in container


def test_only_the_driver_has_api_server_credentials():
    body = build_application()
    assert body["spec"]["driver"]["serviceAccount"] == "forebay-spark"
    tokens = [template(body, part)["spec"]["automountServiceAccountToken"] for part in PARTS]
    assert tokens == [True, False]


def test_driver_and_executor_sizes_come_from_the_compaction_spec():
    body = build_application(
        driver={"cores": 2, "memory": "2GiB"},
        executor={"instances": 3, "cores": 4, "coreRequest": "1", "memory": "1GiB"},
    )
    driver, executor = ({k: v for k, v in body["spec"][part].items() if k != "template"} for part in PARTS)
    assert driver == {"cores": 2, "coreRequest": "100m", "memory": "2048m", "serviceAccount": "forebay-spark"}
    assert executor == {"cores": 4, "coreRequest": "1", "memory": "1024m", "instances": 3}


def test_a_failed_run_is_tried_again_a_bounded_number_of_times():
    policy = build_application(retries=5)["spec"]["restartPolicy"]
    assert (policy["type"], policy["onFailureRetries"], policy["onSubmissionFailureRetries"]) == ("OnFailure", 5, 3)
    assert policy["onFailureRetryInterval"] > 0
    assert policy["onSubmissionFailureRetryInterval"] > 0


def test_spark_application_ttl_comes_from_history_keep():
    assert build_application(history={"keep": "2d"})["spec"]["timeToLiveSeconds"] == 172_800


def test_spark_network_policy_feature_step_is_excluded_by_default():
    step = "org.apache.spark.deploy.k8s.features.NetworkPolicyFeatureStep"
    key = "spark.kubernetes.driver.pod.excludedFeatureSteps"
    assert build_application()["spec"]["sparkConf"][key] == step
    assert build_application(sparkConf={key: ""})["spec"]["sparkConf"][key] == ""


def test_spec_overrides_the_default_spark_image_and_version():
    chosen = spark_settings(
        version="4.2.0", image={"name": "a", "pullPolicy": "Always", "pullSecrets": ["registry"]}, serviceAccount="sa"
    )
    spec = build_application(chosen)["spec"]
    assert (spec["image"], spec["sparkVersion"], spec["driver"]["serviceAccount"]) == ("a", "4.2.0", "sa")
    assert (spec["imagePullPolicy"], spec["imagePullSecrets"]) == ("Always", ["registry"])
    spec = build_application(chosen, image="b", sparkVersion="4.3.1")["spec"]
    assert (spec["image"], spec["sparkVersion"]) == ("b", "4.3.1")


def test_feed_report_file_is_named_after_its_outfeed():
    body = spark_application(spark_run(compaction(job="feed-report"), outfeed("east")), spark_settings())
    assert body["spec"]["arguments"][4] == "/var/lib/forebay/reports/east.html"


@pytest.mark.parametrize(("address", "family"), [("192.0.2.5", None), ("2001:db8::5", "IPv6")])
def test_service_of_the_driver_has_the_address_family_of_pods(monkeypatch, address, family):
    monkeypatch.setenv("POD_IP", address)
    configuration = spark_application(spark_run(), spark_settings())["spec"]["sparkConf"]
    assert configuration.get("spark.kubernetes.driver.service.ipFamilies") == family


@pytest.mark.parametrize("key", ["spark.authenticate", "spark.network.crypto.enabled"])
def test_traffic_between_driver_and_executors_is_protected_unless_the_user_declines(key):
    assert build_application()["spec"]["sparkConf"][key] == "true"
    assert build_application(sparkConf={key: "false"})["spec"]["sparkConf"][key] == "false"


@pytest.mark.parametrize(
    ("spec", "operator_version", "has_gcm"),
    [
        ({}, "4.3.0", True),
        ({}, "4.1.1", False),
        ({"image": "own:1"}, "4.3.0", False),
        ({"image": "own:1", "sparkVersion": "4.2.0"}, "4.3.0", False),
        ({"image": "own:1", "sparkVersion": "4.10.0"}, "4.1.1", True),
    ],
)
def test_gcm_is_used_only_if_the_image_is_known_to_support_it(spec, operator_version, has_gcm):
    settings = spark_settings(version=operator_version)
    configuration = spark_application(spark_run(compaction(**spec)), settings)["spec"]["sparkConf"]
    assert configuration.get("spark.network.crypto.cipher") == ("AES/GCM/NoPadding" if has_gcm else None)
    assert configuration.get("spark.network.crypto.authEngineVersion") == ("2" if has_gcm else None)
