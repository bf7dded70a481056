import subprocess
import sys

import pytest

import forebay.runtime


def test_runtime_package_exports_are_sorted_and_defined():
    assert forebay.runtime.__all__ == sorted(forebay.runtime.__all__)
    assert all(hasattr(forebay.runtime, name) for name in forebay.runtime.__all__)


def test_unknown_runtime_attribute_raises_attribute_error():
    with pytest.raises(AttributeError, match=r"module 'forebay\.runtime' has no attribute 'Sponge'"):
        forebay.runtime.Sponge  # type: ignore[attr-defined] # noqa: B018


@pytest.mark.slow
def test_importing_secret_does_not_load_the_server_libraries():
    heavy = {"aiohttp", "pydantic", "structlog"}
    code = "import sys; from forebay.runtime import Secret; print(*sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], check=True, capture_output=True, text=True)
    assert not heavy & set(done.stdout.split())
