"""The load generator for Celery: one producer with confirms, and a prefork worker that acknowledges late."""

import asyncio
import json
import multiprocessing
import os
import random
import sys
import time
import warnings
from threading import Thread
from types import SimpleNamespace

from celery import Celery, signals
from celery.exceptions import SecurityWarning
from kombu import Exchange, Queue

from bench.everyday.meter import Meter
from support.common.processes import die_with_parent

MAX_BACKLOG = 100
"""Less than for the other clients, so that the producer does not take the CPU from a worker that has fallen behind."""
START_TIMEOUT = 120

app = Celery()
forks = multiprocessing.get_context("fork")
latencies = forks.SimpleQueue()
worker_is_ready = forks.Event()


@app.task(name="record", ignore_result=True)
def record(published: float, padding: str) -> None:
    latencies.put(time.monotonic() - published)


@signals.worker_ready.connect
def announce_worker(**_: object) -> None:
    worker_is_ready.set()


def work() -> None:
    die_with_parent()
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # Standard output is for the reports.
    app.worker_main(["worker", "--loglevel=error", "--without-mingle", "--without-gossip", "--without-heartbeat"])


def collect(meter: Meter) -> None:
    while True:
        meter.deliveries.append(latencies.get())


def produce(settings: SimpleNamespace, meter: Meter) -> None:
    padding = "x" * settings.size
    while not meter.is_over:
        if meter.backlog > MAX_BACKLOG:
            time.sleep(0.01)
            continue
        began = time.monotonic()
        record.apply_async((began, padding), queue=random.choice(settings.queues))
        meter.confirms.append(time.monotonic() - began)


async def measure(settings: SimpleNamespace) -> None:
    meter = Meter()
    Thread(target=collect, args=[meter], daemon=True).start()
    await asyncio.gather(asyncio.to_thread(produce, settings, meter), meter.measure(settings.warm_up, settings.seconds))
    await meter.wait_for_deliveries()


def main(settings: SimpleNamespace) -> None:
    exchange = Exchange("tasks", "topic")
    app.conf.update(
        broker_url=settings.url,
        broker_transport_options={"confirm_publish": True},
        # Celery declares 28 queues for delays, which would use the CPU in later rows if they were quorum queues.
        broker_native_delayed_delivery_queue_type="classic",
        task_queues=[Queue(name, exchange, name, queue_arguments=settings.arguments) for name in settings.queues],
        task_default_queue=settings.queues[0],
        task_acks_late=True,
        worker_concurrency=settings.workers,
        worker_prefetch_multiplier=settings.prefetch,
    )
    warnings.simplefilter("ignore", SecurityWarning)  # about running as root
    worker = forks.Process(target=work)
    worker.start()
    try:
        assert worker_is_ready.wait(START_TIMEOUT), "the worker did not start"
        asyncio.run(measure(settings))
    finally:
        worker.terminate()
        worker.join()


if __name__ == "__main__":
    main(SimpleNamespace(**json.loads(sys.argv[1])))
