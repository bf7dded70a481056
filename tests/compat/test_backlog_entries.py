"""The recorded entries of an Outfeed's backlog are read, with and without a count of errors."""

import json

import pytest

from forebay.outfeed.article_ref import decode, decode_all
from forebay_spark.compaction.tokens import parse_headers
from support.common.environment import CHECKOUT

RECORDED = json.loads((CHECKOUT / "tests/data/backlog-entries-v2.json").read_text())


@pytest.mark.parametrize("name", RECORDED)
def test_outfeed_and_spark_read_a_recorded_entry(name):
    fields = dict(RECORDED[name])
    entry = bytes.fromhex(fields.pop("entry"))

    token = decode(entry)
    [header] = parse_headers([entry])

    assert {field: getattr(token, field) for field in fields} == fields
    assert (decode_all([entry]), token.encode()) == ([token], entry)
    assert header.tolist() == (token.seq, token.arrival, token.size, token.tries)
