"""The first examples of docs/clients.md work with the services that the page tells the reader to start."""

import subprocess
import sys

import pytest

from forebay.testing import TemporaryServices
from support.common.environment import FOREBAY
from support.common.manual import BLOCK, DOCS

pytestmark = pytest.mark.slow

SERVICES = {"7672": ("Store", "main"), "7720": ("Router", "east-0"), "7449": ("ConduitNode", "press")}


def test_blocking_examples_run_against_the_demo(tmp_path):
    page = (DOCS / "clients.md").read_text()
    blocks = [text for _, _, text in BLOCK.findall(page) if text.startswith("from forebay.client.sync import")]
    program = "\n".join(blocks)
    subprocess.run([FOREBAY, "init", "demo"], cwd=tmp_path, capture_output=True, check=True)
    with TemporaryServices(tmp_path / "demo") as services:
        for port, service in SERVICES.items():
            program = program.replace(f"127.0.0.1:{port}", services.address_of(*service))
        result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True)
        assert (result.stdout, result.stderr) == ("b'17'\n[b'one boat hook']\n", "")
        assert [order.message.body for order in services.store("main").get("orders")] == [b"one boat hook"]
