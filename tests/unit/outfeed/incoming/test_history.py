"""History remembers message-ids for whole days."""

import errno
import os
import shutil
import tempfile
from datetime import timedelta
from pathlib import Path

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, rule

from forebay.outfeed.article_ref import message_key
from forebay.outfeed.errors import HistoryFullError
from forebay.outfeed.incoming.dates import DAY_MS
from forebay.outfeed.incoming.history import DayFilter, History
from forebay.outfeed.incoming.id_table import IdTable
from support.common.environment import examples
from support.common.sync_recorder import recorded_syncs

TEN_DAYS = timedelta(days=10)
NOW = 20_000 * DAY_MS + 1234


def keys(count: int, name: str = "key") -> list[bytes]:
    return [message_key(f"<{name}{number}@forebay.example>".encode()) for number in range(count)]


@pytest.fixture
def directory(tmp_path):
    return tmp_path / "history"


@pytest.fixture
def history(directory):
    opened = History.open(directory, TEN_DAYS)
    yield opened
    opened.close()


def test_history_contains_exactly_the_added_keys(history):
    history.add_batch(keys(5000), NOW)
    assert all(map(history.seen, keys(5000)))
    assert not any(map(history.seen, keys(5000, "other")))
    assert len(history) == 5000


def test_history_lookup_covers_all_retained_days(history):
    for day in range(11):
        history.add_batch(keys(100, f"day{day}-"), NOW + day * DAY_MS)
    assert all(history.seen(key) for day in range(11) for key in keys(100, f"day{day}-"))
    assert not any(map(history.seen, keys(1000)))


@pytest.mark.slow
def test_large_day_of_history_spans_several_files(history, directory):
    added = keys(150_000)
    for start in range(0, len(added), 1000):
        history.add_batch(added[start : start + 1000], NOW)
    assert len(list(directory.glob("*.ids"))) > 1
    assert all(map(history.seen, added))
    assert not any(map(history.seen, keys(10_000, "other")))


@pytest.mark.slow
def test_oversized_history_batch_is_stored_in_one_larger_file(history, directory):
    history.add_batch(keys(50_000), NOW)
    assert len(list(directory.glob("*.ids"))) == 1
    assert all(map(history.seen, keys(50_000)))


def test_history_files_are_named_after_their_day(history, directory):
    history.add_batch(keys(1), NOW)
    assert [path.name for path in directory.glob("*.ids")] == ["2024-10-04.000.ids"]


def test_closed_history_reopens_clean_with_all_keys(directory):
    history = History.open(directory, TEN_DAYS)
    history.rebuild([])
    history.add_batch(keys(1000), NOW)
    history.close()
    history = History.open(directory, TEN_DAYS)
    assert not history.dirty
    assert all(map(history.seen, keys(1000)))
    assert len(history) == 1000
    history.close()


def test_history_is_dirty_after_an_unclean_shutdown(directory, tmp_path):
    history = History.open(directory, TEN_DAYS)
    history.rebuild([])
    history.close()
    history = History.open(directory, TEN_DAYS)
    shutil.copytree(directory, tmp_path / "killed")
    history.close()
    killed = History.open(tmp_path / "killed", TEN_DAYS)
    assert killed.dirty
    killed.close()


def test_history_stays_dirty_until_it_is_rebuilt(directory):
    History.open(directory, TEN_DAYS).close()
    history = History.open(directory, TEN_DAYS)
    assert history.dirty
    history.rebuild([])
    assert not history.dirty
    history.close()


def test_history_rebuild_adds_only_missing_keys(history):
    history.add_batch(keys(100), NOW)
    history.rebuild((key, NOW - DAY_MS) for key in keys(200))
    assert len(history) == 200
    assert all(map(history.seen, keys(200)))


def test_corrupt_history_file_is_renamed_and_marks_the_history_dirty(directory):
    history = History.open(directory, TEN_DAYS)
    history.rebuild([])
    history.add_batch(keys(10), NOW)
    history.add_batch(keys(10, "next"), NOW + DAY_MS)
    history.close()
    (directory / "2024-10-04.000.ids").write_bytes(b"rubbish")
    history = History.open(directory, TEN_DAYS)
    assert history.dirty
    assert history.damaged == ["2024-10-04.000.ids"]
    assert (directory / "2024-10-04.000.damaged").exists()
    assert [history.seen(key) for key in (keys(1)[0], keys(1, "next")[0])] == [False, True]
    history.close()


