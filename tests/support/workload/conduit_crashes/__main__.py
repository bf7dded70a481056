"""Runs workloads: `python -m support.workload.conduit_crashes FIRST COUNT`."""

import logging
import os
import sys
from contextlib import suppress

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.common import processes
from support.common.network_namespace import isolate_network
from support.workload.conduit_crashes.run import make_plan, run
from support.workload.seeds import run_seeds

if __name__ == "__main__":
    first, count = map(int, sys.argv[1:])
    # As root, keep runs that are side by side from taking the ports of each other's restarting nodes.
    with suppress(PermissionError):
        isolate_network()
    logging.disable(logging.WARNING)  # The clients warn about every reconnect and discard.
    processes.PRELOADED[:] = [run.__module__, "forebay.store.queueing.hub"]
    sys.exit(uvloop.run(run_seeds(make_plan, run, first, count)))
