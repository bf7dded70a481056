import json
import threading

import pytest

from forebay.outfeed.article_ref import ArticleRef
from forebay.outfeed.log.outcome_files import OutcomeFiles, OutcomeLogSettings
from forebay.outfeed.log.outcome_log import OutcomeLog
from support.common.eventually import eventually
from support.common.fake_clock import FakeClock
from support.common.power_loss import PowerLossDisk
from support.outfeed.feed_logs import tokens

NOW = 1_700_000_000_000


@pytest.fixture
def disk() -> PowerLossDisk:
    return PowerLossDisk()


def lines(disk: PowerLossDisk, ending: str = ".jsonl") -> list[dict[str, object]]:
    names = [name for name in disk.names("outcomes") if name.endswith(ending)]
    return [json.loads(line) for name in names for line in disk.contents(f"outcomes/{name}").splitlines()]


def outcome_log(disk: PowerLossDisk, group: bytes = b"misc.test", **settings: float) -> OutcomeLog:
    return OutcomeLog(disk, OutcomeLogSettings(**settings), FakeClock(), lambda seqs: [group for _ in seqs])


def outcome_files(disk: PowerLossDisk, clock: FakeClock, **settings: float) -> OutcomeFiles:
    files = OutcomeFiles(disk, OutcomeLogSettings(**settings), clock)
    files.recover()
    return files


def test_each_outcome_is_written_as_one_json_line(disk):
    log = outcome_log(disk)
    log.add("peer", "refused", "438 got it", tokens(0, 2))
    log.close()
    head = {"time": NOW, "peer": "peer", "outcome": "refused", "reason": "438 got it"}
    assert lines(disk) == [
        {**head, "message_id": "<0@example.org>", "group": "misc.test", "size": 1000},
        {**head, "message_id": "<1@example.org>", "group": "misc.test", "size": 1001},
    ]


def test_special_characters_in_outcomes_are_json_escaped(disk):
    log = outcome_log(disk, 'grüße "test"'.encode())
    log.add('100% "peer"\n', "rejected", "439 \\ 50%", [ArticleRef(b'<"\xff%d@x>', b"", 1, 2, 3, 0)])
    log.close()
    (line,) = lines(disk)
    assert line["peer"] == '100% "peer"\n'
    assert line["reason"] == "439 \\ 50%"
    assert line["message_id"] == '<"\ufffd%d@x>'
    assert line["group"] == 'grüße "test"'


def test_empty_outcome_batch_writes_no_line(disk):
    log = outcome_log(disk)
    log.add("peer", "refused", "438", [])
    log.add("peer", "refused", "438", tokens(0, 1))
    log.close()
    assert len(lines(disk)) == 1


def test_backlog_sample_is_written_as_one_json_line(disk):
    log = outcome_log(disk)
    log.sample("peer", {"queued": 5, "deferred": 2})
    log.close()
    assert lines(disk) == [{"time": NOW, "peer": "peer", "backlog": {"queued": 5, "deferred": 2}}]


def test_outcomes_over_the_pending_limit_are_counted_as_lost(disk):
    log = outcome_log(disk, pending=10)
    with disk.lock:
        log.add("peer", "accepted", "", tokens(0, 10))
        log.add("peer", "accepted", "", tokens(10, 30))
    log.close()
    assert log.lost == 30
    assert len(lines(disk)) == 10


async def test_outcome_log_drops_entries_on_a_full_disk_and_then_recovers(disk):
    disk.limit = 100
    log = outcome_log(disk, reserve=0)
    log.add("peer", "accepted", "", tokens(0, 5))
    await eventually(lambda: log.unwritten == 5)
    disk.limit = 1 << 30
    log.add("peer", "accepted", "", tokens(5, 1))
    log.close()
    assert len(lines(disk)) == 1


def test_outcome_log_does_not_write_into_the_disk_reserve(disk):
    disk.limit = 1000
    log = outcome_log(disk, reserve=2000)
    log.add("peer", "accepted", "", tokens(0, 5))
    log.close()
    assert log.unwritten == 5
    assert lines(disk, "") == []


