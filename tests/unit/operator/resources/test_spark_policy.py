"""The NetworkPolicy of a Compaction's runs, and the probe that shows whether an executor has registered."""

import pytest

from forebay_operator.resources import spark_application, spark_policy
from support.kube.compaction_objects import compaction, spark_run, spark_settings
from support.kube.operator_objects import settings
from support.kube.policy_peers import DEFAULT_MONITORS

UI = {"spark.ui.enabled": "true"}
EXPORTER = "-Xss2m -javaagent:/opt/jmx_prometheus_javaagent-1.0.jar="
MONITOR = {"podSelector": {"matchLabels": {"app": "monitor"}}}
NARROWED = settings(networkPolicy={"metrics": [MONITOR]})
ARCHIVE = {"job": "archive", "targetRef": {"kind": "Store", "name": "shop"}, "output": "s3a://lake/shop"}


def open_ports(chosen=None, **spec):
    """Return the peers by port, for all but the rule for the run's own pods."""
    _, *rules = spark_policy(compaction(**spec), chosen or settings())["spec"]["ingress"]
    return {rule["ports"][0]["port"]: rule.get("from") for rule in rules}


def test_spill_compaction_admits_only_its_own_pods():
    policy = spark_policy(compaction(), settings())["spec"]
    assert policy["ingress"] == [{"from": [{"podSelector": policy["podSelector"]}]}]
    application = spark_application(spark_run(), spark_settings())["spec"]
    for part in ("driver", "executor"):
        assert (
            policy["podSelector"]["matchLabels"].items() <= application[part]["template"]["metadata"]["labels"].items()
        )


@pytest.mark.parametrize(
    ("conf", "ports"),
    [
        (UI, [4040]),
        ({"spark.ui.enabled": "True", "spark.ui.port": "4045"}, [4045]),
        ({"spark.ui.port": "4045"}, []),
        (UI | {"spark.ui.port": "0"}, []),
        (UI | {"spark.ui.port": "70000"}, []),
        (UI | {"spark.ssl.enabled": "true"}, [4040, 4440]),
        (UI | {"spark.ssl.ui.enabled": "true", "spark.ssl.ui.port": "8443"}, [4040, 8443]),
        ({"spark.kubernetes.executor.annotation.prometheus.io/port": "8090"}, [8090]),
        ({"spark.driver.extraJavaOptions": f"{EXPORTER}8090:/etc/jmx.yaml"}, [8090]),
        ({"spark.executor.extraJavaOptions": f"{EXPORTER}0.0.0.0:8091:/etc/jmx.yaml"}, [8091]),
        ({"spark.executor.extraJavaOptions": f"{EXPORTER}[::]:8092:/etc/jmx.yaml"}, [8092]),
        ({"spark.driver.extraJavaOptions": "-Dcom.sun.management.jmxremote.port=9010"}, [9010]),
        ({"spark.executorEnv.JAVA_TOOL_OPTIONS": f"{EXPORTER}8093:/etc/jmx.yaml"}, [8093]),
        ({"spark.kubernetes.driverEnv.JDK_JAVA_OPTIONS": f"{EXPORTER}8094:/etc/jmx.yaml"}, [8094]),
        ({"spark.driver.port": "7000", "spark.blockManager.port": "7001"}, []),
    ],
)
def test_configured_ui_and_metrics_ports_stay_reachable(conf, ports):
    assert open_ports(sparkConf=conf) == dict.fromkeys(ports, DEFAULT_MONITORS)


def test_port_in_the_pods_scrape_annotation_stays_reachable():
    assert open_ports(pod={"annotations": {"prometheus.io/port": "8090"}}) == {8090: DEFAULT_MONITORS}


@pytest.mark.parametrize("variable", ["JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS"])
def test_port_in_the_java_options_of_the_pods_environment_stays_reachable(variable):
    assert open_ports(pod={"env": [{"name": variable, "value": f"{EXPORTER}8090:/etc/jmx.yaml"}]}) == {
        8090: DEFAULT_MONITORS
    }


def test_ui_of_a_run_with_credentials_for_a_service_stays_closed():
    assert open_ports(**ARCHIVE, archive={"queues": ["orders"]}, sparkConf=UI) == {}


@pytest.mark.parametrize(
    "spec", [{"sparkConf": UI}, ARCHIVE | {"archive": {"queues": ["orders"], "interval": "10s"}}], ids=["ui", "status"]
)
def test_chart_value_for_metrics_narrows_the_open_port(spec):
    [peers] = open_ports(NARROWED, **spec).values()
    assert peers == [{"podSelector": {"matchLabels": {"app.kubernetes.io/part-of": "forebay"}}}, MONITOR]


@pytest.mark.parametrize(("given", "port"), [(None, 7079), ("7100", 7100), ("0", None)])
def test_executor_is_probed_on_the_port_of_its_block_manager(given, port):
    conf = {"spark.blockManager.port": given} if given else {}
    spec = spark_application(spark_run(compaction(sparkConf=conf)), spark_settings())["spec"]
    [container] = spec["executor"]["template"]["spec"]["containers"]
    assert container.get("readinessProbe", {}).get("tcpSocket", {}).get("port") == port
    assert spec["sparkConf"]["spark.blockManager.port"] == str(port or 0)
