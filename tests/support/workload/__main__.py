"""Runs workloads, as root: `python -m support.workload SERVICE FIRST COUNT`."""

import os
import sys
from importlib import import_module

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.common import processes
from support.common.mounts import enter_mount_namespace
from support.workload.seeds import run_seeds

if __name__ == "__main__":
    enter_mount_namespace()
    service, first, count = sys.argv[1:]
    module = import_module(f"support.workload.{service}")
    processes.PRELOADED[:] = [module.__name__]
    workload = getattr(module, f"{service.capitalize()}Workload")
    sys.exit(uvloop.run(run_seeds(workload.make_plan, workload.run, int(first), int(count))))
