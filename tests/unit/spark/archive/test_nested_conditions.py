"""Conditions whose parentheses are not isolated from the engine's rewriting."""

from functools import reduce

import pyarrow as pa
import pytest

from forebay_spark.archive.conditions.evaluation import remaining_rows

TESTS = [f"n = {number}" for number in range(2, 25)]


@pytest.mark.parametrize(
    "condition",
    [
        reduce(lambda rest, test: f"{test} OR ({rest})", TESTS),
        reduce(lambda rest, test: f"({rest}) OR {test}", TESTS),
        "n = 9 OR NOT (n = 1 OR n = 3)",
        "n = 9 OR (n = 1 OR n = 2) AND n > 1",
        "n = (SELECT 2 WHERE true OR false)",
    ],
    ids=["right", "left", "negated", "beside AND", "subquery"],
)
def test_nested_alternatives_select_their_row(condition):
    assert list(remaining_rows(pa.table({"n": [1, 2, None]}), condition)) == [True, False, True]
