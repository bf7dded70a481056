"""The error of a failed job, and the summary of many."""

import json

import pytest

from forebay.client.store.error_texts import as_error, describe_exception
from forebay.pb.store.v1 import store_pb2 as pb
from forebay.protocols.store.failures import MAX_ERROR_BYTES, MAX_GROUPS, OTHER_ERRORS, ErrorSummary


def parse():
    json.loads("secret")


def raised(function):
    with pytest.raises(BaseException) as caught:  # noqa: PT011
        function()
    return caught.value


def test_exception_is_placed_in_the_program_instead_of_the_library():
    place = f"client/test_error_texts.py:{parse.__code__.co_firstlineno + 1} in parse"
    assert describe_exception(raised(parse), with_message=False) == f"json.decoder.JSONDecodeError at {place}"


def test_group_is_described_by_its_first_exception():
    group = ExceptionGroup("tasks", [ExceptionGroup("inner", [KeyError("id")]), ValueError()])
    assert describe_exception(group, with_message=True) == "KeyError: 'id'"


def test_any_message_becomes_bounded_valid_text():
    class UnprintableError(Exception):
        def __str__(self):
            raise RuntimeError

    assert describe_exception(UnprintableError(), with_message=True).endswith("UnprintableError")
    text = describe_exception(ValueError("\udcff" + "☂" * 2000), with_message=True)
    assert text.startswith(r"ValueError: \udcff☂")
    assert MAX_ERROR_BYTES - 3 < len(text.encode()) <= MAX_ERROR_BYTES


def test_error_must_be_text():
    with pytest.raises(TypeError, match="error is of type ValueError: use a str"):
        as_error(ValueError("secret"))


def test_summary_uses_the_latest_error_of_each_message():
    expired = pb.Death(queue="wait", reason=pb.DEATH_REASON_EXPIRED)
    rejected = pb.Death(queue="jobs", reason=pb.DEATH_REASON_REJECTED, error="no card")
    histories = [[], [expired], [expired, rejected], [rejected]]
    deliveries = [pb.Delivery(position=at, message={"deaths": deaths}) for at, deaths in enumerate(histories)]
    summary = ErrorSummary()
    summary.add_messages([*deliveries, pb.Delivery(position=4, error="again", message={"deaths": [rejected]})], "here")
    found = [(group.count, group.queue, group.error, group.position) for group in summary.groups()]
    assert found == [(2, "jobs", "no card", 2), (1, "wait", "", 1), (1, "here", "again", 4)]


def test_summary_counts_the_errors_beyond_its_limit_together():
    summary = ErrorSummary()
    for number in (*range(MAX_GROUPS + 50), 0):
        summary.add_group(pb.ErrorGroup(queue="jobs", error=str(number), count=2))
    groups = summary.groups()
    assert [(group.error, group.count) for group in groups[:2]] == [(OTHER_ERRORS, 100), ("0", 4)]
    assert len(groups) == MAX_GROUPS + 1
