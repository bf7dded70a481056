"""Finds the ports on which the pods of a Compaction's runs listen."""

import re
from collections.abc import Iterator

from forebay.api.v1alpha1 import CompactionSpec

BLOCK_MANAGER, BLOCK_MANAGER_PORT = "spark.blockManager.port", "7079"
"""The Spark property for the block manager's port, and its value.

Spark declares this port in an executor's pod, but listens on a random one unless it is configured.
"""
UI_PORT, UI_TLS_OFFSET = 4040, 400
"""The default port of the Spark UI, and the offset from it to the UI's TLS port."""
MAX_PORT = 65535
SCRAPED_PORT = "prometheus.io/port"
_JAVA_OPTIONS = re.compile(
    r"spark\.(driver|executor)\.(extra|default)JavaOptions"
    r"|(spark\.(executorEnv|kubernetes\.driverEnv)\.)?(JDK_JAVA|JAVA_TOOL|_JAVA)_OPTIONS"
)
"""A pattern for the names of the Spark properties and environment variables from which Java takes options."""
_ANNOTATION = re.compile(
    rf"spark\.kubernetes\.(driver|driver\.service|executor)\.annotation\.{re.escape(SCRAPED_PORT)}"
)
_JAVA_PORT = re.compile(
    r"-javaagent:\S*?\.jar=(?:[^\s:\[]+:|\[\S*?\]:)??(\d+):"  # Prometheus's JMX exporter: [HOST:]PORT:FILE
    r"|-Dcom\.sun\.management\.jmxremote(?:\.rmi)?\.port=(\d+)"
)


def block_manager_port(spec: CompactionSpec) -> int | None:
    """Return the port of the Spark block manager in a Compaction's executors, or None if it is random.

    An executor opens this port once its driver has registered it.
    """
    return _port(spec.spark_conf.get(BLOCK_MANAGER, BLOCK_MANAGER_PORT))


def monitoring_ports(spec: CompactionSpec) -> list[int]:
    """Return the ports of the Spark UI and of the metrics that a Compaction enables."""
    ports = {*_ui_ports(spec), *map(_port, _metrics_ports(spec))}
    return sorted(filter(None, ports))


def _ui_ports(spec: CompactionSpec) -> Iterator[int | None]:
    conf = spec.spark_conf
    if not _is_true(conf.get("spark.ui.enabled", "")):
        return
    plain = _port(conf.get("spark.ui.port", str(UI_PORT)))
    yield plain
    if _is_true(conf.get("spark.ssl.ui.enabled", conf.get("spark.ssl.enabled", ""))):
        yield _port(conf.get("spark.ssl.ui.port", str(plain + UI_TLS_OFFSET if plain else 0)))


def _metrics_ports(spec: CompactionSpec) -> Iterator[str]:
    if spec.pod and spec.pod.annotations:
        yield spec.pod.annotations.get(SCRAPED_PORT, "")
    variables = spec.pod.variables if spec.pod else {}
    for key, value in (variables | spec.spark_conf).items():
        if _ANNOTATION.fullmatch(key):
            yield value
        elif _JAVA_OPTIONS.fullmatch(key):
            yield from (exporter or jmx for exporter, jmx in _JAVA_PORT.findall(value))


def _is_true(text: str) -> bool:
    return text.strip().lower() == "true"


def _port(text: str) -> int | None:
    number = int(text) if text.strip().isdecimal() else 0
    return number if 0 < number <= MAX_PORT else None
