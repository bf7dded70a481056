"""forebay-client and forebay-spark on their oldest Python, which is older than that of `forebay`."""

import shlex
from pathlib import Path

import pyspark
import pytest

from package.shell import LONG_TIMEOUT, PROGRAMS, PYTEST, Shell, oldest_python
from support.spark.queues import blocking_store
from support.store.server import StoreServer

pytestmark = pytest.mark.timeout(1800)
SAMPLE = "unit/protocols/congestion unit/spark/bodies/test_parsing.py unit/spark/bodies/test_proposal.py"
"""Unit tests that need neither the servers nor this suite's plugin."""


@pytest.fixture(scope="module")
def shell(tmp_path_factory, client_wheel):
    """The light packages, beside the PySpark of this environment, which is pure Python."""
    shell = Shell(tmp_path_factory.mktemp("oldest"))
    shell(f"uv venv --python {oldest_python()} venv")
    shell(f'uv pip install {client_wheel} "$CHECKOUT/spark[spark]" pandas', timeout=LONG_TIMEOUT)
    libraries = shlex.quote(str(Path(pyspark.__file__).parents[1]))
    shell(f"ln -s {libraries}/pyspark {libraries}/py4j venv/lib/*/site-packages")
    return shell


def test_every_module_compiles(shell):
    shell("python -m compileall -q venv/lib/*/site-packages/forebay venv/lib/*/site-packages/forebay_spark")


def test_sample_of_the_unit_tests_passes(shell):
    shell("uv pip install pytest pytest-asyncio hypothesis")
    assert " passed" in shell(f"{PYTEST} {SAMPLE}").stdout


def test_connector_writes_and_reads_a_queue_without_a_warning(shell, tmp_path):
    server = StoreServer(tmp_path)
    server.queue("orders")
    with blocking_store(server):
        result = shell(f"python {PROGRAMS}/light_driver.py {server.address}", timeout=LONG_TIMEOUT)
    assert result.stdout.split() == ['{"id":0}', '{"id":1}', '{"id":2}']
