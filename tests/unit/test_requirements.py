"""The requirements and the lock file."""

import ast
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from forebay.runtime.grpc.accepts import SUPPORTED_RELEASES
from support.common.environment import CHECKOUT

SERVICES = CHECKOUT / "services"


def test_package_admits_exactly_the_supported_releases_of_grpcio():
    dependencies = tomllib.loads((CHECKOUT / "pyproject.toml").read_text())["project"]["dependencies"]
    [admitted] = (each.specifier for each in map(Requirement, dependencies) if each.name == "grpcio")
    releases = [f"{major}.{minor}" for major in (1, 2) for minor in range(200)]
    assert tuple(each for each in releases if f"{each}.99" in admitted) == SUPPORTED_RELEASES


def imported_paths(file: Path) -> Iterator[Path]:
    """Yield the files of the `forebay` package that importing a file runs directly."""
    for statement in ast.parse(file.read_text()).body:
        if isinstance(statement, ast.Import):
            modules = [each.name for each in statement.names]
        elif isinstance(statement, ast.ImportFrom):
            modules = [f"{statement.module}.{each.name}" for each in statement.names]
        else:
            continue
        for module in modules:
            path = SERVICES
            for part in module.split("."):
                path /= part
                yield from filter(Path.is_file, (path / "__init__.py", path.with_suffix(".py")))


@pytest.mark.slow
def test_client_distribution_contains_all_that_its_modules_import():
    build = tomllib.loads((SERVICES / "pyproject.toml").read_text())["tool"]["hatch"]["build"]

    def files(key):
        paths = [SERVICES / each for each in build[key]]
        assert all(map(Path.exists, paths))
        return {file for path in paths for file in (path, *path.rglob("*.py")) if file.suffix == ".py"}

    included = files("only-include") - files("exclude")
    missing = {(file, path) for file in included for path in imported_paths(file) if path not in included}
    assert not missing


def test_lock_file_names_only_the_public_index():
    sources = re.findall(r'(?:registry|url|path) = "((?:\w+://)?[^/"]*)', (CHECKOUT / "uv.lock").read_text())
    assert set(sources) == {"https://pypi.org", "https://files.pythonhosted.org"}
