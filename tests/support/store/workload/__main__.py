"""Runs workloads, as root: `python -m support.store.workload FIRST COUNT`."""

import gc
import os
import sys

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.store.workload.cluster import isolate
from support.store.workload.plan import make_plan
from support.store.workload.run import run
from support.workload.seeds import run_seeds

if __name__ == "__main__":
    isolate()
    gc.freeze()
    gc.set_threshold(50_000)
    sys.exit(uvloop.run(run_seeds(make_plan, run, *map(int, sys.argv[1:]))))
