"""Jobs under spark-submit, whose JVM is the parent of Python and receives the signals."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pyspark
import pytest

from forebay_operator.resources import spark_job
from forebay_spark import __main__ as jobs
from forebay_spark.runtime.s3_libraries import extra_jars
from support.common.eventually import eventually
from support.common.http_proxy import http_proxy
from support.common.processes import Running
from support.kube.compaction_objects import compaction, spark_run, spark_settings
from support.spark.archives import table_rows
from support.spark.cluster import kill_tree
from support.spark.jvm import SPARK_PROPERTIES

pytestmark = pytest.mark.long("a further job under spark-submit, which the tour also uses")

SUBMIT = Path(pyspark.__file__).parent / "bin" / "spark-submit"
READ_AND_RUN = """
import runpy
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.session import spark_session
from forebay_spark.storage import open_storage
from forebay_spark.storage.hadoop import HadoopStorage

with spark_session("tests") as spark:
    file = Location.parse("{bucket}/greeting")
    open_storage(spark, file.parent).write(file, b"hello")
    assert HadoopStorage(spark, file.parent).read(file) == b"hello"
runpy.run_path("{script}", run_name="__main__")
"""
"""Reads S3 with Hadoop's client, which the archive does not use, and then runs the job in the same JVM."""


def pod_variables(root, authority):
    """Run a Job's init container with its volumes below `root`, and return the variables of its main container."""
    run = spark_run(compaction(engine="Job", pod={"caFrom": {"secretRef": {"name": "lake"}}}))
    pod = spark_job(run, spark_settings())["spec"]["template"]["spec"]
    [init] = pod["initContainers"]
    for mount in init["volumeMounts"]:
        Path(mount["mountPath"].replace("/etc/forebay", str(root))).mkdir(parents=True)
    arguments = [word.replace("/etc/forebay", str(root)) for word in init["command"][1:]]
    Path(arguments[-1]).write_bytes(authority)
    subprocess.run([sys.executable, *arguments], check=True)
    return {each["name"]: each["value"].replace("/etc/forebay", str(root)) for each in pod["containers"][0]["env"]}


@pytest.fixture
def _unused_proxy(s3_server, bucket, table):
    with http_proxy() as proxied:
        yield
    assert not proxied


@pytest.mark.usefixtures("_unused_proxy")
@pytest.mark.usefixtures("spark")  # puts Java and Spark's home into the environment
def test_an_archive_trusts_the_ca_of_its_pod_and_reports_its_totals_at_sigterm(s3_server, bucket, table, tmp_path):
    def has_written_or_ended():
        return any("queue=" in key for key in s3_server.keys(bucket)) or not job.running

    figures = tmp_path / "figures"
    program = tmp_path / "jobs.py"
    program.write_text(READ_AND_RUN.format(bucket=bucket, script=jobs.__file__))
    properties = SPARK_PROPERTIES | {
        "spark.ui.enabled": "false",
        "spark.driver.extraClassPath": os.pathsep.join(map(str, extra_jars())),
    }
    submit = [SUBMIT, "--master=local[1]", *(f"--conf={name}={value}" for name, value in properties.items())]
    options = ["--output", f"{bucket}/orders", "--format=delta", "--interval=1s", "--figures", figures]
    environment = {
        **os.environ,
        **pod_variables(tmp_path, s3_server.authority.pem),
        "AWS_ENDPOINT_URL": s3_server.https_endpoint,
        "PYSPARK_PYTHON": sys.executable,
        "SPARK_LOCAL_IP": "127.0.0.1",
    }
    table.publish(1, 2)
    job = Running([*submit, program, "archive", *table.source, *options], tmp_path / "log", environment)
    try:
        table.store.run(eventually(has_written_or_ended, within=600, every=0.2))
        assert job.stop(within=120) == 0, job.tail()
    finally:
        if job.running:
            kill_tree(job.process.pid)
    assert json.loads(figures.read_text())["figures"]["rows"] == 2
    assert table_rows(f"{bucket}/orders", "body") == [(b"1",), (b"2",)]
