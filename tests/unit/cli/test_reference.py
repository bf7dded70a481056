import subprocess
import sys
from pathlib import Path

import pytest

DOCS = Path(__file__).parents[3] / "docs"


@pytest.mark.slow
def test_generated_cli_reference_page_is_up_to_date():
    command = [sys.executable, DOCS / "_generate/generate_cli.py", "--check"]
    assert subprocess.run(command, capture_output=True, text=True, check=False).stderr == ""
