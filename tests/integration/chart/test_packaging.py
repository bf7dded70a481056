"""The package holds what an installation needs, and nothing else."""

import tarfile

import pytest

from support.common.environment import VERSION
from support.kube.helm_chart import CHART, helm

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def names(tmp_path_factory):
    directory = tmp_path_factory.mktemp("package")
    helm("package", CHART, "--destination", directory)
    with tarfile.open(directory / f"forebay-{VERSION}.tgz") as archive:
        return archive.getnames()


def test_chart_package_contains_all_required_files(names):
    files = [path for path in (CHART / "files").rglob("*") if path.is_file() and path.suffix != ".py"]
    assert {f"forebay/{path.relative_to(CHART)}" for path in files} <= set(names)
    assert {"forebay/values.schema.json", "forebay/README.md", "forebay/templates/NOTES.txt"} <= set(names)


def test_chart_package_excludes_python_files(names):
    assert not [name for name in names if name.endswith((".py", ".pyc"))]
