"""One workload for each service but the Store, which has its own; see `support.workload`."""

import os
import subprocess
import sys

import pytest

from support.common.environment import CHECKOUT
from support.common.prerequisites import missing
from support.common.processes import die_with_parent


@pytest.mark.external
@pytest.mark.parametrize("service", ["announcer", "conduit", "outfeed", "router"])
def test_a_service_with_default_settings_works_through_bursts_and_faults(service):
    if os.geteuid():
        missing("mounting a tmpfs needs root")
    command = [sys.executable, "-m", "support.workload", service]
    result = subprocess.run(
        command, cwd=CHECKOUT / "tests", capture_output=True, text=True, check=False, preexec_fn=die_with_parent
    )
    assert result.returncode == 0, result.stdout + result.stderr[-4000:]
