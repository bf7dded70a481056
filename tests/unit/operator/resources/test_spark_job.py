from forebay_operator.resources import spark_job
from support.kube.compaction_objects import compaction, spark_run, spark_settings
from support.kube.operator_objects import container, pod_spec


def build_job(chosen=None, **spec):
    return spark_job(spark_run(compaction(engine="Job", **spec)), chosen or spark_settings())


def test_job_engine_runs_spark_submit_in_local_mode():
    command = container([build_job(driver={"cores": 2, "memory": "2GiB"})], "Job")["command"]
    assert command[:5] == ["/opt/spark/bin/spark-submit", "--master", "local[2]", "--driver-memory", "2048m"]
    assert command[-10:-2] == [
        *("local:///opt/forebay/jobs.py", "compact-spill", "--url-file", "/etc/forebay/spill/url"),
        *("--service", "outfeed", "--uid", "0f-1"),
    ]


def test_spark_conf_is_passed_to_spark_submit_and_overrides_defaults():
    command = container([build_job(sparkConf={"spark.a": "b c", "spark.local.dir": "/mnt"})], "Job")["command"]
    assert command[command.index("spark.a=b c") - 1 :][:2] == ["--conf", "spark.a=b c"]
    assert "spark.local.dir=/mnt" in command
    assert "spark.local.dir=/var/data" not in command


def test_spark_listens_only_on_loopback():
    command = container([build_job()], "Job")["command"]
    assert {"spark.driver.bindAddress=127.0.0.1", "spark.driver.host=127.0.0.1"} <= set(command)


def test_spark_job_has_no_api_server_credentials():
    spec = pod_spec([build_job()], "Job")
    assert spec["automountServiceAccountToken"] is False
    assert "serviceAccountName" not in spec


def test_spark_job_memory_is_the_heap_plus_python_overhead():
    small = container([build_job(driver={"memory": "512MiB"})], "Job")["resources"]
    assert small == {"requests": {"cpu": "100m", "memory": "896Mi"}, "limits": {"memory": "896Mi"}}
    large = container([build_job(driver={"memory": "10GiB"})], "Job")["resources"]
    assert large["limits"]["memory"] == "14Gi"


def test_spark_job_has_a_retry_limit_a_deadline_and_a_ttl():
    spec = build_job(retries=4, deadline="30m", history={"keep": "1d"})["spec"]
    assert (spec["backoffLimit"], spec["activeDeadlineSeconds"]) == (4, 1800)
    assert spec["ttlSecondsAfterFinished"] == 86_400
    assert spec["template"]["spec"]["restartPolicy"] == "Never"


def test_spark_job_does_not_count_pod_disruption_as_a_failure():
    assert build_job()["spec"]["podFailurePolicy"]["rules"] == [
        {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}
    ]


def test_spark_job_image_and_pull_secrets_come_from_the_operator_settings():
    chosen = spark_settings(image={"name": "a", "pullPolicy": "Always", "pullSecrets": ["registry"]})
    assert container([build_job(chosen)], "Job")["image"] == "a"
    assert container([build_job(chosen)], "Job")["imagePullPolicy"] == "Always"
    assert pod_spec([build_job(chosen)], "Job")["imagePullSecrets"] == [{"name": "registry"}]


def test_spark_job_has_the_run_name_and_trigger_annotation():
    assert build_job()["metadata"]["annotations"]["forebay.dev/trigger"] == "Schedule"
    assert build_job()["metadata"]["name"] == "nightly-1-202611280300"
