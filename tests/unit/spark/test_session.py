"""The environment in which Spark starts."""

import os
import subprocess
from pathlib import Path
from unittest.mock import patch

import pytest

from forebay_spark.runtime.session import _prepare_environment


def spark_home(master, **variables):
    with patch.dict(os.environ, variables, clear=True):
        _prepare_environment(master)
        return os.environ.get("SPARK_HOME")


def test_a_local_session_does_not_see_the_zipped_copy_of_pyspark():
    home = Path(spark_home("local[2]"))
    assert (home / "bin" / "spark-submit").is_file()
    assert list(home.glob("jars/spark-core*"))
    assert not (home / "python").exists()


def test_spark_home_is_not_overridden_if_set_or_for_a_remote_master():
    assert spark_home("local[2]", SPARK_HOME="/opt/spark") == "/opt/spark"
    assert spark_home("spark://master:7077") is None


@pytest.mark.slow
def test_the_bundled_java_starts_with_the_module_that_spark_demands():
    with patch.dict(os.environ, {"PATH": "/nowhere"}, clear=True):
        _prepare_environment("local[2]")
        java = Path(os.environ["JAVA_HOME"], "bin", "java")
    command = [java, "--add-modules=jdk.incubator.vector", "-Dwords=a b", "-XshowSettings:properties", "-version"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "words = a b" in result.stderr
