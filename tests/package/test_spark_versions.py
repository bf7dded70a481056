"""The oldest supported PySpark, with executors that have only the light packages. These tests need a package index.

The other tests run on the newest version. PYSPARK_VERSION selects another one here.
"""

import json
import os
from pathlib import Path

import pytest

from package.executors import install_executor
from package.shell import LONG_TIMEOUT, PROGRAMS, project
from support.common.environment import CHECKOUT
from support.spark.queues import blocking_store
from support.store.server import StoreServer

pytestmark = pytest.mark.timeout(1800)
VERSION = os.environ.get("PYSPARK_VERSION", "4.1.0")
UNCOMPRESSED = "--config-settings-package=pyspark:--build-option=--compression=stored"
"""PySpark is published without a wheel, and building one would compress 400 MB of jars again."""
PROGRAM = PROGRAMS / "spark_versions.py"


def test_the_executors_distribution_has_the_same_version_and_license():
    assert project(CHECKOUT / "spark")["version"] == project(CHECKOUT)["version"]
    assert (CHECKOUT / "spark" / "LICENSE").read_text() == (CHECKOUT / "LICENSE").read_text()


@pytest.mark.long("a further version of Spark")
def test_an_existing_pyspark_is_kept_and_works_with_light_executors(installed, tmp_path, wheel, client_wheel):
    shell = installed
    # Alone, because uv may download and build it again to learn its dependencies.
    shell(f"uv pip install --no-deps {UNCOMPRESSED} pyspark=={VERSION}", timeout=LONG_TIMEOUT)
    shell(f'uv pip install {UNCOMPRESSED} "{wheel}[spark]"', timeout=LONG_TIMEOUT)
    python = install_executor(shell, client_wheel)
    (tmp_path / "store").mkdir()
    server = StoreServer(tmp_path / "store")
    server.queue("orders")
    server.queue("clicks")
    with blocking_store(server) as store:
        store.publish("clicks", [b"one", b"two"])
        shell.environment["JAVA_HOME"] = str(next(Path("/usr/lib/jvm").glob("java-17-openjdk-*")))
        shell.environment["PYSPARK_PYTHON"] = str(python)
        shell(f"python {PROGRAM} {server.address} $PWD 2>&1", timeout=LONG_TIMEOUT)
    seen = json.loads((tmp_path / "seen.json").read_text())
    streamed = seen.pop("streamed")
    assert seen == {
        "version": VERSION,
        "full executors": False,
        "archived": 3,
        "replayed": 2,
        "read": ['{"id":1}', '{"id":2}'],
    }
    if VERSION < "4.2":
        assert "needs Spark 4.2 or later" in streamed
    else:
        assert streamed == 2
