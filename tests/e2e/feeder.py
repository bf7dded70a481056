"""Offers articles and prints each outcome. Run in a pod with: ADDRESS COUNT.

With a COUNT of 0, it continues until standard input closes.
"""

import asyncio
import select
import sys
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from email.utils import format_datetime
from pathlib import Path
from uuid import uuid4

from forebay.client import OutfeedClient

RUN = uuid4().hex[:8]
ids: list[str] = []


def is_finished(count: int) -> bool:
    return len(ids) == count if count else bool(select.select([sys.stdin], [], [], 0)[0])


async def articles(count: int) -> AsyncIterator[bytes]:
    while not is_finished(count):
        number = len(ids)
        ids.append(f"<{RUN}.{number}@e2e.example>")
        await asyncio.sleep(0.001 if count else 0.03)
        head = f"Path: e2e!not\r\nFrom: a@b.example\r\nNewsgroups: misc.test\r\nSubject: {number}\r\n"
        date = format_datetime(datetime.now(UTC))
        yield f"{head}Message-ID: {ids[-1]}\r\nDate: {date}\r\n\r\nHello.\r\n".encode()


async def main(address: str, count: int) -> None:
    answered = set()
    async with OutfeedClient.connect(address, tls=Path("/etc/forebay/tls")) as client:
        async for verdict in client.offer(articles(count)):
            for number in range(verdict.first, verdict.first + verdict.count):
                print(ids[number], verdict.outcome, flush=True)  # noqa: T201
                answered.add(number)
    assert len(answered) == len(ids), "articles without a verdict"


asyncio.run(main(sys.argv[1], int(sys.argv[2])))
