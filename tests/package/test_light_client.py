"""The forebay-client distribution, installed without the rest of Forebay. These tests need a package index."""

import asyncio

import pytest

from compat.released_code import extract
from package.shell import PROGRAMS, PYTEST, Shell, oldest_python, project
from support.common.environment import CHECKOUT, FOREBAY
from support.common.eventually import eventually
from support.common.releases import LAST_RELEASE

pytestmark = pytest.mark.timeout(900)
PROJECT = CHECKOUT / "services"
PACKAGES = {"forebay-client", "googleapis-common-protos", "grpcio", "protobuf", "typing-extensions"}


@pytest.fixture(scope="module")
def articles(tmp_path_factory):
    """Run the services of `forebay init demo`, and return the directory of its articles."""
    shell = Shell(tmp_path_factory.mktemp("services"))
    shell(f"{FOREBAY} init demo")
    services = shell.start(f"{FOREBAY} up -f demo --no-console", "up.log")
    try:
        asyncio.run(eventually(lambda: "ConduitNode oven" in services.log.read_text() or not services.running))
        assert services.running, services.tail()
        yield shell.directory / "demo" / "articles"
    finally:
        services.stop()


@pytest.fixture
def shell(tmp_path):
    """A shell with an empty environment, and the `forebay` command of another."""
    shell = Shell(tmp_path)
    (tmp_path / "tools" / "forebay").symlink_to(FOREBAY)
    shell('uv venv --python "$PYTHON" venv')
    return shell


def test_both_distributions_have_one_version_and_license_and_neither_needs_the_other():
    assert project(PROJECT)["version"] == project(CHECKOUT)["version"]
    assert (PROJECT / "LICENSE").read_text() == (CHECKOUT / "LICENSE").read_text()
    assert not [each for top in (PROJECT, CHECKOUT) for each in project(top)["dependencies"] if "forebay" in each]


@pytest.mark.parametrize("platform", ["linux", "aarch64-apple-darwin", "x86_64-apple-darwin", "windows"])
def test_the_dependencies_have_wheels_for_every_platform(shell, platform):
    command = f"uv pip compile --quiet --only-binary :all: --no-annotate --no-header --python-platform {platform}"
    lines = shell(f"{command} {PROJECT}/pyproject.toml").stdout.split()
    assert {"grpcio", "protobuf"} <= {line.partition("==")[0] for line in lines} <= PACKAGES


def test_pip_installs_the_client_package_from_a_git_url(tmp_path):
    shell = Shell(tmp_path)
    shell('uv venv --seed --python "$PYTHON" venv && pip install --quiet "git+file://$CHECKOUT#subdirectory=services"')
    assert {"forebay-client"} <= shell.packages().keys() <= PACKAGES | {"pip", "setuptools", "wheel", "packaging"}
    program = (
        "from forebay.testing import *\ntry: TemporaryStore([]).__enter__()\nexcept StoreStartError as e: print(e)"
    )
    assert "forebay-client has no server" in shell(f"python -c '{program}'").stdout


@pytest.mark.parametrize("versions", ["minimum", "newest"])
def test_client_package_works_with_its_minimum_and_newest_dependencies(shell, client_wheel, articles, versions):
    minimums = dict(each.split(">=") for each in project(PROJECT)["dependencies"]) if versions == "minimum" else {}
    if versions == "minimum":
        shell(f"uv venv --clear --python {oldest_python()} venv")
    shell(f"uv pip install {client_wheel} {' '.join(map('=='.join, minimums.items()))}")
    assert minimums.items() <= shell.packages().items()
    assert shell.packages().keys() <= PACKAGES
    unoffered = "00[1-4]*" if versions == "minimum" else "00[5-9]*"
    shell(f"python {PROGRAMS}/all_clients.py {articles}/{unoffered}.article")
    assert shell(f"python {PROGRAMS}/unfinished_calls.py unix:$PWD/absent").stderr == ""
    shell("uv pip install pytest pytest-asyncio")
    tests = "integration/client/test_worker.py unit/client/test_arguments.py"
    shell(f"{PYTEST} -p support.store.temporary {tests}")


def test_client_package_with_pyyaml_runs_the_manifests_and_tests_of_an_example(shell, client_wheel):
    shell(f"uv pip install {client_wheel} pytest pyyaml")
    assert "pydantic" not in shell.packages()
    assert "2 passed" in shell('cp -r "$CHECKOUT/examples/wsgi" shop && cd shop && pytest -q').stdout


@pytest.mark.long("a further installation")
def test_reinstalling_repairs_an_environment_that_had_both_distributions(shell, wheel, client_wheel):
    shell(f"uv pip install --no-deps {wheel} && uv pip install {client_wheel} && uv pip uninstall forebay")
    shell(f"uv pip install --reinstall-package forebay-client {client_wheel}")
    shell("python -c 'from forebay.client import Store, run_worker'")


@pytest.mark.long("a further installation")
def test_command_names_an_older_client_package_only_if_that_has_replaced_its_files(installed, wheel, tmp_path):
    older = extract(LAST_RELEASE, tmp_path / "older", "services") / "services"
    reinstall = f"uv pip install --no-deps --reinstall {wheel}"
    try:
        installed(f"uv pip install --no-deps {older}")
        for command in ("forebay up --help", "kubectl-forebay --help", "forebay-operator --help"):
            errors = installed(f"{command} || true").stderr
            assert "pip uninstall forebay-client" in errors
            assert "Traceback" not in errors
        installed(reinstall)
        assert installed("forebay up --help").stderr == ""
    finally:
        installed(f"uv pip uninstall forebay-client && {reinstall}")
    assert installed("forebay up --help").stderr == ""
