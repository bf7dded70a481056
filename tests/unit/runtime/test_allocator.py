"""Tuning of the C library's allocator."""

import platform
import subprocess
import sys

import pytest

from forebay.runtime import allocator

PROGRAM = """
import resource, runpy, sys
if len(sys.argv) > 1:
    runpy.run_path(sys.argv[1])["reuse_large_buffers"]()
before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
for _ in range(30):
    batches = [b"x" * 500_000 for _ in range(4)]
    del batches
print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before)
"""


def page_faults(*arguments):
    return int(subprocess.check_output([sys.executable, "-S", "-c", PROGRAM, *arguments]))


@pytest.mark.slow
@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc is tuned")
def test_allocator_tuning_reduces_page_faults_for_large_buffers():
    assert page_faults(allocator.__file__) < page_faults() / 5
