import pytest

from forebay.api.jobs.spill_threshold import SpillWatch
from forebay.api.spill_usage import SpillUsage, combined_usage, limited_usage


def watch_after_run(*readings):
    """Start a run at the first reading. Each is the used, packable and saved part of 100 bytes."""
    watch = SpillWatch()
    watch.observe(SpillUsage(100, *readings[0]))
    watch.run_started()
    for reading in readings[1:]:
        watch.observe(SpillUsage(100, *reading) if reading else SpillUsage())
    return watch


@pytest.mark.parametrize(
    ("usage", "expected"), [((100, 75, 10), True), ((100, 74, 74), False), ((100, 100, 9), False), ((0, 0, 90), False)]
)
def test_spill_needs_room_when_it_is_filling_with_enough_to_pack(usage, expected):
    watch = SpillWatch()
    watch.observe(SpillUsage(*usage))
    assert watch.needs_room is expected


STORIES = {
    "the run left everything": ([(80, 70, 0), (89, 79, 0)], False),
    "data that does not shrink passes through": ([(80, 70, 0), (80, 0, 0), (80, 70, 0)], False),
    "only the data of others grew": ([(80, 70, 0), (100, 70, 0)], False),
    "the services were unreachable": ([(80, 70, 0), None, (80, 70, 0)], False),
    "a tenth has arrived": ([(80, 70, 0), (90, 80, 0)], True),
    "waiting senders took the room at once": ([(100, 95, 0), (100, 90, 90)], True),
    "another outage began": ([(100, 95, 0), (5, 0, 0), (75, 70, 0)], True),
}


@pytest.mark.parametrize(("readings", "expected"), STORIES.values(), ids=STORIES)
def test_another_run_needs_new_data(readings, expected):
    assert watch_after_run(*readings).needs_room is expected


@pytest.mark.parametrize(("readings", "expected"), STORIES.values(), ids=STORIES)
def test_another_run_for_a_limited_backlog_needs_new_data(readings, expected):
    def usage(used, packable, saved):
        return combined_usage([SpillUsage(10_000, 500, packable, saved), limited_usage(100, used, packable)])

    watch = SpillWatch()
    watch.observe(usage(*readings[0]))
    assert watch.needs_room
    watch.run_started()
    for reading in readings[1:]:
        watch.observe(usage(*reading) if reading else SpillUsage())
    assert watch.needs_room is expected


def test_entries_that_a_run_has_left_are_new_only_if_it_failed():
    watch = watch_after_run((80, 70, 0))
    assert not watch.has_new_entries(5)
    watch.run_failed()
    assert watch.has_new_entries(5)
    assert watch.needs_room


def test_fullest_reading_counts_and_the_backlogs_add_up():
    usage = combined_usage([SpillUsage(1000, 500, 1, 2), None, SpillUsage(100, 103, 10, 20), SpillUsage()])
    assert (usage, usage.percent) == (SpillUsage(100, 103, 11, 22), 100)
