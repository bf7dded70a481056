import ast
import inspect
import sys
from importlib import import_module

import pytest

from forebay import api, client


def test_lazy_export_is_imported_and_cached_on_the_package(monkeypatch):
    monkeypatch.delitem(vars(api), "Violation", raising=False)
    assert api.Violation is sys.modules["forebay.api.violations"].Violation
    assert "Violation" in vars(api)


def test_unknown_lazy_export_raises_attribute_error_naming_the_package():
    with pytest.raises(AttributeError, match=r"module 'forebay\.api' has no attribute 'nothing'"):
        api.nothing  # noqa: B018


@pytest.mark.parametrize("package", [api, client], ids=["api", "client"])
def test_table_of_exports_agrees_with_the_imports_for_type_checkers(package):
    [typed] = (node.body for node in ast.parse(inspect.getsource(package)).body if isinstance(node, ast.If))
    expected = {alias.asname: getattr(import_module(line.module), alias.name) for line in typed for alias in line.names}
    assert {name: getattr(package, name) for name in package.__all__} == expected
    assert dir(package) == sorted(expected)
