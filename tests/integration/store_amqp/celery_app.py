"""A Celery application with two queues, whose task creates a file."""

import os
from pathlib import Path

from celery import Celery

app = Celery(broker=os.environ.get("BROKER_URL"), set_as_current=False)
app.conf.update(worker_prefetch_multiplier=2, worker_enable_remote_control=False)


@app.task(name="touch")
def touch(path: str) -> None:
    Path(path).touch()