def test_history_expires_a_whole_day_once_its_retention_has_passed(history, directory):
    end_of_day = (NOW // DAY_MS + 1) * DAY_MS
    history.add_batch(keys(10), NOW)
    history.add_batch(keys(10, "next"), NOW + DAY_MS)
    # Ten days are remembered, and an article may be dated a day ahead.
    assert history.expire(end_of_day + 11 * DAY_MS - 1) == 0
    assert history.expire(end_of_day + 11 * DAY_MS) == 10
    assert not any(map(history.seen, keys(10)))
    assert all(map(history.seen, keys(10, "next")))
    assert [path.name for path in directory.glob("*.ids")] == ["2024-10-05.000.ids"]


@pytest.mark.slow
def test_expired_days_are_cleared_from_the_day_filter(history):
    for day in range(100):
        history.add_batch(keys(20, f"day{day}-"), NOW + day * DAY_MS)
        history.expire(NOW + day * DAY_MS)
    assert sum(map(bool, history._filter.cells)) < 20 * 16


def test_history_flush_syncs_only_changed_tables(history, monkeypatch):
    synced = []
    monkeypatch.setattr(IdTable, "sync", lambda table: synced.append(table.day))
    history.add_batch(keys(1), NOW)
    history.flush()
    history.flush()
    history.add_batch(keys(1, "next"), NOW + DAY_MS)
    history.flush()
    assert synced == [NOW // DAY_MS, NOW // DAY_MS + 1]


def test_history_adds_nothing_and_raises_when_the_disk_is_full(history, monkeypatch):
    monkeypatch.setattr(os, "posix_fallocate", no_space)
    with pytest.raises(HistoryFullError, match="No space left"):
        history.add_batch(keys(10), NOW)
    assert len(history) == 0
    monkeypatch.undo()
    history.add_batch(keys(10), NOW)
    assert len(history) == 10


def test_history_overfills_its_open_file_when_the_disk_is_full(history, directory, monkeypatch):
    for number in range(39):
        history.add_batch(keys(1000, f"batch{number}-"), NOW)
    monkeypatch.setattr(os, "posix_fallocate", no_space)
    history.add_batch(keys(10_000, "more"), NOW)
    assert all(map(history.seen, keys(10_000, "more")))
    with pytest.raises(HistoryFullError, match="free space or lower history"):
        history.add_batch(keys(10_000, "too many"), NOW)
    assert len(list(directory.iterdir())) == 1


def no_space(descriptor, offset, length):
    raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


@pytest.mark.parametrize(
    ("age", "expected"),
    [
        pytest.param(None, "header Date is not a valid date", id="not a valid date"),
        pytest.param(10 * DAY_MS, "", id="just remembered"),
        pytest.param(10 * DAY_MS + 1, "too old: Date is over 10 days ago", id="too old"),
        pytest.param(-DAY_MS, "", id="a day in the future"),
        pytest.param(-DAY_MS - 1, "more than a day in the future", id="in the future"),
    ],
)
def test_dates_outside_the_history_window_are_rejected(history, age, expected):
    problem = history.date_problem(None if age is None else NOW - age, NOW)
    assert expected in problem
    assert bool(problem) == bool(expected)


def test_day_filter_keeps_its_entries_when_it_grows():
    day_filter = DayFilter(13, 10)
    day_filter.cells[12345] |= day_filter.span(3)
    before = len(day_filter.cells)
    day_filter.fit(before)
    assert len(day_filter.cells) == 8 * before
    assert day_filter.cells[(12345 + before) & day_filter.mask] == day_filter.span(3)


@pytest.mark.quick("2")
@pytest.mark.parametrize("days", [1, 2, 7, 13, 100, 368])
def test_day_filter_gives_each_live_span_a_distinct_mask(days):
    day_filter = DayFilter(days, 0)
    for first in range(800):
        live = {day_filter.span(day) for day in range(first, first + days)}
        spans = {(day // day_filter._days_per_span) for day in range(first, first + days)}
        assert len(live) == len(spans)


class HistoryMachine(RuleBasedStateMachine):
    """Compares the history with a dictionary across reopening, expiry and clock jumps."""

    def __init__(self):
        super().__init__()
        self.directory = Path(tempfile.mkdtemp())
        self.history = History.open(self.directory, timedelta(days=2))
        self.model: dict[bytes, int] = {}
        self.day = 20_000
        self.count = 0

    @rule(count=st.integers(1, 50), ago=st.integers(0, 2))
    def add(self, count, ago):
        added = keys(count, f"batch{self.count}-")
        self.count += 1
        self.history.add_batch(added, (self.day - ago) * DAY_MS)
        self.model.update(dict.fromkeys(added, self.day - ago))

    @rule(days=st.integers(1, 30))
    def days_pass(self, days):
        self.day += days
        self.history.expire(self.day * DAY_MS)
        self.model = {key: day for key, day in self.model.items() if day >= self.day - 3}

    @rule()
    def reopen(self):
        self.history.close()
        self.history = History.open(self.directory, timedelta(days=2))

    @invariant()
    def agrees(self):
        assert len(self.history) == len(self.model)
        assert all(map(self.history.seen, self.model))
        assert not any(map(self.history.seen, keys(20, "never")))

    def teardown(self):
        self.history.close()
        shutil.rmtree(self.directory)


TestHistoryMatchesModel = HistoryMachine.TestCase
TestHistoryMatchesModel.settings = settings(max_examples=examples(15), stateful_step_count=12)


def test_flushed_keys_survive_a_power_loss(directory):
    history = History.open(directory, TEN_DAYS)
    with recorded_syncs(directory) as syncs:
        for name in ("new table", "same table"):
            history.add_batch(keys(3, name), NOW)
            history.flush()
            assert syncs.durable() == syncs.current()
    history.close()


def test_history_is_marked_clean_on_disk_only_while_it_is_closed(directory):
    history = History.open(directory, TEN_DAYS)
    history.rebuild([])
    with recorded_syncs(directory) as syncs:
        history.close()
        assert syncs.durable() == syncs.current() != {}
        history = History.open(directory, TEN_DAYS)
        assert syncs.durable() == {}
        history.close()
