"""A worker of `bad_jobs`: `python job_worker.py ADDRESS async|thread FILE`. It appends each job that it finishes."""

import asyncio
import os
import sys
import time
from pathlib import Path

from forebay.client import Delivery, run_worker

CONCURRENCY = 4
SECONDS = {"healthy": 0.02, "fails": 0, "hangs": 3600, "crashes": 0.01}


def kind_of(job: Delivery) -> str:
    return job.body.decode().partition(" ")[0]


def finish(job: Delivery) -> None:
    if kind_of(job) == "crashes":
        os._exit(1)
    if kind_of(job) == "fails":
        raise ValueError("this job always fails")
    with Path(sys.argv[3]).open("ab") as finished:
        finished.write(job.body + b"\n")


def in_thread(job: Delivery) -> None:
    time.sleep(SECONDS[kind_of(job)])
    finish(job)


async def on_loop(job: Delivery) -> None:
    await asyncio.sleep(SECONDS[kind_of(job)])
    finish(job)


if __name__ == "__main__":
    run_worker(sys.argv[1], "jobs", {"async": on_loop, "thread": in_thread}[sys.argv[2]], concurrency=CONCURRENCY)
