"""The example under `forebay up`: the console's page, and reloading."""

import re
import signal

import pytest
import yaml

from forebay.client import Store
from support.common.console import console_session
from support.common.environment import CHECKOUT, FOREBAY
from support.common.eventually import eventually
from support.common.ports import free_port
from support.common.processes import Running

pytestmark = pytest.mark.slow


async def test_a_reload_resumes_a_paused_shovel_and_the_console_shows_it(tmp_path):
    example = (CHECKOUT / "examples/shovel/shovel.yaml").read_text()
    manifests = {each["metadata"]["name"]: each for each in yaml.safe_load_all(example)}
    ports = {name: free_port() for name in ("sales", "branch", "office")}
    for name, port in ports.items():
        manifests[name]["spec"]["listeners"] = {"grpc": {"port": port}, "health": {"port": free_port()}}

    def write(*, pause):
        manifests["sales"]["spec"]["pause"] = pause
        file.write_text(yaml.safe_dump_all(manifests.values()))

    file, log = tmp_path / "shovel.yaml", tmp_path / "log"
    write(pause=True)
    options = ["--data", tmp_path / "data", "--console", f"127.0.0.1:{free_port()}"]
    up = Running([FOREBAY, "up", "-f", file, *options], log)
    try:
        url = (await eventually(lambda: re.search(r"Console: (\S+)", log.read_text())))[1]
        async with (
            console_session(url) as visitor,
            Store.connect(f"127.0.0.1:{ports['branch']}") as branch,
            Store.connect(f"127.0.0.1:{ports['office']}") as office,
        ):
            await visitor.sees("/r/Shovel/default/sales", "paused")
            await branch.publish("sales.north", b"boat hook")
            write(pause=False)
            up.send(signal.SIGHUP)
            assert [each.message.body for each in await eventually(lambda: office.get("ledger"))] == [b"boat hook"]
            await visitor.sees("/r/Shovel/default/sales", "running", "Endpoints", "queue outbox")
    finally:
        up.stop()
    assert up.status == 0, up.tail()


async def test_shovel_and_console_reach_stores_that_require_a_login(tmp_path_factory):
    directory = tmp_path_factory.mktemp("up")  # The path of a socket must be short.
    manifests = list(yaml.safe_load_all((CHECKOUT / "examples/shovel/shovel.yaml").read_text()))
    for each in manifests:
        if each["kind"] in ("Store", "Shovel"):
            each["spec"]["listeners"] = {"grpc": {"port": free_port()}, "health": {"port": free_port()}}
    file, log = directory / "shovel.yaml", directory / "log"
    file.write_text(yaml.safe_dump_all(manifests))
    options = ["--data", directory, "--console", f"127.0.0.1:{free_port()}", "--require-login"]
    up = Running([FOREBAY, "up", "-f", file, *options], log)
    try:
        await eventually(lambda: "Console: its URL is in" in log.read_text())
        assert "token=" not in log.read_text()
        async with (
            console_session((directory / "console-url").read_text().strip()) as visitor,
            Store.connect(f"unix:{directory}/sockets/default.branch") as branch,
            Store.connect(f"unix:{directory}/sockets/default.office") as office,
        ):
            await branch.publish("sales.north", b"boat hook")
            assert [each.message.body for each in await eventually(lambda: office.get("ledger"))] == [b"boat hook"]
            await visitor.sees("/r/Store/default/office", "ledger")
    finally:
        up.stop()
    assert up.status == 0, up.tail()
