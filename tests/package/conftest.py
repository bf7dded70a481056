"""The wheels, each built once from its source distribution, and an installation without the lock file."""

import pytest

from package.shell import Shell
from support.common.environment import CHECKOUT


def build(project, directory):
    Shell(directory)(f'uv build --quiet --python "$PYTHON" --out-dir dist {project}')
    [path] = directory.glob("dist/*.whl")
    return path


@pytest.fixture(scope="session")
def wheel(tmp_path_factory):
    return build(CHECKOUT, tmp_path_factory.mktemp("build"))


@pytest.fixture(scope="session")
def client_wheel(tmp_path_factory):
    return build(CHECKOUT / "services", tmp_path_factory.mktemp("build"))


@pytest.fixture(scope="session")
def environment(wheel, tmp_path_factory):
    """One for all tests, because each would compile the same modules."""
    shell = Shell(tmp_path_factory.mktemp("installed"))
    shell(f'uv venv --python "$PYTHON" venv && uv pip install {wheel}')
    return shell.directory / "venv"


@pytest.fixture
def installed(environment, tmp_path):
    """A shell with Forebay and no extra. What the test installs is removed afterwards."""
    (tmp_path / "venv").symlink_to(environment)
    shell = Shell(tmp_path)
    before = shell.packages()
    yield shell
    after = shell.packages()
    if added := after.keys() - before.keys():
        shell(f"uv pip uninstall {' '.join(added)}")
    if changed := before.items() - after.items():
        shell(f"uv pip install {' '.join(map('=='.join, changed))}")
