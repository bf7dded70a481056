"""The module search path and the garbage collection of Spark's worker daemon."""

from types import SimpleNamespace
from unittest.mock import Mock

import pyspark.daemon

from forebay_spark import daemon
from forebay_spark.daemon import freezing_imports, is_redundant_archive


def test_pyspark_zip_inside_the_installed_package_is_redundant():
    assert is_redundant_archive("/venv/lib/python3.11/site-packages/pyspark/python/lib/pyspark.zip")


def test_pyspark_zip_of_a_standalone_spark_is_not_redundant():
    assert not is_redundant_archive("/opt/spark/python/lib/pyspark.zip")


def test_directories_on_the_module_path_are_not_redundant_archives():
    assert not is_redundant_archive("/venv/lib/python3.11/site-packages")
    assert not is_redundant_archive("")


def test_only_a_task_that_has_imported_modules_is_followed_by_a_freeze(monkeypatch):
    modules, collector = {}, Mock()
    monkeypatch.setattr(daemon, "sys", SimpleNamespace(modules=modules))
    monkeypatch.setattr(daemon, "gc", collector)
    run = freezing_imports(lambda name: modules.setdefault(name, 7))
    assert [run(name) for name in ("pyarrow", "pyarrow", "pandas")] == [7, 7, 7]
    assert [name for name, *_ in collector.method_calls] == ["collect", "freeze"] * 2


def test_pyspark_daemon_looks_up_the_function_that_is_replaced():
    assert callable(pyspark.daemon.worker)
    assert "worker" in pyspark.daemon.manager.__code__.co_names
