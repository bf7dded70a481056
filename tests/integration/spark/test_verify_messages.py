import argparse
import asyncio
from pathlib import Path

import pytest
from google_crc32c import value

from forebay.msgstore import Put, RealDisk, StoreSettings
from forebay.store.backing.queue_directory import DATA
from forebay_spark.errors import JobError, OptionError
from forebay_spark.jobs import verify_messages
from forebay_spark.runtime.result import JobResult
from support.outfeed.feed_logs import key, records
from support.spark.data_directories import flip, locate_body, message_file, message_files, opened
from support.store.hub import HubHarness, queue

pytestmark = pytest.mark.slow


@pytest.fixture
def verify(spark):
    def run(directory: Path) -> JobResult:
        return verify_messages.run(argparse.Namespace(data=directory), spark)

    return run


@pytest.fixture
async def directory(tmp_path: Path) -> Path:
    """Return a cleanly closed directory in which one peer needs articles 0 to 9, and both need 20 to 39."""
    async with opened(tmp_path) as data:
        await data.accept(0, 40)
        await data.release(range(10), peers=[0])
        await data.release(range(10, 20))
    return tmp_path


def problem_counts(result: JobResult) -> dict[str, int]:
    assert bool(result.failures) == bool(result.values["faults"])
    return result.values["faults"]


def test_verify_reports_only_the_garbage_of_an_intact_store_and_modifies_nothing(verify, directory, capsys):
    before = {file: file.stat().st_mtime_ns for file in directory.rglob("*")}

    result = verify(directory)

    assert problem_counts(result) == {}
    assert result.values["messages"] == 30
    assert result.values["files"] == len(message_files(directory))
    lines = [line.split() for line in capsys.readouterr().out.splitlines()]
    assert lines[0] == ["file", "bytes", "garbage", "damaged"]
    assert sum(int(line[2].replace(",", "")) for line in lines[1:]) == result.values["garbageBytes"] > 0
    assert {file: file.stat().st_mtime_ns for file in directory.rglob("*")} == before


@pytest.mark.parametrize("at", [0, 17, 100, 999], ids=["id", "end of the id", "body", "end of the body"])
def test_verify_reports_a_flipped_bit_as_exactly_one_damaged_message(verify, directory, at):
    file, offset = locate_body(directory, 25)
    flip(file, offset + at)
    assert problem_counts(verify(directory)) == {"damaged": 1}


def test_verify_detects_a_flipped_bit_in_the_last_record(verify, directory):
    file, offset = locate_body(directory, 39)
    flip(file, offset + 100)
    assert problem_counts(verify(directory)) == {"damaged": 1}


def test_verify_reports_references_into_a_missing_file_as_leaked(verify, directory):
    message_files(directory)[-1].unlink()
    result = verify(directory)
    assert problem_counts(result) == {"leaked": 30 - result.values["messages"]}


async def test_verify_reports_a_wrong_reference_count(verify, tmp_path):
    async with opened(tmp_path) as data:
        await data.accept(0, 5)
        data.store.remove([key(3)])
    assert problem_counts(verify(tmp_path)) == {"miscounted": 1}


async def test_verify_reports_each_injected_problem_exactly_once(verify, tmp_path, capsys):
    async with opened(tmp_path) as data:
        await data.accept(0, 60)
        await data.put([97, 98, 99])
        await data.log.append(records(60, 2, 0b01))
    for number in (7, 30):
        file, offset = locate_body(tmp_path, number)
        flip(file, offset + 200)
    assert problem_counts(verify(tmp_path)) == {"damaged": 2, "orphan": 3, "leaked": 2}
    printed = capsys.readouterr().out
    for problem, number in (("damaged", 7), ("orphan", 99), ("leaked", 60)):
        assert f"{problem}: message {key(number).hex()}" in printed


async def test_verify_finds_no_problems_during_writes_and_garbage_collection(verify, tmp_path):
    async with opened(tmp_path, StoreSettings(file_size=1 << 19, reserve=0)) as data:
        await data.accept(0, 1000, size=8000)
        verifying = asyncio.create_task(asyncio.to_thread(verify, tmp_path))
        first = 0
        while not verifying.done() or first < 400:
            # Release most messages, so that garbage collection merges files and moves the rest.
            await data.release([number for number in range(first, first + 20) if number % 10])
            await data.accept(first + 1000, 20, size=8000)
            first += 20
            await asyncio.sleep(0.1)
        assert problem_counts(await verifying) == {}
    assert not message_file(tmp_path, 1).exists()


async def test_verify_detects_a_leaked_reference_in_a_running_service(verify, tmp_path):
    async with opened(tmp_path) as data:
        await data.accept(0, 40)
        await data.release(range(15))
        await data.log.append(records(40, 1, 0b01))
        result = verify(tmp_path)
    assert problem_counts(result) == {"leaked": 1}
    assert result.values["messages"] == 25


async def test_verify_accepts_an_unlogged_message_and_a_torn_write_of_a_running_service(verify, tmp_path):
    async with opened(tmp_path) as data:
        await data.accept(0, 3)
        await data.put([99])
        with message_files(tmp_path)[-1].open("ab") as file:
            file.write(b"half a record")
        result = verify(tmp_path)
    assert problem_counts(result) == {}
    assert result.values["garbageBytes"] > 1000
    assert result.values["tornFiles"] == 1


async def test_verify_detects_corruption_in_the_feed_log(verify, directory):
    flip(directory / "feed" / "ownership" / "0000000000.journal", 40)
    assert "damaged" in problem_counts(verify(directory))


def test_verify_reports_a_corrupt_index_snapshot_as_one_problem(verify, directory):
    flip(directory / "messages" / "persistent" / "index.snapshot", 200)
    assert problem_counts(verify(directory)) == {"damaged": 1}


async def test_verify_counts_a_message_that_was_stored_again_only_once(verify, tmp_path):
    async with opened(tmp_path) as data:
        await data.accept(0, 3)
        await data.release([1])
        await data.store.put([Put(key(1), (b"again" * 100,), 2)])
        await data.log.append(records(1, 1, 0b11))
    result = verify(tmp_path)
    assert problem_counts(result) == {}
    assert result.values["messages"] == 3


async def test_verify_accepts_the_directory_of_a_store(verify, tmp_path):
    queues = HubHarness(RealDisk(tmp_path / DATA))
    await queues.open(queue("q"))
    await queues.publish("q", bytes(100_000))
    await queues.close()
    result = verify(tmp_path)
    assert problem_counts(result) == {}
    assert result.values["messages"] == 1


def test_verify_refuses_a_directory_without_messages(verify, tmp_path):
    with pytest.raises(OptionError, match="data directory"):
        verify(tmp_path)


def test_verify_refuses_a_store_from_a_newer_release(verify, directory):
    for file in message_files(directory):
        data = file.read_bytes()
        head = data[:8] + (2).to_bytes(2, "big") + data[10:28]
        file.write_bytes(head + value(head).to_bytes(4, "big") + data[32:])
    with pytest.raises(JobError, match="upgrade"):
        verify(directory)
