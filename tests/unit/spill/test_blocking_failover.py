"""A job's client while a Sentinel deployment changes. Redis is a fake."""

import time
from contextlib import closing

import pytest

from forebay.spill import SpillUnavailableError, TlsFiles
from forebay.spill.redis import blocking_sentinels, scripts
from forebay.spill.redis.blocking import ANSWER_TIMEOUT, CONNECT_TIMEOUT, BlockingClient
from support.common.virtual_time import virtual_time

KEY = "key"


@pytest.fixture(autouse=True)
def timers():
    with virtual_time() as loop:
        yield loop


@pytest.fixture(autouse=True)
def _no_silent_sentinels(monkeypatch):
    monkeypatch.setattr(blocking_sentinels, "_silent_until", {})


def connect(url):
    return closing(BlockingClient(url, TlsFiles()))


def write(client, value):
    client.run_script(scripts.REGISTER.call([KEY], [value]))


@pytest.fixture
def client(redis):
    with connect(redis.url()) as client:
        write(client, "before")
        yield client


def test_client_without_sentinels_does_not_repeat_a_refused_write(redis):
    with connect("redis://old") as client:
        write(client, "before")
        redis.master.follow(redis.replicas[1])
        with pytest.raises(SpillUnavailableError, match="read only"):
            write(client, "after")
    assert redis.master.calls["EVAL"] == 2


def test_write_to_a_healthy_deployment_runs_once(redis, client):
    assert redis.master.calls["EVAL"] == 1


@pytest.mark.parametrize("step", ["promote", "fail_over"])
def test_write_that_the_old_master_accepts_is_repeated_on_the_new_one(redis, client, step):
    getattr(redis, step)()
    write(client, "after")
    assert redis.successor.written == {"before", "after"}
    assert not redis.master.connections


@pytest.mark.parametrize("fate", ["stopped", "replica"])
def test_command_follows_a_master_that_has_been_replaced(redis, client, fate):
    redis.fail_over()
    if fate == "stopped":
        redis.master.stop()
    else:
        redis.master.follow(redis.successor)
    client.run(*scripts.with_text(scripts.REGISTER.call([KEY], ["after"])))
    assert redis.successor.written == {"before", "after"}


def test_pipelined_command_goes_to_the_new_master_after_a_write(redis, client):
    assert client.submit(KEY, "SMEMBERS", KEY).result() == [b"before"]
    redis.promote()
    write(client, "after")
    assert client.submit(KEY, "SMEMBERS", KEY).result() == [b"after", b"before"]


@pytest.mark.parametrize("trouble", ["refused a connection", "answered late"])
def test_sentinel_that_was_not_silent_still_reveals_a_failover(redis, client, trouble):
    if trouble == "answered late":
        redis.leader.round_trip = 2
    else:
        redis.leader.stop()
    write(client, "during")
    redis.leader.is_running = True
    redis.promote()
    write(client, "after")
    assert "after" in redis.successor.written


def test_job_does_not_return_to_the_master_of_an_outdated_sentinel(redis, client):
    redis.promote()
    write(client, "during")
    redis.leader.stop()
    write(client, "after")
    assert "after" in redis.successor.written - redis.master.written


def test_job_continues_while_no_sentinel_answers(redis, client):
    for sentinel in redis.sentinels:
        sentinel.stop()
    write(client, "after")
    assert "after" in redis.master.written


def test_clients_of_a_job_wait_for_a_silent_sentinel_only_once(redis):
    redis.leader.is_frozen = True
    began = time.monotonic()
    for _ in range(3):
        with connect(redis.url(login=":secret@")) as client:
            redis.master.password = "secret"
            write(client, "value")
    assert time.monotonic() - began < CONNECT_TIMEOUT + 1


def test_silent_sentinel_is_asked_if_no_other_reports_a_master(redis, client):
    redis.leader.is_frozen = True
    write(client, "during")
    redis.leader.is_frozen = False
    redis.master.stop()
    for sentinel in redis.sentinels[:-1]:
        sentinel.is_master_down = True
    redis.promote()
    write(client, "after")
    assert "after" in redis.successor.written


def test_write_waits_for_a_failover_and_does_not_flood_the_sentinels(redis, client, timers):
    redis.begin_failover()
    timers.call_later(2, redis.fail_over)
    write(client, "after")
    assert "after" in redis.successor.written
    assert redis.leader.calls["MASTERS"] < 50


def test_failover_that_does_not_end_fails_all_commands_after_one_timeout(redis):
    redis.promote()
    redis.leader.denied = {"GET-MASTER-ADDR-BY-NAME"}
    redis.leader.round_trip = 1
    began = time.monotonic()
    with connect(redis.url()) as client:
        for _ in range(2):
            with pytest.raises(SpillUnavailableError, match=r"replacing the master old:6379, .* within 60 s"):
                write(client, "value")
    assert ANSWER_TIMEOUT <= time.monotonic() - began < 1.5 * ANSWER_TIMEOUT


def test_error_says_what_is_wrong_at_each_sentinel(redis):
    first, second, leader = redis.sentinels
    first.service = "other"
    second.password = "another"
    leader.stop()
    problems = "first:6379: forebay is unknown; second:6379: invalid username-password pair.*; leader:6379: .*refuses"
    with connect(redis.url(login=":secret@")) as client, pytest.raises(SpillUnavailableError, match=problems):
        write(client, "value")
    assert first.calls["MASTERS"] == 1


@pytest.mark.parametrize("password", ["secret", None], ids=["that of the master", "none"])
def test_client_finds_the_password_of_a_sentinel_once(redis, password):
    redis.master.password = "secret"
    redis.leader.password = password
    with connect(redis.url([redis.leader], ":secret@")) as client:
        for value in "abc":
            write(client, value)
    assert redis.leader.calls["AUTH"] == 1


def test_closed_client_leaves_no_connection_and_can_reconnect(redis, client):
    client.close()
    assert [server.host for server in redis.servers if server.connections] == []
    write(client, "after")
