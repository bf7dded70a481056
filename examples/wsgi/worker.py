"""Ships the orders until Ctrl-C."""

import json
import os

from forebay.client import Delivery, run_worker

STOCK = {"anchor", "oar", "rope"}


def ship(job: Delivery) -> None:
    item = json.loads(job.body)["item"]
    if item not in STOCK:
        raise LookupError(f"{item} is out of stock")
    print("shipped order", job.message_id, flush=True)


if __name__ == "__main__":
    run_worker(os.environ.get("STORE_ADDRESS", "127.0.0.1:7672"), "orders", ship)
