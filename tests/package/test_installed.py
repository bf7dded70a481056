"""Forebay as a user installs it: outside the checkout, with the newest dependencies instead of the lock file's.

These tests need a package index, and use the default ports of the examples.
"""

import json

import pytest

from package.shell import LONG_TIMEOUT, Shell
from support.common.eventually import eventually

pytestmark = pytest.mark.timeout(1800)
QUICKSTART_COMMAND = "forebay up -f demo --offer demo/articles --pace 30 --start-later west=1 --until-delivered"


@pytest.fixture(scope="module")
def environment(wheel, tmp_path_factory):
    """One for the module, because each would compile the same modules."""
    shell = Shell(tmp_path_factory.mktemp("installed"))
    shell(f'uv venv --python "$PYTHON" venv && uv pip install {wheel}')
    return shell.directory / "venv"


@pytest.fixture
def installed(environment, tmp_path):
    (tmp_path / "venv").symlink_to(environment)
    return Shell(tmp_path)


async def test_the_steps_that_init_prints_work_for_all_five_services(installed):
    up, *steps = (line.strip() for line in installed("forebay init demo").stdout.splitlines() if line.startswith("  "))
    processes, output = [installed.start(up, "up.log")], ""
    try:
        await eventually(lambda: "ConduitNode oven" in processes[0].log.read_text() or not processes[0].running)
        for step in steps:
            if step.endswith("&"):
                processes.append(installed.start(step.removesuffix("&"), "background.log"))
            else:
                result = installed(step)
                assert result.stderr == "", step
                output += result.stdout
    finally:
        statuses = [process.stop() for process in reversed(processes)]
        assert statuses[-1] == 0, processes[0].tail()
    for expected in ("111", "two lamps", "0123456789abcdef", "you are alice@east", "/edge/oven/temp", "north,anchor"):
        assert expected in output


async def test_broker_without_a_file_serves_the_amqp_example_with_the_newest_libraries(installed):
    installed("uv pip install kombu && forebay init amqp demo")
    broker = installed.start("forebay up", "up.log")
    try:
        await eventually(lambda: "Console: " in broker.log.read_text() or not broker.running)
        result = installed("python demo/hello.py")
        assert (result.stdout, result.stderr) == ("received one boat hook\n", "")
        assert "hello" in installed("forebay top --once").stdout
    finally:
        assert broker.stop() == 0, broker.tail()
    assert "<bool>" not in installed("forebay up --help").stdout


def test_quick_start_with_compaction_runs_after_the_suggested_spark_install(installed):
    for command in ("forebay", "kubectl-forebay", "forebay-operator"):
        assert installed(f"{command} --version && {command} -h").stderr == ""
    installed("forebay init outfeed demo")
    assert "kopf" in installed.remedy("forebay-operator --settings absent.yaml", 1)
    assert "opentelemetry" in installed.remedy("forebay up -f demo --traces http://127.0.0.1:4317", 1)
    assert "pyspark" in installed.remedy("python -m forebay_spark --help", 1)
    remedy = installed.remedy("forebay spark verify --data .forebay", 2)
    assert "pyspark" in remedy
    # Alone, because uv may download and build it again to learn its dependencies.
    installed("uv pip install --no-deps pyspark", timeout=LONG_TIMEOUT)
    installed(remedy, timeout=LONG_TIMEOUT)

    report = json.loads(installed(f"{QUICKSTART_COMMAND} --compact -o json", timeout=LONG_TIMEOUT).stdout)

    assert report["compaction"]["problem"] == ""
    figures = report["compaction"]["figures"]
    assert figures["entriesIn"] == figures["entriesOut"] > 50
    assert figures["streamsIn"] > figures["streamsOut"] == 1
    west = report["peers"][1]
    assert west["offered"] == west["accepted"] > 50


def test_pip_installs_from_a_git_url_and_adds_an_extra(tmp_path):
    shell = Shell(tmp_path)
    # uv links the dependencies from its cache. pip only checks them, instead of downloading and unpacking them again.
    shell('uv venv --seed --python "$PYTHON" venv && uv pip install --requirements "$CHECKOUT/pyproject.toml"')
    shell('pip install --quiet "git+file://$CHECKOUT"', timeout=LONG_TIMEOUT)
    shell("forebay init outfeed demo")
    assert "Delivery complete" in shell(QUICKSTART_COMMAND).stdout
    shell(shell.remedy("forebay conduit bridge --peer udp/127.0.0.1:7448", 2))
    shell("python -c 'import forebay.client.bridge'")
