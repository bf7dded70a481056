"""Runs the steps of a plan on both deployments, side by side."""

import asyncio
import tempfile
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random

from support.workload.redis_operations.cluster import ClusterDeployment
from support.workload.redis_operations.gateway import Gateway
from support.workload.redis_operations.plan import Plan
from support.workload.redis_operations.sentinel import SentinelDeployment

DEPLOYMENTS = {"sentinel": SentinelDeployment, "cluster": ClusterDeployment}


async def run(plan: Plan) -> str:
    runs = [_run_deployment(name, steps, Random(plan.seed)) for name, steps in plan.steps.items()]
    results = await asyncio.gather(*runs, return_exceptions=True)
    for result in results:
        if isinstance(result, BaseException):
            raise result
    return "; ".join(results)


async def _run_deployment(name, steps, random):
    async with AsyncExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        redis = DEPLOYMENTS[name](random)
        gateway = redis.gateway = Gateway(directory, await redis.create(stack))
        stack.push_async_callback(gateway.node.close)
        await redis.install()
        await redis.settle()
        await gateway.subscribe()
        for step in steps:
            try:
                await _run_step(redis, gateway, step)
            except Exception as error:
                error.add_note(f"{name}: {step}")
                raise
        return f"{name}: {len(gateway.confirmed)} samples, {gateway.lost} lost as documented"


async def _run_step(redis, gateway, step):
    async with gateway.publishing():
        await redis.settle()
        await gateway.assert_warns(is_expected=False)
        may_lose = await getattr(redis, step.operation)()
        await redis.settle()
        await gateway.assert_writes()
        await gateway.assert_warns(is_expected=False)
    if step.restarts_node:
        await gateway.restart()
    await gateway.assert_delivers(may_lose=may_lose)
