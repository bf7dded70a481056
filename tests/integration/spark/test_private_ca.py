"""Every S3 client reaches a server with a private CA, given only what the operator puts in a pod."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from forebay.cli.backup.object_storage import open_repository
from forebay_operator.resources import spark_job
from support.common.environment import CHECKOUT
from support.kube.compaction_objects import compaction, spark_run, spark_settings

pytestmark = pytest.mark.slow

ARCHIVE_AND_COUNT = """
import sys
from forebay_spark.runtime.locations import Location
from forebay_spark.runtime.session import spark_session
from forebay_spark.storage import open_storage
from support.spark.jobs import QUICK_START, run_job

output = sys.argv[1]
with spark_session("tests", 1, conf=QUICK_START, s3=True) as spark:
    result = run_job(spark, "archive", "--output", output, "--format", "delta", *sys.argv[2:])
    assert not result.failures, result.failures
    open_storage(spark, Location.parse(output))
    print(spark.read.parquet(output).count())
"""


def run_python(*arguments, **variables):
    command = [sys.executable, *arguments]
    return subprocess.run(
        command, env=os.environ | variables, cwd=CHECKOUT / "tests", capture_output=True, text=True, check=False
    )


def pod_variables(root, authority):
    """Run a Job's init container with its volumes below `root`, and return the variables of its main container."""
    run = spark_run(compaction(engine="Job", pod={"caFrom": {"secretRef": {"name": "lake"}}}))
    pod = spark_job(run, spark_settings())["spec"]["template"]["spec"]
    [init] = pod["initContainers"]
    for mount in init["volumeMounts"]:
        Path(mount["mountPath"].replace("/etc/forebay", str(root))).mkdir(parents=True)
    arguments = [word.replace("/etc/forebay", str(root)) for word in init["command"][1:]]
    Path(arguments[-1]).write_bytes(authority)
    run_python(*arguments).check_returncode()
    return {each["name"]: each["value"].replace("/etc/forebay", str(root)) for each in pod["containers"][0]["env"]}


def test_table_is_written_and_read_by_hadoop_over_https(s3_server, bucket, table, tmp_path):
    table.publish(1, 2, 3)
    variables = pod_variables(tmp_path, s3_server.authority.pem) | {"AWS_ENDPOINT_URL": s3_server.https_endpoint}
    done = run_python("-c", ARCHIVE_AND_COUNT, f"{bucket}/orders", *table.source, **variables)
    assert done.stdout.split()[-1:] == ["3"], done.stderr
    assert s3_server.keys(f"{bucket}/orders/_delta_log")


def test_backups_trust_the_ca_of_their_secret(s3_server, bucket, tmp_path, monkeypatch):
    monkeypatch.setenv("AWS_ENDPOINT_URL", s3_server.https_endpoint)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "system.pem"))
    (tmp_path / "ca.crt").write_bytes(s3_server.authority.pem)
    with open_repository(f"{bucket}/main", tmp_path / "ca.crt") as repository:
        assert not repository.backups()
