"""Pipelined commands get their replies in order; after the first failure, they run one at a time."""

from collections import deque

import pytest
from redis.exceptions import ConnectionError, ResponseError

from forebay.spill.errors import SpillUnavailableError
from forebay.spill.redis.blocking import Pipeline


class FakeConnection:
    """Returns or raises the given replies, and accepts `max_commands` commands."""

    def __init__(self, *replies: object, max_commands: int = 100) -> None:
        self.sent: list[bytes] = []
        self.replies = deque(replies)
        self.max_commands = max_commands
        self.is_open = True

    def send_packed_command(self, chunks: list[bytes]) -> None:
        if len(self.sent) == self.max_commands:
            raise ConnectionError("gone")
        self.sent += chunks

    def read_response(self, disable_decoding: bool) -> object:
        reply = self.replies.popleft()
        if isinstance(reply, Exception):
            raise reply
        return reply

    def disconnect(self) -> None:
        self.is_open = False


class FakePool:
    def __init__(self, connection: FakeConnection | None) -> None:
        self.connection = connection
        self.released: list[FakeConnection] = []

    def get_connection(self) -> FakeConnection:
        if self.connection is None:
            raise ConnectionError("away")
        return self.connection

    def release(self, connection: FakeConnection) -> None:
        self.released.append(connection)


class FallbackRunner:
    """Runs commands one at a time; the command named `failing` fails."""

    def __init__(self, failing: str = "") -> None:
        self.ran: list[str] = []
        self._failing = failing

    def __call__(self, command: str) -> str:
        self.ran.append(command)
        if command == self._failing:
            raise SpillUnavailableError(command)
        return f"{command} alone"


def test_pipeline_sends_all_commands_before_reading_replies():
    connection, fallback = FakeConnection("A", "B"), FallbackRunner()
    pipeline = Pipeline(FakePool(connection), fallback)
    pending = [pipeline.submit((name,)) for name in "ab"]
    assert connection.sent == [b"*1\r\n$1\r\na\r\n", b"*1\r\n$1\r\nb\r\n"]
    assert [reply.result() for reply in pending] == ["A", "B"]
    assert pending[0].result() == "A"
    assert fallback.ran == []


def test_pipeline_skips_unread_replies_to_reach_a_later_one():
    pipeline = Pipeline(FakePool(FakeConnection("A", "B", "C")), FallbackRunner())
    *_, last = [pipeline.submit((name,)) for name in "abc"]
    assert last.result() == "C"


@pytest.mark.parametrize("error", [ConnectionError("gone"), ResponseError("MOVED"), OSError("cut")])
def test_failed_and_later_commands_are_retried_individually_in_order(error):
    pool, fallback = FakePool(FakeConnection("A", error, "C")), FallbackRunner()
    pipeline = Pipeline(pool, fallback)
    pending = [pipeline.submit((name,)) for name in "abc"]
    assert [reply.result() for reply in pending] == ["A", "b alone", "c alone"]
    assert fallback.ran == ["b", "c"]
    assert not pipeline.is_usable
    assert pool.released == [pool.connection]
    assert not pool.connection.is_open


@pytest.mark.parametrize("last", ["C", ResponseError("OOM"), ConnectionError("gone")])
def test_no_command_is_retried_while_the_server_can_still_run_a_pipelined_one(last):
    connection = FakeConnection(ResponseError("OOM"), ResponseError("OOM"), last)
    unanswered = []
    pipeline = Pipeline(FakePool(connection), lambda _: unanswered.append(len(connection.replies)))
    first, *_ = [pipeline.submit((name,)) for name in "abc"]
    first.result()
    assert unanswered == [0, 0, 0]


def test_commands_after_a_failed_retry_fail_without_running():
    fallback = FallbackRunner("b")
    pipeline = Pipeline(FakePool(FakeConnection("A", ConnectionError("gone"))), fallback)
    pending = [pipeline.submit((name,)) for name in "abc"]
    assert pending[0].result() == "A"
    for reply in pending[1:]:
        with pytest.raises(SpillUnavailableError, match="b"):
            reply.result()
    assert fallback.ran == ["b"]


def test_send_failure_retries_earlier_commands_before_the_unsent_one():
    fallback = FallbackRunner()
    pipeline = Pipeline(FakePool(FakeConnection("A", max_commands=1)), fallback)
    pending = [pipeline.submit((name,)) for name in "ab"]
    assert fallback.ran == ["a", "b"]
    assert [reply.result() for reply in pending] == ["a alone", "b alone"]


def test_pipeline_without_a_connection_runs_commands_individually():
    pipeline = Pipeline(FakePool(None), FallbackRunner())
    assert pipeline.submit(("a",)).result() == "a alone"
    assert not pipeline.is_usable
