"""`forebay-spark` does not pin `forebay-client`, so its releases must find what they import in a newer client."""

import ast
import tomllib
from importlib import import_module

import pytest

from compat.released_code import marks_for
from support.common.environment import CHECKOUT
from support.common.releases import releases_since

pytestmark = pytest.mark.slow


def client_paths(tree):
    project = tomllib.loads((tree / "services/pyproject.toml").read_text())
    return project["tool"]["hatch"]["build"]["only-include"]


def is_shipped(module, paths):
    path = module.replace(".", "/")
    prefixes = tuple(f"{shipped.removesuffix('.py')}/" for shipped in paths)
    return f"{path}/__init__/".startswith(prefixes)


def client_imports(tree):
    paths = client_paths(tree)
    for file in tree.glob("spark/forebay_spark/**/*.py"):
        for node in ast.walk(ast.parse(file.read_bytes())):
            if isinstance(node, ast.ImportFrom) and is_shipped(node.module, paths):
                yield from ((node.module, alias.name) for alias in node.names)


def can_import(module, name):
    try:
        if not hasattr(import_module(module), name):
            import_module(f"{module}.{name}")
    except ImportError:
        return False
    return True


@pytest.mark.parametrize("release", [pytest.param(each, marks=marks_for(each)) for each in releases_since("0.5.0")])
def test_client_has_every_name_that_the_released_package_imports(code_of, release):
    imports = set(client_imports(code_of(release)))
    paths = client_paths(CHECKOUT)
    assert imports
    assert {module for module, _ in imports if not is_shipped(module, paths)} == set()
    assert {each for each in imports if not can_import(*each)} == set()
