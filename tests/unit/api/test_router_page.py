"""The manual lists every router metric, notice and alarm, and its commands and excerpts exist."""

import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

from forebay.cli.main import app
from forebay.protocols.router import skal
from forebay.router.links.settings import LinksSettings
from forebay.router.node import RouterNode
from forebay.router.service_metrics import PREFIX, service_metrics
from forebay.router.settings import RouterSettings
from forebay.runtime.tasks import Supervisor
from support.common.fake_clock import FakeClock

ROOT = Path(__file__).parents[3]
PAGES = {path.stem: path.read_text() for path in (ROOT / "docs" / "router").glob("*.md")}
REFERENCE = (ROOT / "docs" / "reference/router.md").read_text()
METRICS = (ROOT / "docs" / "reference/metrics.md").read_text()


async def test_router_docs_list_every_metric():
    node = RouterNode(RouterSettings(), LinksSettings(), FakeClock(), Supervisor())
    exported = {f"{each.name}_total" if each.type == "counter" else each.name for each in service_metrics(node)}
    assert set(re.findall(rf"`({PREFIX}_\w+)`", METRICS)) == exported


@pytest.mark.parametrize("notice", skal.NOTICES)
def test_router_docs_list_every_notice(notice):
    assert f"`{notice}`" in REFERENCE


@pytest.mark.parametrize("alarm", sorted(value for name, value in vars(skal).items() if name.startswith("ALARM_")))
def test_router_docs_list_every_alarm(alarm):
    assert f"`{alarm}`" in PAGES["operations"]


@pytest.mark.slow
@pytest.mark.parametrize("command", sorted(set(re.findall(r"forebay (router [a-z]+)", "".join(PAGES.values())))))
def test_commands_in_the_router_docs_exist(command):
    assert CliRunner().invoke(app, [*command.split(), "--help"]).exit_code == 0


def test_code_excerpts_in_the_router_docs_match_the_chat_example():
    chat = (ROOT / "examples" / "router" / "chat.py").read_text()
    shown = PAGES["messaging"].split("## Receive messages")[1].split("## Send a message")[0]
    for block in re.findall(r"```python\n(.*?)```", shown, re.DOTALL):
        assert all(line.strip() in chat for line in block.splitlines()), block
