"""Runs the patterns at the same time, and prints their results. Arguments: ROUTER SECONDS."""

import asyncio
import inspect
import json
import os
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

from compat.patterns.catalog import PATTERNS, Site
from forebay.testing import TemporaryStore


async def result_of(run, site, seconds):
    try:
        async with asyncio.timeout(seconds):
            return await (run(site) if inspect.iscoroutinefunction(run) else asyncio.to_thread(run, site))
    except Exception as error:  # noqa: BLE001 it is the result
        traceback.print_exc()
        return repr(error)


async def main(router, seconds):
    names = {name: name.replace("_", "-")[:40].rstrip("-") for name in PATTERNS}
    queues = {names[name]: each.queue for name, each in PATTERNS.items() if each.queue is not None}
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(2 * len(PATTERNS)))
    with TemporaryStore(queues) as server:
        sites = {name: Site(server.address, server.amqp_url, router, names[name]) for name in PATTERNS}
        runs = (result_of(each.run, sites[name], float(seconds)) for name, each in PATTERNS.items())
        results = dict(zip(PATTERNS, await asyncio.gather(*runs), strict=True))
    print(json.dumps(results), flush=True)  # noqa: T201
    os._exit(0)  # The thread of a stalled pattern never ends.


asyncio.run(main(*sys.argv[1:]))
