"""A Celery application that knows its broker only by URL. It sends numbered tasks until standard input closes.

It prints `confirmed` when the broker has a task, and `settled` when the worker has run it.
"""

import multiprocessing
import os
import select
import sys
import time
from itertools import count

from celery import Celery
from kombu.exceptions import OperationalError

BACKLOG = 50
"""Number of tasks that wait in the broker, so that a failure always has something to lose."""
DRAIN_SECONDS = 50

app = Celery("shop", broker=sys.argv[1])
# RabbitMQ needs the same two settings to lose no task.
app.conf.update(broker_transport_options={"confirm_publish": True}, task_acks_late=True)
processes = multiprocessing.get_context("fork")
permits = processes.Semaphore(0)
done = processes.RawArray("b", 1_000_000)


def report(event: str, number: int) -> None:
    os.write(1, f"{event} {number} {time.time()}\n".encode())


@app.task(name="work")
def work(number: int) -> None:
    if not done[number]:
        permits.acquire()
    report("settled", number)
    done[number] = 1


def send() -> list[int]:
    """Send tasks until standard input closes, and return the confirmed ones."""
    confirmed = []
    for number in count():
        if select.select([sys.stdin], [], [], 0.05)[0]:
            break
        try:
            work.delay(number)
        except OperationalError:
            pass  # Not confirmed, so it may be lost.
        else:
            confirmed.append(number)
            report("confirmed", number)
        if number >= BACKLOG:
            permits.release()
    return confirmed


def main() -> None:
    worker = processes.Process(target=app.worker_main, args=(["--quiet", "worker", "--concurrency=1"],))
    worker.start()
    try:
        confirmed = send()
        for _ in range(2 * BACKLOG):
            permits.release()
        deadline = time.monotonic() + DRAIN_SECONDS
        while time.monotonic() < deadline and not all(done[number] for number in confirmed):
            time.sleep(0.1)
    finally:
        worker.terminate()


if __name__ == "__main__":
    main()
