"""A Celery application with two queues, whose task creates a file."""

import os
from pathlib import Path

from celery import Celery
from kombu import Exchange, Queue

QUEUES = "mail", "reports"


def declared(queue_type: str) -> list[Queue]:
    return [Queue(name, Exchange(name), name, queue_arguments={"x-queue-type": queue_type}) for name in QUEUES]


app = Celery(broker=os.environ.get("BROKER_URL"), set_as_current=False)
app.conf.update(worker_prefetch_multiplier=2, worker_enable_remote_control=False)
app.conf.task_queues = declared(os.environ.get("QUEUE_TYPE", "classic"))


@app.task(name="touch")
def touch(path: str) -> None:
    Path(path).touch()
