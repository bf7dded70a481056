"""Runs the patterns of a release at the same time, and prints their results. Arguments: VERSION ROUTER SECONDS."""

import asyncio
import inspect
import json
import os
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

from compat.patterns.catalog import Site, patterns_of
from forebay.testing import TemporaryStore


async def result_of(run, site, seconds):
    try:
        async with asyncio.timeout(seconds):
            return await (run(site) if inspect.iscoroutinefunction(run) else asyncio.to_thread(run, site))
    except Exception as error:  # noqa: BLE001 it is the result
        traceback.print_exc()
        return repr(error)


async def main(version, router, seconds):
    patterns = patterns_of(version)
    names = {name: name.replace("_", "-")[:40].rstrip("-") for name in patterns}
    queues = {names[name]: each.queue for name, each in patterns.items() if each.queue is not None}
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(2 * len(patterns)))
    with TemporaryStore(queues) as server:
        sites = {name: Site(server.address, server.amqp_url, router, names[name]) for name in patterns}
        runs = (result_of(each.run, sites[name], float(seconds)) for name, each in patterns.items())
        results = dict(zip(patterns, await asyncio.gather(*runs), strict=True))
    print(json.dumps(results), flush=True)  # noqa: T201
    os._exit(0)  # The thread of a stalled pattern never ends.


asyncio.run(main(*sys.argv[1:]))
