"""The load generator for blocking Python programs: Forebay's client for a Store, and pika for RabbitMQ.

Threads publish one message at a time, as in a web server. Without publishers, one consumer drains a backlog.
"""

import gc
import json
import signal
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from types import SimpleNamespace
from typing import Any
from uuid import uuid4

import pika

from bench.programs import report
from forebay.client import run_worker
from forebay.client.sync import SyncStore


class Progress:
    """Counts the handled messages of all threads."""

    def __init__(self) -> None:
        self.handled: list[None] = []
        self.is_over = False

    def count(self, _: object = None) -> None:
        self.handled.append(None)

    def measure(self, settings: SimpleNamespace) -> None:
        """Report the start and the results of the measured interval, which ends early if the backlog does."""
        while not self.handled:
            time.sleep(0.001)
        time.sleep(settings.warm_up)
        report()
        began = time.monotonic()
        before = len(self.handled)
        while time.monotonic() < began + settings.seconds and not 0 < settings.messages <= len(self.handled):
            time.sleep(0.01)
        report(seconds=time.monotonic() - began, messages=len(self.handled) - before)
        self.is_over = True


def properties() -> dict[str, Any]:
    identifier = str(uuid4())
    return {"message_id": identifier, "headers": {"trace-id": identifier, "event": "order.created"}}


def open_publishers(settings: SimpleNamespace, stack: ExitStack) -> list[Callable[[], object]]:
    """Return each thread's function that publishes a message. Threads can share a SyncStore, but nothing of pika."""
    [queue] = settings.queues
    body = bytes(settings.size)
    if settings.protocol == "grpc":
        store = stack.enter_context(SyncStore(settings.url))
        return [lambda: store.publish(queue, body, exchange="", **properties())] * settings.publishers

    def open_channel() -> Callable[[], object]:
        channel = stack.enter_context(pika.BlockingConnection(pika.URLParameters(settings.url))).channel()
        channel.confirm_delivery()
        return lambda: channel.basic_publish("", queue, body, pika.BasicProperties(delivery_mode=2, **properties()))

    return [open_channel() for _ in range(settings.publishers)]


def publish(settings: SimpleNamespace, progress: Progress) -> None:
    def repeat(publish_one: Callable[[], object]) -> None:
        while not progress.is_over:
            progress.count(publish_one())

    with ExitStack() as stack, ThreadPoolExecutor(settings.publishers) as threads:
        list(threads.map(repeat, open_publishers(settings, stack)))


def drain_with_pika(settings: SimpleNamespace, progress: Progress) -> None:
    with pika.BlockingConnection(pika.URLParameters(settings.url)) as connection:
        channel = connection.channel()
        channel.basic_qos(prefetch_count=settings.prefetch)
        for method, _, body in channel.consume(settings.queues[0]):
            progress.count(body)
            channel.basic_ack(method.delivery_tag)
            if progress.is_over or len(progress.handled) >= settings.messages:
                break


def drain_in_loop(settings: SimpleNamespace, progress: Progress) -> None:
    with SyncStore(settings.url) as store, store.consume(settings.queues[0], prefetch=settings.prefetch) as jobs:
        for job in jobs:
            progress.count(job.body)
            job.ack()
            if progress.is_over or len(progress.handled) >= settings.messages:
                break


def drain_with_worker(settings: SimpleNamespace, progress: Progress) -> None:
    run_worker(settings.url, settings.queues[0], progress.count, prefetch=settings.prefetch)


def choose_program(settings: SimpleNamespace) -> Callable[[SimpleNamespace, Progress], None]:
    if settings.publishers:
        return publish
    if settings.protocol == "amqp":
        return drain_with_pika
    return drain_with_worker if settings.run_worker else drain_in_loop


def main(settings: SimpleNamespace) -> None:
    progress = Progress()
    program = choose_program(settings)

    def measure() -> None:
        progress.measure(settings)
        if program is drain_with_worker:
            signal.pthread_kill(threading.main_thread().ident or 0, signal.SIGTERM)

    measuring = threading.Thread(target=measure, daemon=True)
    measuring.start()
    program(settings, progress)
    measuring.join()


if __name__ == "__main__":
    gc.freeze()
    main(SimpleNamespace(**json.loads(sys.argv[1])))
