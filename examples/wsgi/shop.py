"""What the views of both frameworks do. Importing this module makes no call, so Gunicorn can fork after that."""

import json
import os

from forebay.client import ALL_ERRORS
from forebay.client.sync import SyncStore

store = SyncStore(os.environ.get("STORE_ADDRESS", "127.0.0.1:7672"), timeout=5)


def place_order(order: str, item: str) -> tuple[dict[str, str], int]:
    try:
        store.publish("orders", json.dumps({"item": item}), message_id=order)
    except ALL_ERRORS:
        return {"error": "the order may not have been placed: send the same request again"}, 503
    return {"queued": item}, 202
