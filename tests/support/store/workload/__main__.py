"""Runs workloads, as root: `python -m support.store.workload FIRST COUNT`."""

import gc
import os
import sys

# gRPC reads this when it is imported.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "false"

import uvloop

from support.store.workload.bad_jobs import BadJobsPlan, make_bad_jobs_plan, run_bad_jobs
from support.store.workload.cluster import isolate
from support.store.workload.plan import Plan, make_plan
from support.store.workload.run import run
from support.store.workload.workers import WorkersPlan, make_workers_plan, run_workers
from support.workload.seeds import run_seeds


def choose_plan(seed: int) -> Plan | WorkersPlan | BadJobsPlan:
    return {6: make_bad_jobs_plan, 7: make_workers_plan}.get(seed % 10, make_plan)(seed)


async def run_plan(plan: Plan | WorkersPlan | BadJobsPlan) -> str:
    return await {Plan: run, WorkersPlan: run_workers, BadJobsPlan: run_bad_jobs}[type(plan)](plan)


if __name__ == "__main__":
    isolate()
    gc.freeze()
    gc.set_threshold(50_000)
    sys.exit(uvloop.run(run_seeds(choose_plan, run_plan, *map(int, sys.argv[1:]))))
