"""Processes invoices until SIGTERM or Ctrl-C."""

import json
import os

from forebay.client import Delivery, run_worker


def handle(job: Delivery) -> None:
    try:
        invoice = json.loads(job.body)
    except ValueError:
        job.reject(error="not JSON")  # A retry cannot help.
        return
    print("billed", invoice["customer"], flush=True)  # An exception requeues the job.


if __name__ == "__main__":
    run_worker(os.environ.get("FOREBAY_STORE", "127.0.0.1:7672"), "invoices", handle, concurrency=4)
