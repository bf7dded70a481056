"""Runs workloads, as root: `python -m support.store.workload FIRST COUNT`."""

import gc
import os
import sys

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.store.workload.cluster import isolate
from support.store.workload.plan import Plan, make_plan
from support.store.workload.run import run
from support.store.workload.workers import WorkersPlan, make_workers_plan, run_workers
from support.workload.seeds import run_seeds


def choose_plan(seed: int) -> Plan | WorkersPlan:
    return make_workers_plan(seed) if seed % 10 == 7 else make_plan(seed)


async def run_plan(plan: Plan | WorkersPlan) -> str:
    return await (run_workers(plan) if isinstance(plan, WorkersPlan) else run(plan))


if __name__ == "__main__":
    isolate()
    gc.freeze()
    gc.set_threshold(50_000)
    sys.exit(uvloop.run(run_seeds(choose_plan, run_plan, *map(int, sys.argv[1:]))))
