"""The client of `backlog_work_bench`, which also runs with the code of the last release.

python -m bench.backlog_work {delete,delete-scattered,replay,command,asyncio,blocking} ADDRESS MESSAGES
"""

import json
import subprocess
import sys
import time
from contextlib import redirect_stdout
from itertools import islice

import uvloop

from forebay.cli.options import Output
from forebay.cli.store.consume import ConsumeLimits, consume_messages
from forebay.cli.store.settle_action import SettleAction
from forebay.client import Selector, Store
from forebay.client.sync import SyncStore

OLD = Selector(headers={"kind": "old"})


async def work(kind: str, address: str, messages: int) -> None:
    async with Store.connect(address) as store:
        if kind == "delete":
            assert await store.purge("jobs", select=OLD) == messages
        elif kind == "delete-scattered":
            assert await store.purge("jobs", select=OLD) == messages // 2
        elif kind == "replay":
            assert await store.replay("jobs", OLD, to_queue="returned") == messages
        else:
            async with store.consume("jobs") as consumer:
                async for delivery in consumer:
                    delivery.ack()
                    if not (messages := messages - 1):
                        break


def main(kind: str, address: str, messages: int) -> None:
    print("{}", flush=True)
    input()
    before = time.process_time()
    if kind == "blocking":
        with SyncStore.connect(address) as store, store.consume("jobs") as consumer:
            for delivery in islice(consumer, messages):
                delivery.ack()
    elif kind == "command":  # It writes to a pipe, whose reader wakes up for each line.
        reader = subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True)
        with reader, redirect_stdout(reader.stdin):
            uvloop.run(
                consume_messages("jobs", ConsumeLimits(messages), SettleAction.ACK, False, address, None, Output.TABLE)
            )
    else:
        uvloop.run(work(kind, address, messages))
    print(json.dumps({"cpu": time.process_time() - before}), flush=True)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
