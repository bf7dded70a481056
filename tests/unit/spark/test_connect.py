"""Decisions for a session of Spark Connect, which is a fake here. tests/package has a real server."""

import warnings
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from pyspark.errors import PySparkException

from forebay_spark import __main__ as program
from forebay_spark.archive.tasks import has_stopped, task_errors
from forebay_spark.errors import OptionError, SparkCancelledError, SparkFailedError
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


@pytest.mark.parametrize(
    ("text", "expected"), [("[OPERATION_CANCELED] Operation", SparkCancelledError), ("No space", SparkFailedError)]
)
def test_interrupted_operation_is_distinguished_from_a_failed_one(text, expected):
    with pytest.raises(SparkFailedError) as caught, task_errors(connected()):
        raise PySparkException(text)
    assert caught.type is expected


def test_bucket_is_read_with_the_settings_of_the_environment(monkeypatch, tmp_path):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "key")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
    bucket = Location.parse("s3://lake/shop")
    assert arrow_files(bucket, connected()).access.access_key == "key"
    assert lacks_connector(connected(), bucket)
    assert not lacks_connector(connected(), Location.of(tmp_path))


@pytest.mark.parametrize(
    ("is_client_only", "options"),
    [(True, {}), (False, {"master": "sc://spark"}), (False, {"conf": {"spark.remote": "local"}})],
)
def test_job_is_refused_with_the_alternatives(monkeypatch, is_client_only, options):
    monkeypatch.setattr(session, "is_client_only", lambda: is_client_only)
    monkeypatch.setattr(session, "_start_session", Mock(side_effect=AssertionError))
    with pytest.raises(OptionError, match="run it with spark-submit"), session.spark_session("archive", **options):
        pass


@pytest.mark.parametrize("is_client_only", [False, True])
def test_session_of_a_notebook_needs_no_java(monkeypatch, is_client_only):
    monkeypatch.setattr(session, "is_client_only", lambda: is_client_only)
    monkeypatch.setattr(session, "java_home", Mock(side_effect=AssertionError))
    monkeypatch.setenv(session.CONNECTED_VARIABLE, "1")
    builder = Mock(_options={})
    assert session.start_own_session(builder) is builder.getOrCreate()


@pytest.mark.parametrize("is_job", [False, True])
def test_starting_a_session_hides_only_the_warning_about_pandas(monkeypatch, is_job):
    def start(*_, **__):
        warnings.warn("PySpark does not yet fully support pandas >= 3.0.0.", FutureWarning, stacklevel=1)
        return Mock()

    monkeypatch.setenv(session.CONNECTED_VARIABLE, "1")
    monkeypatch.setattr(session, "_start_session", start)
    if is_job:
        with session.spark_session("archive"):
            pass
    else:
        session.start_own_session(Mock(_options={}, getOrCreate=start))
    with pytest.raises(FutureWarning):
        warnings.warn("another", FutureWarning, stacklevel=1)


def test_error_without_a_server_says_how_to_connect_to_one(monkeypatch):
    monkeypatch.setattr(session, "is_client_only", lambda: True)
    with pytest.raises(OptionError, match=r"builder\.remote"):
        session.start_own_session(Mock(_options={"spark.master": "local[2]"}))
    builder = Mock(_options={"spark.remote": "sc://spark"})
    assert session.start_own_session(builder) is builder.getOrCreate()


def test_client_can_name_its_server_with_a_channel_builder(monkeypatch):
    monkeypatch.setattr(session, "is_client_only", lambda: True)
    fake_builder_class = type("Builder", (), {"__module__": "pyspark.sql.connect.session", "_options": {}})
    builder = fake_builder_class()
    builder.getOrCreate = Mock()
    assert session.start_own_session(builder) is builder.getOrCreate.return_value


@pytest.mark.parametrize(
    ("absent", "remedy"),
    [
        ("pyspark.core", "run it with spark-submit"),
        ("forebay.msgstore", "run it with spark-submit"),
        ("pyspark", "Install the spark extra"),
        ("jinja2", "Install the spark extra"),
    ],
)
def test_job_that_lacks_a_module_gets_the_remedy_for_its_installation(monkeypatch, capsys, absent, remedy):
    def fake_find_spec(name):
        return None if name.startswith(absent) else Mock()

    monkeypatch.setattr(program, "find_spec", fake_find_spec)
    monkeypatch.setattr("forebay_spark.runtime.connect.find_spec", fake_find_spec)
    monkeypatch.setattr(program, "load_job", Mock(side_effect=ModuleNotFoundError(name="jinja2")))
    assert program.main(["feed-report"]) == program.FAILED
    assert remedy in capsys.readouterr().err
