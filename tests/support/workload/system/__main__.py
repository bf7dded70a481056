"""Runs workloads: `python -m support.workload.system FIRST COUNT [DIRECTORY, VERSION or COMMIT to run instead]`."""

import logging
import os
import subprocess
import sys
import tempfile
from pathlib import Path

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.common import processes
from support.workload.seeds import run_seeds
from support.workload.system.plan import make_plan
from support.workload.system.run import run

PACKAGE_ROOTS = ("services", "spark")


def run_against(source: str, first: str, count: str) -> int:
    """Run the seeds with the services, commands and clients of another checkout, a release or a commit."""
    from compat.released_code import extract  # imports pytest

    with tempfile.TemporaryDirectory(prefix="release-") as directory:
        is_checkout = Path(source).is_dir()
        root = Path(source).resolve() if is_checkout else extract(source, Path(directory), *PACKAGE_ROOTS, "examples")
        environment = os.environ | {"PYTHONPATH": os.pathsep.join(str(root / name) for name in PACKAGE_ROOTS)}
        return subprocess.run(
            [sys.executable, "-m", __package__, first, count], env=environment, check=False
        ).returncode


if __name__ == "__main__":
    first, count, *source = sys.argv[1:]
    if source:
        sys.exit(run_against(*source, first, count))
    logging.disable(logging.WARNING)  # The clients warn about every reconnect.
    processes.PRELOADED += ["forebay.cli.main", "forebay.shovel.service", "support.common.commands"]
    sys.exit(uvloop.run(run_seeds(make_plan, run, int(first), int(count))))
