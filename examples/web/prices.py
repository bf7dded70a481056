"""Answers the shop's requests for prices until SIGTERM or Ctrl-C. It uses the blocking client."""

import os
import signal
import sys

from forebay.client.router import BlockingThread, Message
from forebay.client.sync import SyncProcess


def quote(thread: BlockingThread, request: Message) -> None:
    thread.reply(request, "price", b"%d" % (100 * len(request.body)))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with SyncProcess.from_secret(os.environ.get("ROUTER_SECRET", "local/router"), name="prices") as process:
        process.thread("prices", quote).ended.result()
