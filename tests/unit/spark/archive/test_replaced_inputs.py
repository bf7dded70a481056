"""A backfill knows the protobuf fields that a computed column's stored values may not come from."""

import pytest

from forebay.api.jobs.table_schema import parse_schema
from forebay_spark.archive.schemas.history import BodySchema, SchemaHistory, Version
from support.spark.protobuf_orders import ORDER, order_type

FIRST = "n BIGINT FROM id HIDDEN, twice BIGINT AS 2 * n"


@pytest.mark.parametrize(
    ("second", "source", "expected"),
    [
        ("n BIGINT FROM id HIDDEN, twice BIGINT AS n + n, more BIGINT AS 3 * n", ORDER, {}),
        ("n BIGINT FROM voucher HIDDEN, twice BIGINT AS 2 * n", ORDER, {"twice": {"n"}}),
        ("voucher BIGINT, twice BIGINT AS 2 * voucher", ORDER, {"twice": {"voucher"}}),
        (FIRST, ORDER.replace("id = 1", "id = 20"), {"twice": {"n"}}),
    ],
    ids=["expression", "path", "column", "number"],
)
def test_input_is_replaced_if_it_may_be_another_field(second, source, expected):
    schemas = (
        BodySchema(parse_schema(text), "", order_type(each)) for text, each in [(FIRST, ORDER), (second, source)]
    )
    history = SchemaHistory(tuple(Version(schema, frozenset({"orders"})) for schema in schemas))
    assert history.replaced_inputs("orders") == expected
