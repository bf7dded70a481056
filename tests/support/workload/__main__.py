"""Runs workloads, as root: `python -m support.workload SERVICE [FIRST COUNT]`.

Without seeds, it runs CI's plan. With `failovers` in their place, it runs only planned failovers.
"""

import os
import subprocess
import sys
from importlib import import_module

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.common import processes
from support.common.mounts import enter_mount_namespace
from support.workload.seeds import run_seeds

APPLICATIONS = {"conduit": ("conduit_apps", "conduit_crashes"), "router": ("router_subscribers",)}
"""The further workloads that a service has for the same seeds."""

if __name__ == "__main__":
    enter_mount_namespace()
    service, *seeds = sys.argv[1:]
    module = import_module(f"support.workload.{service}")
    processes.PRELOADED[:] = [module.__name__]
    workload = getattr(module, f"{service.capitalize()}Workload")
    make_plan = workload.make_plan if seeds else lambda _: workload.fixed_plan
    if seeds == ["failovers"]:
        seeds, make_plan = [], lambda _: workload.failover_plan()
    first, count = seeds or (0, 1)
    failed = uvloop.run(run_seeds(make_plan, workload.run, int(first), int(count)))
    for module in APPLICATIONS.get(service, ()) if seeds else ():
        command = [sys.executable, "-m", f"support.workload.{module}", *seeds]
        failed |= subprocess.call(command, preexec_fn=processes.die_with_parent) != 0
    sys.exit(failed)
