"""Deeply nested conditions."""

from functools import reduce

import pyarrow as pa
import pytest

from forebay_spark.archive.conditions.language import Parser
from forebay_spark.archive.conditions.translation import MAX_CHAIN, engine_sql
from forebay_spark.errors import ConditionError
from support.spark.conditions import selected

TESTS = [f"n = {number}" for number in range(2, 25)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "condition",
    [
        reduce(lambda rest, test: f"{test} OR ({rest})", TESTS),
        reduce(lambda rest, test: f"({rest}) OR {test}", TESTS),
        "n = 9 OR NOT (n = 1 OR n = 3)",
        "n = 9 OR (n = 1 OR n = 2) AND n > 1",
        reduce(lambda rest, number: f"n {'= 9 OR' if number % 2 else '> 1 AND'} ({rest})", range(15), "n = 2"),
    ],
    ids=["right", "left", "negated", "beside AND", "alternating"],
)
def test_nested_alternatives_select_their_row(condition):
    assert selected(pa.table({"n": [1, 2, None]}), condition) == [1]


def test_condition_that_is_too_deep_for_the_engine_is_refused_as_such():
    condition = reduce(lambda rest, _: f"n = 9 OR n > 1 AND ({rest})", range(35), "n = 2")
    with pytest.raises(ConditionError, match="nested too deeply"):
        selected(pa.table({"n": [2]}), condition)


@pytest.mark.slow
def test_engine_gets_no_long_chain_of_alternatives():
    """Its time would grow with the square of the chain's length."""
    text = " OR ".join(f"n = {number} OR n > {number}" for number in range(3000))
    sql = engine_sql(Parser(text, pa.schema({"n": pa.int64()})).parse(), as_spark=False)
    assert max(chain.count(" OR ") for chain in sql.split("nullif")) <= MAX_CHAIN
    assert (sql.count(" IN "), sql.count(" = ")) == (1, 0)
