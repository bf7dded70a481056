"""The operator can read the settings that the chart writes."""

import pytest

from forebay_operator.settings import Settings, read_settings
from integration.chart.samples import PODS, SAMPLES, SPREAD, rendered
from support.common.environment import VERSION
from support.kube.helm_chart import of_kind

pytestmark = pytest.mark.slow


def settings_of(sample, directory) -> Settings:
    (body,) = (each for each in of_kind(rendered(sample), "ConfigMap") if "settings.yaml" in each["data"])
    path = directory / "settings.yaml"
    path.write_text(body["data"]["settings.yaml"])
    return read_settings(path)


@pytest.mark.parametrize("sample", SAMPLES)
def test_operator_can_parse_the_rendered_settings(sample, tmp_path):
    assert settings_of(sample, tmp_path)


def test_managed_namespaces_default_to_the_release_namespace(tmp_path):
    settings = settings_of("defaults", tmp_path)
    assert settings.namespaces == ("system",)
    assert not settings.cluster_wide


def test_namespace_and_leader_election_values_reach_the_operator_settings(tmp_path):
    assert settings_of("namespaces", tmp_path).namespaces == ("news", "more-news")
    assert settings_of("cluster-wide", tmp_path).cluster_wide
    assert settings_of("leader-election", tmp_path).leader_election


def test_services_get_the_operators_own_image(tmp_path):
    image = settings_of("everything", tmp_path).image
    assert image.name == f"localhost/forebay@sha256:{'0' * 64}"
    assert image.pull_policy == "Always"
    assert image.pull_secrets == ("registry",)


def test_pod_values_reach_the_operator_settings(tmp_path):
    settings = settings_of("everything", tmp_path)
    assert settings.service.resources == PODS["resources"]
    assert settings.valkey.resources == {"requests": {"cpu": "50m"}}
    for pods in (settings.service, settings.valkey):
        assert pods.tolerations == tuple(PODS["tolerations"])
        assert pods.topology_spread == (SPREAD,)
        assert pods.storage_class == "fast"


def test_spark_values_reach_the_operator_settings(tmp_path):
    spark = settings_of("everything", tmp_path).spark
    assert spark.image is not None
    assert (spark.image.name, spark.image.pull_policy) == ("example.com/spark:1", "Always")
    assert (spark.image.pull_secrets, spark.version) == (("registry",), "4.3.1")
    assert spark.affinity == PODS["affinity"]
    default = settings_of("defaults", tmp_path).spark
    assert default.image is not None
    assert (default.image.name, default.service_account) == (f"localhost/forebay-spark:{VERSION}", "it-forebay-spark")


def test_service_monitors_can_be_disabled(tmp_path):
    assert not settings_of("little", tmp_path).monitoring.service_monitor


def test_monitoring_labels_reach_the_operator_settings(tmp_path):
    assert settings_of("monitoring", tmp_path).monitoring.labels == {"release": "prometheus"}


@pytest.mark.parametrize(("sample", "level"), [("defaults", None), ("everything", "debug")])
def test_log_level_reaches_the_operator_and_its_settings(sample, level, tmp_path):
    [deployment] = of_kind(rendered(sample), "Deployment")
    [container] = deployment["spec"]["template"]["spec"]["containers"]
    assert {each["name"]: each.get("value") for each in container["env"]}.get("FOREBAY_LOG_LEVEL") == level
    assert settings_of(sample, tmp_path).log_level == level
