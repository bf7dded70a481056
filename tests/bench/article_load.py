"""Offers articles with the client library, in a process of its own so that it can use the release under test.

Arguments: the service's address, the number of articles, and their kind in `CORPORA`.
"""

import sys
import time
from functools import partial

import uvloop

from bench.programs import report, wait_for_resume
from forebay.client import OutfeedClient
from forebay.pb.outfeed.v1.outfeed_pb2 import OUTCOME_ACCEPTED
from support.outfeed import corpus

SMALL = 2_048
LARGE = 750_000
CORPORA = {
    "uniform": partial(corpus.recent, size=SMALL),
    "varied": partial(corpus.varied, size=SMALL),
    "large": partial(corpus.binaries, size=LARGE),
}
"""Functions that yield a number of articles."""


async def main(address: str, count: int, kind: str) -> None:
    contents = [article.content for article in CORPORA[kind](count)]
    async with OutfeedClient.connect(address) as client:
        await client.peers()
        report(ready=True)
        await wait_for_resume()
        began, cpu = time.perf_counter(), time.process_time()
        accepted = sum([each.count async for each in client.offer(contents) if each.outcome == OUTCOME_ACCEPTED])
        report(began=began, ended=time.perf_counter(), cpu=time.process_time() - cpu, accepted=accepted)


if __name__ == "__main__":
    uvloop.run(main(sys.argv[1], int(sys.argv[2]), sys.argv[3]))
