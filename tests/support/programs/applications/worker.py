"""A worker whose jobs each wait for a line of standard input. Usage: worker.py plain|async|blocking|loop"""

import asyncio
import os
import signal
import sys

from forebay.client import run_worker
from forebay.client.sync import SyncStore

ADDRESS = os.environ["STORE"]


def plain(job):
    os.write(1, b"began " + job.body + b"\n")
    os.read(0, 1)


async def awaiting(job):
    os.write(1, b"began " + job.body + b"\n")
    readable = asyncio.Event()
    asyncio.get_running_loop().add_reader(0, readable.set)
    await readable.wait()
    asyncio.get_running_loop().remove_reader(0)


async def blocking(job):
    plain(job)


def loop():
    # Neither is closed: the last acknowledgement must leave all the same.
    jobs = SyncStore(ADDRESS).consume("jobs")
    signal.signal(signal.SIGTERM, lambda *_: jobs.stop())
    for job in jobs:
        plain(job)
        job.ack()


if sys.argv[1] == "loop":
    loop()
else:
    run_worker(ADDRESS, "jobs", {"plain": plain, "async": awaiting, "blocking": blocking}[sys.argv[1]])
