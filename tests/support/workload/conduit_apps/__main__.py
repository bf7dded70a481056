"""Runs workloads: `python -m support.workload.conduit_apps FIRST COUNT`."""

import logging
import os
import sys

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.common import processes
from support.conduit.machines import CLONE_NEWNET
from support.kube.pod_network import batch
from support.workload.conduit_apps.plan import make_plan
from support.workload.conduit_apps.run import run
from support.workload.seeds import run_seeds


def isolate_network() -> None:
    """As root, keep runs that are side by side from taking the ports of each other's restarting nodes."""
    if processes.LIBC.unshare(CLONE_NEWNET) == 0:
        batch("link set lo up")


if __name__ == "__main__":
    first, count = map(int, sys.argv[1:])
    isolate_network()
    logging.disable(logging.WARNING)  # The clients warn about every reconnect and discard.
    processes.PRELOADED[:] = [run.__module__, "forebay.store.queueing.hub"]
    sys.exit(uvloop.run(run_seeds(make_plan, run, first, count)))
