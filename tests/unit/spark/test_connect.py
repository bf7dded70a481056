"""Decisions for a session of Spark Connect, which is a fake here. tests/package has a real server."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from forebay_spark.archive.tasks import has_stopped
from forebay_spark.errors import OptionError
from forebay_spark.runtime import session
from forebay_spark.runtime.connect import count_cores
from forebay_spark.runtime.locations import Location
from forebay_spark.storage import arrow_files, lacks_connector


def connected(plan=""):
    return SimpleNamespace(is_stopped=False, sql=lambda _: Mock(collect=lambda: [(plan,)]))


@pytest.mark.parametrize(("plan", "cores"), [("*(1) Range (0, 2, step=1, splits=16)", 16), ("another engine", 1)])
def test_cores_are_read_from_a_plan(plan, cores):
    assert count_cores(connected(plan)) == cores


def test_session_runs_until_it_is_stopped():
    assert [has_stopped(SimpleNamespace(is_stopped=each)) for each in (False, True)] == [False, True]


def test_bucket_is_read_with_the_settings_of_the_environment(monkeypatch, tmp_path):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
    bucket = Location.parse("s3://lake/shop")
    assert arrow_files(bucket, connected()).access.access_key == "key"
    assert lacks_connector(connected(), bucket)
    assert not lacks_connector(connected(), Location.of(tmp_path))


@pytest.mark.parametrize(
    ("has_py4j", "options"),
    [(False, {}), (True, {"master": "sc://spark"}), (True, {"conf": {"spark.remote": "local"}})],
)
def test_job_is_refused_with_the_alternatives(monkeypatch, has_py4j, options):
    monkeypatch.setattr(session, "HAS_PY4J", has_py4j)
    monkeypatch.setattr(session, "_start_session", Mock(side_effect=AssertionError))
    with pytest.raises(OptionError, match="run it with spark-submit"), session.spark_session("archive", **options):
        pass


@pytest.mark.parametrize("has_py4j", [False, True])
def test_session_of_a_notebook_needs_no_java(monkeypatch, has_py4j):
    monkeypatch.setattr(session, "HAS_PY4J", has_py4j)
    monkeypatch.setattr(session, "java_home", Mock(side_effect=AssertionError))
    if has_py4j:
        monkeypatch.setenv(session.CONNECTED_VARIABLE, "1")
    builder = Mock(_options={})
    assert session.start_own_session(builder) is builder.getOrCreate()
