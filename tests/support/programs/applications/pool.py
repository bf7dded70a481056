"""Publishes from a multiprocessing pool, the second time to a mistyped address. Usage: pool.py START_METHOD"""

import multiprocessing
import os
import sys

from forebay.client import NotStoredError
from forebay.client.sync import SyncStore

store = SyncStore(os.environ["STORE"])


def publish(address):
    store.publish(address, b"from the pool")


if __name__ == "__main__":
    with multiprocessing.get_context(sys.argv[1]).Pool(2) as pool:
        pool.map(publish, ["jobs"] * 4)
        try:
            pool.map(publish, ["jbos"])
        except NotStoredError as error:
            sys.exit(f"caught {error.message_address}")
