"""The manual lists every conduit metric, and its commands and code examples are valid."""

import ast
import re
from pathlib import Path

import pytest
from typer.testing import CliRunner

from forebay.api.v1alpha1 import ConduitNodeSpec
from forebay.cli.main import app
from forebay.conduit.node import ServiceNode
from forebay.conduit.service_metrics import PREFIX, service_metrics
from forebay.conduit.settings import ClientSettings
from forebay.conduit.specs import node_settings, transport_settings
from forebay.runtime.tasks import Supervisor
from support.common.fake_clock import FakeClock

ROOT = Path(__file__).parents[3]
PAGES = "".join(page.read_text() for page in sorted((ROOT / "docs/conduit").glob("*.md")))
METRICS = (ROOT / "docs" / "reference/metrics.md").read_text()


async def test_conduit_docs_list_every_metric():
    spec = ConduitNodeSpec()
    transport = transport_settings(spec, "127.0.0.1", [])
    node = ServiceNode(node_settings(spec, b"1", {}), transport, ClientSettings(), FakeClock(), Supervisor())
    exported = {f"{each.name}_total" if each.type == "counter" else each.name for each in service_metrics(node)}
    assert set(re.findall(rf"`({PREFIX}_\w+)`", METRICS)) == exported


@pytest.mark.slow
@pytest.mark.parametrize("command", sorted(set(re.findall(r"forebay (conduit [a-z]+)", PAGES))))
def test_commands_in_the_conduit_docs_exist(command):
    assert CliRunner().invoke(app, [*command.split(), "--help"]).exit_code == 0


@pytest.mark.parametrize("block", re.findall(r"```python\n(.*?)```", PAGES, re.DOTALL))
def test_python_examples_in_the_conduit_docs_compile(block):
    compile(block, "page", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
