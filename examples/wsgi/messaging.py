"""The clients of a Flask or Django shop. Importing this module makes no call, so Gunicorn can fork after that."""

import os
from functools import cache
from uuid import uuid4

from forebay.client.sync import SyncAttachment, SyncConduitClient, SyncProcess, SyncPublisher, SyncStore, SyncThread

store = SyncStore(os.environ.get("STORE_ADDRESS", "127.0.0.1:7672"), timeout=5)
router = SyncProcess(os.environ.get("ROUTER_ADDRESS", "127.0.0.1:7720"), "web", timeout=5)
conduit = SyncConduitClient(os.environ.get("CONDUIT_ADDRESS", "127.0.0.1:7449"), timeout=5)


@cache
def thread() -> SyncThread:
    return router.thread(f"web-{uuid4().hex}")


@cache
def attachment() -> SyncAttachment:
    return conduit.attach("web")


@cache
def searches() -> SyncPublisher:
    return attachment().publisher("/searches")
