import ast
import inspect
import sys
from importlib import import_module

import pytest

from forebay import client, runtime
from forebay.common.lazy_exports import lazy_exports


def test_lazy_export_is_imported_and_cached_on_the_package(monkeypatch):
    monkeypatch.delattr(runtime, "Secret", raising=False)
    load = lazy_exports("forebay.runtime", {"Secret": ".security.secret"})
    assert load("Secret") is sys.modules["forebay.runtime.security.secret"].Secret
    assert runtime.Secret is load("Secret")


def test_unknown_lazy_export_raises_attribute_error_naming_the_package():
    with pytest.raises(AttributeError, match=r"module 'forebay\.runtime' has no attribute 'nothing'"):
        lazy_exports("forebay.runtime", {})("nothing")


@pytest.mark.parametrize("package", [client, runtime], ids=["client", "runtime"])
def test_table_of_exports_agrees_with_the_imports_for_type_checkers(package):
    [typed] = (node.body for node in ast.parse(inspect.getsource(package)).body if isinstance(node, ast.If))
    expected = {alias.asname: getattr(import_module(line.module), alias.name) for line in typed for alias in line.names}
    assert {name: getattr(package, name) for name in package.__all__} == expected
    assert dir(package) == sorted(expected)
