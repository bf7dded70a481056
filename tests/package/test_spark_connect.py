"""A program with only pyspark-client and the light packages, against a real Spark Connect server and S3 server."""

import asyncio
import json
import os
import shlex
import socket
from contextlib import contextmanager, suppress
from pathlib import Path

import pyspark
import pytest

from forebay_spark.runtime.java import java_home
from package.executors import install_executor
from package.shell import LONG_TIMEOUT, PROGRAMS, Shell
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.prerequisites import missing
from support.common.processes import Running
from support.peers import seaweedfs
from support.spark.archives import run_archive
from support.spark.cluster import kill_tree
from support.spark.jvm import SPARK_PROPERTIES, write_python_wrapper
from support.spark.queues import blocking_store
from support.store.server import StoreServer

pytestmark = [pytest.mark.timeout(1800), pytest.mark.long("a further installation of Spark")]
SERVER = "org.apache.spark.sql.connect.service.SparkConnectServer"


@pytest.fixture
def shell(tmp_path, client_wheel):
    shell = Shell(tmp_path)
    shell('uv venv --python "$PYTHON" venv')
    client = f"pyspark-client=={pyspark.__version__}"
    shell(f'uv pip install {client_wheel} "$CHECKOUT/spark" {client}', timeout=LONG_TIMEOUT)
    return shell


@pytest.fixture
def bucket(tmp_path_factory, monkeypatch):
    if reason := seaweedfs.lacking():
        missing(reason)
    server = seaweedfs.S3Server(tmp_path_factory.mktemp("s3"))
    try:
        server.start()
        for name, value in server.environment.items():
            monkeypatch.setenv(name, value)
        yield server.new_bucket()
    finally:
        server.kill()


@contextmanager
def connect_server(directory, python, port):
    """Run a server on two cores, which has no library for S3."""
    (home := directory / "spark-home").mkdir()
    for name in ("bin", "jars"):
        (home / name).symlink_to(Path(pyspark.__file__).parent / name)
    settings = SPARK_PROPERTIES | {
        "spark.connect.grpc.binding.address": "127.0.0.1",
        "spark.connect.grpc.binding.port": port,
        "spark.driver.host": "127.0.0.1",
        "spark.ui.enabled": "false",
        "spark.sql.shuffle.partitions": 2,
        "spark.sql.warehouse.dir": directory / "warehouse",
    }
    options = [word for name, value in settings.items() for word in ("--conf", f"{name}={value}")]
    command = [home / "bin" / "spark-submit", "--master", "local[2]", "--class", SERVER, *options, "spark-internal"]
    python = write_python_wrapper(directory, python)
    environment = {"SPARK_HOME": str(home), "SPARK_LOCAL_IP": "127.0.0.1", "PYSPARK_PYTHON": str(python)}
    if java := java_home(os.environ):
        environment["JAVA_HOME"] = java
    server = Running(command, directory / "server.log", os.environ | environment).process
    try:
        yield
    finally:
        kill_tree(server.pid)
        server.wait()


def accepts_connections(port):
    with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
        return True


def test_manuals_calls_work_and_the_others_name_an_alternative(bucket, shell, tmp_path, client_wheel):
    (tmp_path / "store").mkdir()
    server, port, table = StoreServer(tmp_path / "store"), free_port(), f"{bucket}/shop"
    server.queue("orders")
    server.queue("clicks")
    python = install_executor(shell, client_wheel, shlex.quote(str(Path(pyspark.__file__).parents[1])))
    with blocking_store(server) as store, connect_server(tmp_path, python, port):
        store.publish("orders", [b'{"id": %d}' % each for each in range(100)])
        options = f"--store={server.address}", "--queue=orders", f"--output={table}", "--format=delta"
        assert not run_archive(*options, "--schema=id INT", "--max-rows-per-batch=40").failures
        asyncio.run(eventually(lambda: accepts_connections(port), within=300))
        program = f"python {PROGRAMS / 'spark_connect.py'} sc://127.0.0.1:{port} {server.address} {table}"
        shell(f"{program} 2>&1", timeout=LONG_TIMEOUT)

    assert json.loads((tmp_path / "seen.json").read_text()) == {
        "rows by task": [10_000, 10_000],
        "queue stream": {"rows": 20_000, "lag": 0},
        "table stream": {"rows": 100, "lag": 0},
        "deleted": [10, 45],
        "interrupted": "SparkCancelledError",
        "tasks": list(range(8)),
        "archived": 45,
        "log": "",
    }
    printed = shell("python -c 'import forebay_spark.sources.spill' 2>&1", status=1).stdout
    assert "install the package forebay" in printed
    assert "run it with spark-submit" in shell("python -m forebay_spark archive 2>&1", status=1).stdout
    local = "from forebay_spark.connector import start_session; start_session()"
    assert "builder.remote" in shell(f"python -c '{local}' 2>&1", status=1).stdout
