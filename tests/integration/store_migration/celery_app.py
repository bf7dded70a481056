"""A Celery application whose tasks record their numbers. As a program, it submits tasks until it is told to stop.

Every fifth task asks Celery for a retry. Every seventh is rejected once, and returns through a queue with a TTL.
"""

import os
import sys
import time
from itertools import count
from pathlib import Path

from celery import Celery
from celery.exceptions import Reject
from kombu import Exchange, Queue

DIRECTORY = Path(os.environ["RECORDS"])
NAME = os.environ["NAME"]

app = Celery(broker=os.environ["BROKER_URL"])
app.conf.update(
    broker_transport_options={"confirm_publish": True},
    task_acks_late=True,
    task_default_queue="jobs",
    task_queues=[Queue("jobs", Exchange("jobs"), "jobs", queue_arguments={"x-dead-letter-exchange": "retry"})],
    worker_enable_remote_control=False,
)


def record(file: str, number: int) -> None:
    with (DIRECTORY / file).open("a") as stream:
        stream.write(f"{number}\n")


@app.task(name="work", bind=True)
def work(task, number: int) -> None:
    if number % 5 == 0 and not task.request.retries:
        record(f"retried-{NAME}", number)
        raise task.retry(countdown=1)
    if number % 7 == 0 and "x-death" not in vars(task.request):
        record(f"rejected-{NAME}", number)
        raise Reject(requeue=False)
    record(f"done-{NAME}", number)


def submit(first: int) -> None:
    for number in count(first):
        if (DIRECTORY / f"stop-{NAME}").exists():
            return
        work.delay(number)
        record(f"confirmed-{NAME}", number)
        time.sleep(0.005 if number < 300 else 0.05)


if __name__ == "__main__":
    submit(int(sys.argv[1]))
