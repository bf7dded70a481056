from structlog.testing import capture_logs

from forebay.runtime.problem_log import REMINDER_SECONDS, UPDATE_SECONDS, ProblemLog
from forebay.runtime.service import Degradation

FULL = Degradation("Full", "it is full", "StoreQueue", "orders")


def logged(problem_log, now, *problems):
    with capture_logs() as entries:
        problem_log.update(problems, now)
    return [(entry["event"], entry["reason"], entry.get("problem")) for entry in entries]


def test_problem_is_logged_whenever_it_begins_or_ends():
    problem_log = ProblemLog("degraded")
    for now in (0, 10):
        assert logged(problem_log, now, FULL) == [("degraded", "Full", "StoreQueue orders: it is full")]
        assert logged(problem_log, now + 5) == [("problem ended", "Full", None)]


def test_lasting_problem_is_repeated_seldom_unless_its_text_changes():
    problem_log = ProblemLog("degraded")
    other = FULL._replace(name="mail")
    assert logged(problem_log, 0, FULL)
    assert not logged(problem_log, UPDATE_SECONDS - 1, FULL, other)
    assert not logged(problem_log, UPDATE_SECONDS, FULL)
    [(_, _, text)] = logged(problem_log, UPDATE_SECONDS, FULL, other)
    assert text == "StoreQueue orders: it is full; StoreQueue mail: it is full"
    assert not logged(problem_log, REMINDER_SECONDS, FULL, other)
    assert logged(problem_log, UPDATE_SECONDS + REMINDER_SECONDS, FULL, other)
