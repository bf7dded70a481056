"""Creates new clients in forked processes, while the parent has an open asyncio client and after it has closed it."""

import asyncio
import multiprocessing
import os
import sys

from forebay.client import ClientError, Store
from forebay.client.sync import SyncStore

ADDRESS = os.environ["STORE"]


async def publish():
    async with Store.connect(ADDRESS) as store:
        await store.publish("jobs", "child")


def child(kind):
    try:
        asyncio.run(publish()) if kind == "asyncio" else SyncStore(ADDRESS).publish("jobs", "child")
    except ClientError:
        sys.stdout.write(f"{kind} refused\n")


def fork(kind):
    process = multiprocessing.get_context("fork").Process(target=child, args=[kind])
    process.start()
    process.join(60)
    process.kill()


parent = Store.connect(ADDRESS)
asyncio.run(parent.publish("jobs", "parent"))
fork("asyncio")
fork("blocking")
asyncio.run(parent.close())
fork("asyncio")
