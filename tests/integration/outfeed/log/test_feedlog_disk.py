"""The feed log on a real disk, with concurrent operations and random kills."""

import asyncio
import random
import sys
from asyncio.subprocess import PIPE
from contextlib import suppress

import pytest

from forebay.msgstore.disk import RealDisk
from forebay.outfeed.log.feed_log import FeedLog
from support.common.environment import TESTS
from support.outfeed.feed_logs import key, open_feed_log, record, replayed

pytestmark = pytest.mark.slow


async def test_concurrent_append_release_and_maintenance_keep_reference_counts_exact(tmp_path, scale):
    entries, peers = 40_000 * scale, 3
    rng = random.Random(7)
    flushed: list[bytes] = []
    async with open_feed_log(RealDisk(tmp_path), peers=("a", "b", "c")) as log:

        async def send(first: int) -> None:
            for number in range(first, entries, 400):
                await log.append([record(n, 0b111) for n in range(number, number + 100)])

        async def settle(peer: int) -> int:
            cursor = count = 0
            while cursor < entries:
                found, cursor = log.read(cursor, 500, peer)
                keep = [t for t in found if rng.random() < 0.99]
                count += len(log.release(peer, rng.sample(keep, len(keep))))
                await asyncio.sleep(0)
            return count

        async def maintain() -> None:
            while True:
                log.history_mark = log.head - 1
                flushed.extend(await log.flush())
                await log.maintain()
                await asyncio.sleep(0.001)

        maintenance = asyncio.create_task(maintain())
        *_, a, b, c = await asyncio.gather(*map(send, range(0, 400, 100)), *map(settle, range(peers)))
        maintenance.cancel()
        with suppress(asyncio.CancelledError):
            await maintenance
        flushed += await log.close()
        assert len(flushed) == a + b + c
    async with open_feed_log(RealDisk(tmp_path), peers=()) as log:
        assert sum(log.count_owed(peer) for peer in range(peers)) == peers * entries - len(flushed)
        assert sum(count for _, count in log.references()) == peers * entries - len(flushed)
        assert log.damage == []


async def test_feed_log_loses_no_confirmed_record_when_the_process_is_killed(tmp_path, scale):
    numbers: dict[int, int] = {}
    released: set[int] = set()
    flushed: set[int] = set()
    rng = random.Random(11)
    for _ in range(4 * scale):
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "support.programs.feed_log_process",
            str(tmp_path),
            str(len(numbers) + 100_000),
            cwd=TESTS,
            stdout=PIPE,
        )
        assert process.stdout
        for _ in range(rng.randrange(3, 60)):
            words = (await process.stdout.readline()).decode().split()
            assert words
            record_event(words, numbers, released, flushed)
        process.kill()
        for line in (await process.stdout.read()).decode().splitlines(keepends=True):
            if line.endswith("\n"):
                record_event(line.split(), numbers, released, flushed)
        await process.wait()
        async with open_feed_log(RealDisk(tmp_path), peers=()) as log:
            assert_recovered(log, numbers, released, flushed)


def record_event(words: list[str], numbers: dict[int, int], released: set[int], flushed: set[int]) -> None:
    event, seq, *rest = words[0], *map(int, words[1:])
    match event:
        case "logged":
            numbers.update(zip(range(seq, seq + rest[1]), range(rest[0], rest[0] + rest[1]), strict=True))
        case "releasing":
            released.update(range(seq, seq + rest[0]))
        case "handed":
            flushed.update(range(seq, seq + rest[0]))


def assert_recovered(log: FeedLog, numbers: dict[int, int], released: set[int], flushed: set[int]) -> None:
    found = {token.seq: token.key for token in replayed(log)}
    assert {seq: key(numbers[seq]) for seq in numbers.keys() - released}.items() <= found.items()
    assert not flushed & found.keys()
    assert log.damage == []