def test_closing_the_outcome_log_stops_its_thread(disk):
    outcome_log(disk).close()
    assert "outcome-log" not in [thread.name for thread in threading.enumerate()]


def test_full_outcome_file_is_renamed_from_part_to_jsonl(disk):
    clock = FakeClock()
    files = outcome_files(disk, clock, file_size=10)
    files.write(b'{"a":1}\n{"a":2}\n')
    assert disk.names("outcomes") == ["1700000000000.part"]
    files.write(b'{"a":3}\n')
    assert disk.names("outcomes") == ["1700000000000.jsonl", "1700000000001.part"]
    assert lines(disk.after_power_loss()) == [{"a": 1}, {"a": 2}]


def test_outcome_files_rotate_by_age_without_creating_empty_files(disk):
    clock = FakeClock()
    files = outcome_files(disk, clock, file_age=60)
    files.write(b"{}\n")
    clock.advance(59)
    files.rotate()
    assert disk.names("outcomes") == ["1700000000000.part"]
    clock.advance(1)
    files.rotate()
    clock.advance(60)
    files.rotate()
    assert disk.names("outcomes") == ["1700000000000.jsonl"]


def test_oldest_outcome_files_are_deleted_over_the_total_size_limit(disk):
    clock = FakeClock()
    files = outcome_files(disk, clock, file_size=1, total_size=20)
    for number in range(5):
        files.write(b'{"a":%d}\n' % number)
        clock.advance(1)
    files.close()
    assert lines(disk) == [{"a": 3}, {"a": 4}]
    assert files.deleted == 3


def test_outcome_files_removed_externally_are_ignored(disk):
    files = outcome_files(disk, FakeClock(), file_size=1, total_size=20)
    files.write(b"{}\n")
    files.close()
    disk.unlink("outcomes/1700000000000.jsonl")
    files.write(b"{}\n")
    files.close()
    assert files.deleted == 0


def test_recovery_truncates_partial_outcome_files_to_the_last_complete_line(disk):
    disk.make_folder("outcomes")
    disk.create("outcomes/1.part").append([b'{"a":1}\n{"a":'])
    disk.create("outcomes/2.part").append([b'{"a":'])
    outcome_files(disk, FakeClock())
    assert disk.names("outcomes") == ["1.jsonl"]
    assert lines(disk) == [{"a": 1}]


def test_outcome_file_removed_just_before_its_deletion_is_ignored():
    class SharedDisk(PowerLossDisk):
        def unlink(self, name):
            super().unlink(name)
            super().unlink(name)

    files = outcome_files(SharedDisk(), FakeClock(), file_size=1, total_size=0)
    files.write(b"{}\n")
    files.write(b"{}\n")
    files.close()
    assert files.deleted == 0


def test_lines_that_a_restart_has_published_after_a_kill_survive_a_power_loss(disk):
    outcome_files(disk, FakeClock()).write(b'{"a": 1}\n')
    outcome_files(disk, FakeClock())
    assert lines(disk.after_power_loss()) == [{"a": 1}]


def test_file_whose_sync_has_failed_is_completed_with_the_next_one(disk):
    files = outcome_files(disk, FakeClock())
    files.write(b'{"n":1}\n')
    disk.sync_errors = 1
    with pytest.raises(OSError, match="sync failed"):
        files.close()
    assert lines(disk) == []
    files.write(b'{"n":2}\n')
    files.close()
    assert lines(disk.after_power_loss()) == [{"n": 1}, {"n": 2}]


def test_recovery_completes_no_file_with_lines_that_only_the_page_cache_has(disk):
    files = outcome_files(disk, FakeClock())
    files.write(b'{"n":1}\n')
    disk.sync_errors = 1
    disk.killed_in_sync = True
    with pytest.raises(OSError, match="sync failed"):
        files.close()
    outcome_files(disk.after_kill(), FakeClock())
    assert lines(disk) == lines(disk.after_power_loss())
