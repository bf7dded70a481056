"""Forebay without extras, as a user installs it: outside the checkout, and with the newest dependencies.

These tests need a package index, and use the default ports of the examples.
"""

import re
from contextlib import AsyncExitStack, closing

import aiohttp
import pytest

from forebay.runtime.grpc.accepts import SUPPORTED_RELEASES
from integration.store_mqtt.clients import Paho
from package.imports import missing_libraries
from package.shell import ASYNCIO, LONG_TIMEOUT, PYTEST, Shell
from support.peers.fake_aws import KEYS, LOCATION, FakeCloud
from support.peers.s3_proxy import serving

pytestmark = pytest.mark.timeout(1800)


def test_only_the_libraries_of_extras_and_other_platforms_are_missing(installed):
    assert missing_libraries(installed, "services") == {"botocore", "opentelemetry", "psutil", "pytest", "zenoh"}


def test_commands_show_their_help_without_a_warning(installed):
    for command in ("forebay", "kubectl-forebay", "forebay-operator"):
        assert installed(f"{command} --version && {command} -h").stderr == ""
    assert "<bool>" not in installed("forebay up --help").stdout


async def test_the_steps_that_init_prints_work_for_all_five_services(installed):
    await follow_the_steps_of_init(installed)


async def follow_the_steps_of_init(installed):
    up, *steps = (line.strip() for line in installed("forebay init demo").stdout.splitlines() if line.startswith("  "))
    output = ""
    async with installed.serving(up, "ConduitNode oven"), AsyncExitStack() as background:
        for step in steps:
            if step.endswith("&"):
                background.callback(installed.start(step.removesuffix("&"), "background.log").stop)
            else:
                result = installed(step)
                assert result.stderr == "", step
                output += result.stdout
    for expected in ("111", "two lamps", "0123456789abcdef", "you are alice@east", "/edge/oven/temp", "north,anchor"):
        assert expected in output


async def test_broker_without_a_file_serves_every_protocol_and_a_backup(installed):
    async with installed.serving("forebay up", "Console: ") as broker:
        with closing(Paho(1883)) as device:
            device.subscribe("plant/#")
            device.publish("plant/oven", b"180")
            assert device.receive().payload == b"180"
        async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as http:
            for page in ("Management", "Console"):
                async with http.get(re.search(rf"{page}: +(\S+)", broker.log.read_text())[1]) as response:
                    assert response.status == 200, page
        installed("uv pip install kombu && forebay init amqp demo")
        result = installed("python demo/hello.py")
        assert (result.stdout, result.stderr) == ("received one boat hook\n", "")
        assert "hello" in installed("forebay top --once").stdout
        installed("forebay backup store main.tar && forebay restore main.tar --data restored")


def test_backups_in_s3_need_no_extra_with_fixed_keys(installed):
    with serving(cloud := FakeCloud()) as url:
        installed.environment |= KEYS | {"AWS_ENDPOINT_URL_S3": url}
        installed(f"forebay backup list {LOCATION}")
    assert set(cloud.used) == {("fixed", None)}


def test_worker_example_passes_its_tests_and_the_newest_grpcio_starves_no_call(installed):
    installed("uv pip install pytest pytest-asyncio && forebay init worker demo")
    installed(f"cd demo && python -m pytest {ASYNCIO}")
    installed(f"{PYTEST} integration/runtime/test_accepts.py unit/runtime/test_grpc_options.py")
    assert installed.packages()["grpcio"].startswith(f"{SUPPORTED_RELEASES[-1]}.")


@pytest.mark.long("further versions of the dependencies")
async def test_all_five_services_work_with_the_minimum_dependencies(tmp_path, wheel):
    shell = Shell(tmp_path)
    shell('uv venv --python "$PYTHON" venv')
    shell('uv pip install --resolution lowest-direct --only-binary :all: -r "$CHECKOUT/pyproject.toml"')
    shell(f"uv pip install {wheel} pytest pytest-asyncio")
    assert shell.packages()["grpcio"].startswith(f"{SUPPORTED_RELEASES[0]}.")
    await follow_the_steps_of_init(shell)
    shell(f"{PYTEST} integration/runtime/test_accepts.py unit/runtime/test_grpc_options.py")


def files(shell):
    return shell("find venv/lib/*/site-packages/forebay* -type f ! -name '*.pyc' ! -path '*.dist-info/*' | sort").stdout


def test_pip_installs_the_same_files_and_an_extra_from_a_git_url(installed, wheel):
    """It installs the last commit, so commit new files first."""
    from_wheel = files(installed)
    assert "examples/store/store.yaml" in from_wheel
    # pip only checks the dependencies that are there, instead of downloading and unpacking them again.
    installed("uv pip install pip && uv pip uninstall forebay")
    try:
        installed('pip install --quiet "forebay[zenoh] @ git+file://$CHECKOUT"', timeout=LONG_TIMEOUT)
        installed("python -c 'import forebay.client.bridge'")
        assert " -m pip install " in installed.remedy("forebay-operator --settings absent.yaml", 1)
        assert files(installed) == from_wheel
    finally:
        installed(f"uv pip install --no-deps --reinstall {wheel}")
