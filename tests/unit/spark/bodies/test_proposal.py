"""The schemas that are proposed for bodies, which are written here in the shapes of well-known producers."""

import json

import pyarrow as pa
import pytest
from hypothesis import given
from hypothesis import strategies as st

from forebay.api.jobs.table_schema import format_schema, parse_schema
from forebay_spark.bodies.parsing import parse_bodies
from forebay_spark.bodies.proposal import propose_schema

PRODUCERS = {
    "Tasmota": (
        [{"Time": "2026-03-01T12:00:00", "SDS0X1": {"PM2.5": 3.0}, "ENERGY": {"Power": [40, 0]}}],
        "time TIMESTAMP FROM Time, sds0x1_pm2_5 DOUBLE FROM SDS0X1.`PM2.5`, "
        "energy_power ARRAY<BIGINT> FROM ENERGY.Power",
    ),
    "GitHub": (
        [
            {"repository": {"created_at": 1772366400}, "commits": [{"id": "1234", "author": {"name": "a"}}]},
            {"repository": {"created_at": "2026-03-01T12:00:00Z"}, "forced": False},
        ],
        "repository_created_at TIMESTAMP EPOCH SECONDS FROM repository.created_at, "
        "commits ARRAY<STRUCT<id: STRING, author_name: STRING FROM author.name>>, forced BOOLEAN",
    ),
    "Debezium": (
        [{"before": None, "after": {"id": 1}, "ts_ms": 1772366400000}, {"before": {"id": 1}, "after": None}],
        "before_id BIGINT FROM before.id, after_id BIGINT FROM after.id, ts_ms TIMESTAMP EPOCH MILLISECONDS",
    ),
    "CloudEvents": (
        [{"specversion": "1.0", "time": "2026-03-01T12:00:00.123456789Z", "data": {"level": 3}}, {"data": "text"}],
        "specversion STRING, time TIMESTAMP, data STRING",
    ),
    "Celery": (
        [[[2, "b"], {"retry": True}, {"callbacks": None}]],
        "_0_0 BIGINT FROM $[0][0], _0_1 STRING FROM $[0][1], _1_retry BOOLEAN FROM $[1].retry, "
        "_2_callbacks STRING FROM $[2].callbacks",
    ),
    "bare values": ([21.5, 22], "value DOUBLE FROM $"),
    "names as data": ([{"stock": {f"sku-{n}": n}} for n in range(20)], "stock MAP<STRING, BIGINT>"),
    "reserved name": ([{"date": "2026-03-01"}, {"Date": "2026-03-02"}], "json_date DATE FROM date"),
}


def encode(documents):
    return pa.array([json.dumps(document).encode() for document in documents], pa.binary())


@pytest.mark.parametrize("producer", PRODUCERS)
def test_the_proposed_schema_reads_every_body(producer):
    documents, schema = PRODUCERS[producer]
    assert format_schema(propose_schema(encode(documents))) == schema
    [(columns, errors)] = parse_bodies(encode(documents), parse_schema(schema))
    assert errors.null_count == len(documents)
    assert {name for name, values in columns.items() if values.null_count == len(values)} <= {"_2_callbacks"}


NAMES = st.sampled_from(["a", "A", "body", "from", "1", "", "`", "é.", "ts"])
DOCUMENTS = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | NAMES,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(NAMES, inner, max_size=3),
    max_leaves=8,
)


@given(st.lists(DOCUMENTS, min_size=1, max_size=4))
def test_any_proposal_is_a_valid_schema(documents):
    if columns := propose_schema(encode(documents)):
        assert parse_schema(format_schema(columns)) == columns
        [parsed] = parse_bodies(encode(documents), columns)
        pa.table(parsed.columns).validate(full=True)
