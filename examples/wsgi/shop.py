"""What the views of both frameworks do."""

import json

from messaging import searches, store, thread


def place_order(item: str) -> dict[str, str]:
    store.publish("orders", json.dumps({"item": item}))
    return {"queued": item}


def get_price(item: str) -> dict[str, int]:
    searches().publish([item.encode()])
    return {"cents": int(thread().request("prices", "quote", item.encode(), timeout=5).body)}
