"""The quick tier's workers together run every test once, and hide no failure."""

import subprocess
import sys

import pytest

from support.common.environment import TESTS
from support.plugin import QUICK_TIER

pytestmark = pytest.mark.slow

DIRECTORIES = 8


def run_suite(root, last_file):
    (root / "pytest.ini").write_text(f"[pytest]\npythonpath = '{TESTS}'\n")
    for number, text in enumerate([*["def test(): pass"] * DIRECTORIES, last_file]):
        (root / f"area{number}").mkdir()
        (root / f"area{number}" / f"test_{number}.py").write_text(text)
    command = [sys.executable, "-m", "pytest", "-v", "-p", "support.plugin", "--numprocesses=2", "-m", QUICK_TIER]
    return subprocess.run([*command, "--basetemp=temporary"], cwd=root, capture_output=True, text=True, check=False)


def test_each_test_runs_once_and_a_collection_error_fails_the_run(tmp_path):
    result = run_suite(tmp_path, "raise ImportError")
    assert result.returncode == 1
    assert "scheduling tests via ByShard" in result.stdout
    assert [result.stdout.count(f"PASSED area{number}/") for number in range(DIRECTORIES)] == [1] * DIRECTORIES
    assert "1 error" in result.stdout


def test_crashed_worker_fails_the_run(tmp_path):
    result = run_suite(tmp_path, "import os\ndef test_crash(): os._exit(0)\ndef test_next(): pass")
    assert result.returncode == 1
    assert "crashed while running" in result.stdout
