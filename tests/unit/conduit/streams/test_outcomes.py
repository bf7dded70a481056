"""Outcomes of batches."""

from forebay.conduit.streams.outcomes import BatchOutcome, OutcomeBuffer


def take_results(outcomes):
    return [(each.first, each.count, each.accepted) for each in outcomes.take()]


def test_consecutive_accepted_batches_are_merged_into_one_result():
    outcomes = OutcomeBuffer()
    for _ in range(3):
        outcomes.add(BatchOutcome(accepted=5))
    assert take_results(outcomes) == [(0, 3, 15)]
    outcomes.add(BatchOutcome(accepted=2))
    assert take_results(outcomes) == [(3, 1, 2)]
    assert take_results(outcomes) == []


def test_spilled_dropped_expired_and_refused_outcomes_are_not_merged():
    outcomes = OutcomeBuffer()
    others = [
        BatchOutcome(1, spilled=1),
        BatchOutcome(1, dropped=2),
        BatchOutcome(0, expired=3),
        BatchOutcome(refused=1, reason="R"),
    ]
    for other in others:
        outcomes.add(BatchOutcome(accepted=4))
        outcomes.add(other)
    results = outcomes.take()
    assert [each.count for each in results] == [1] * 8
    assert [each.first for each in results] == list(range(8))
    odd = results[1::2]
    assert [(each.spilled, each.dropped, each.expired, each.refused, each.reason) for each in odd] == [
        (1, 0, 0, 0, ""),
        (0, 2, 0, 0, ""),
        (0, 0, 3, 0, ""),
        (0, 0, 0, 1, "R"),
    ]


def test_merged_result_has_the_position_of_its_first_sample():
    outcomes = OutcomeBuffer()
    for outcome in (BatchOutcome(accepted=0), BatchOutcome(accepted=2, position=7), BatchOutcome(3, position=9)):
        outcomes.add(outcome)
    assert [(each.position, each.accepted) for each in outcomes.take()] == [(7, 5)]
