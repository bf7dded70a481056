"""A queue of millions of messages uses little memory during any operation."""

import subprocess
import sys

import pytest

from support.common.environment import TESTS
from support.programs import deep_queue

pytestmark = pytest.mark.long("a further size of queue, beside test_resident_memory.py")

COUNT = 500_000
"""The count at the default scale; full scale uses ten times as many."""

LIMIT = 160 << 10
"""KiB of memory; the contents total about 100 MB at the default scale and 1 GB at full scale."""

SMALL_LIMIT = 64 << 10


@pytest.mark.parametrize("kind", ["embedded", "stored"])
def test_very_long_queue_stays_within_its_memory_limit(tmp_path, scale, kind):
    command = [sys.executable, "-m", deep_queue.__name__, tmp_path, str(COUNT * scale), kind]
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=TESTS)
    assert done.returncode == 0, done.stderr
    growth = [int(value) for value in done.stdout.split()]
    assert max(growth) < (LIMIT if scale > 1 else SMALL_LIMIT), growth
