"""Spark's workers find every module that they import in forebay-client, forebay-spark and their dependencies.

Workers run the tasks. They also plan the connector's queries, on the driver's machine but with the executors' Python.
"""

import ast
import re
import subprocess
import sys
import tomllib
from functools import cache

import pytest

from support.common.environment import CHECKOUT

pytestmark = pytest.mark.slow

TASKS = [
    "daemon",
    *(f"archive.{name}" for name in ("tasks", "schemas.expressions", "schemas.backfill_task", "erasure.row_filter")),
    *(f"connector.{name}" for name in ("readers", "stream_reader", "writers")),
    "replay.tasks",
]
DISTRIBUTIONS = {"google": "protobuf", "grpc": "grpcio", "py4j": "pyspark"}


def project(directory):
    return tomllib.loads((CHECKOUT / directory / "pyproject.toml").read_text())


def by_name(requirements):
    return {re.match(r"[\w-]+", each)[0]: each for each in requirements}


def requirements(directory):
    declared = project(directory)["project"]
    extras = declared.get("optional-dependencies", {}).values()
    return by_name([*declared["dependencies"], *(each for extra in extras for each in extra)])


@cache
def source(module):
    path = (CHECKOUT / ("spark" if module.startswith("forebay_spark") else "services")).joinpath(*module.split("."))
    return next((file for file in (path.with_suffix(".py"), path / "__init__.py") if file.exists()), None)


@cache
def syntax(module):
    return ast.parse(source(module).read_text())


def imports(node, with_functions):
    if isinstance(node, ast.Import):
        yield from (each.name for each in node.names)
    elif isinstance(node, ast.ImportFrom):
        yield node.module
        yield from filter(source, (f"{node.module}.{each.name}" for each in node.names))
    elif isinstance(node, ast.If) and ast.unparse(node.test) == "TYPE_CHECKING":
        return
    elif with_functions or not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        for child in ast.iter_child_nodes(node):
            if not isinstance(child, ast.expr):
                yield from imports(child, with_functions)


def follow(roots, *, with_functions):
    """Return Forebay's modules that some modules need, and the distributions of the other libraries."""
    modules = set()
    libraries = set()
    pending = [f"forebay_spark.{root}" for root in roots]
    while pending:
        module = pending.pop()
        package = module.partition(".")[0]
        if not package.startswith("forebay"):
            libraries.add(DISTRIBUTIONS.get(package, package))
        elif module not in modules:
            modules.add(module)
            pending += [module.rpartition(".")[0] or module, *imports(syntax(module), with_functions)]
    return modules, libraries - sys.stdlib_module_names


def test_the_light_packages_have_and_require_all_that_tasks_sources_and_table_calls_can_import():
    modules, libraries = follow([*TASKS, "connector", "archive"], with_functions=True)
    assert libraries <= {"pyspark", *requirements("services"), *requirements("spark")}

    build = project("services")["tool"]["hatch"]["build"]
    files = [source(each).relative_to(CHECKOUT / "services") for each in modules if each.split(".")[0] == "forebay"]
    shipped = [file for file in files if any(map(file.is_relative_to, build["only-include"]))]
    assert files == [file for file in shipped if not any(map(file.is_relative_to, build["exclude"]))]


def test_tasks_start_without_importing_the_libraries_of_the_table_source():
    _, libraries = follow(TASKS, with_functions=False)
    assert libraries <= {"pyspark", "grpcio", "protobuf", "msgspec", "numpy", "pyarrow"}


def test_executors_need_the_client_of_their_own_version():
    assert requirements("spark")["forebay-client"] == f"forebay-client=={project('spark')['project']['version']}"


def test_executors_need_the_same_versions_as_the_driver():
    driver = requirements(".")
    shared = {name: each for name, each in requirements("spark").items() if name in driver}
    assert shared.items() <= driver.items()


@pytest.mark.parametrize(("module", "is_refused"), [("outcomes", False), ("messages", True), ("spill", True)])
def test_light_packages_refuse_only_the_sources_that_need_the_services(module, is_refused):
    absent = "dict.fromkeys(['forebay.feed_log_format', 'forebay.msgstore', 'forebay.spill'])"
    program = f"import sys; sys.modules.update({absent}); import forebay_spark.sources.{module}"
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert (bool(result.returncode), "install the package forebay" in result.stderr) == (is_refused, is_refused)
