"""The parser of mosquitto.db, with files that `support.peers.mosquitto_state` has recorded from real Mosquitto."""

import gzip
from contextlib import suppress
from pathlib import Path

import pytest

from forebay.migration.mosquitto import batches
from forebay.migration.mosquitto.database import DatabaseError, Subscription, parse_database

DIRECTORY = Path(__file__).parents[3] / "data/mosquitto"
DATA = (DIRECTORY / "2.0.20.db").read_bytes()


def client_record(client_id, name):
    body = bytes(8) + b"\xff" * 4 + bytes(2) + len(client_id).to_bytes(2) + bytes(2) + len(name).to_bytes(2) + bytes(4)
    return (6).to_bytes(4) + len(body + client_id + name).to_bytes(4) + body + client_id + name


@pytest.mark.parametrize("version", ["2.0.11", "2.0.20"])
def test_every_kind_of_state_is_read(version):
    database = parse_database((DIRECTORY / f"{version}.db").read_bytes())
    assert (database.is_final, database.unused, database.doubtful) == (True, 0, 0)
    retained = [(each.topic, each.payload, each.qos, bool(each.expires)) for each in database.retained]
    assert retained == [("settings/a", b"new", 1, True), ("état/v1.2", b"\xff\r\n", 0, False)]
    oven, viewer, slow = database.sessions
    assert [(each.client_id, each.username) for each in database.sessions] == [
        ("oven-1", "oven"),
        ("viewer-1", "viewer"),
        ("slow", ""),
    ]
    assert list(oven.subscriptions) == ["commands/oven", "/all/#"]
    assert [(each.message.payload, each.qos) for each in oven.queued.values()] == [
        (b"heat", 2),
        (b"update", 1),
        (b"", 1),
    ]
    assert list(viewer.subscriptions.values()) == [Subscription("settings/+", 1, True, True, 7)]
    assert [(each.retain, each.identifiers) for each in viewer.queued.values()] == [(True, (7,))] * 2
    assert [(each.message.payload, each.packet_id) for each in slow.queued.values()] == [(b"sent", 2), (b"waiting", 0)]
    assert (slow.uncompleted, slow.unreleased[9].payload) == ([1], b"unreleased")


def test_session_that_may_have_the_name_of_an_earlier_client_is_listed_with_and_without_it():
    names = {b"a": b"app", b"b": b"app".ljust(3 << 8, b"\0"), b"c": b"app", b"d": b"app"}
    database = parse_database(DATA + b"".join(client_record(*each) for each in names.items()))
    found = [(each.client_id, each.username) for each in database.sessions[3:]]
    assert found == [("a", "app"), ("b", ""), ("c", "app"), ("d", "app"), ("c", "")]


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        (b"", "is empty"),
        (gzip.compress(DATA), "is not a persistence file"),
        (DATA[:22] + b"\5" + DATA[23:], "format version 5, which lacks"),
        (DATA[:22] + b"\7" + DATA[23:], "unknown format version 7"),
        (DATA[:23], "cut off or damaged: the record at byte 23 "),
        (DATA[:-1], "cut off or damaged"),
        (DATA + bytes(512), "unexpected type 0"),
        (DATA[:-8] + b"\xff" * 8, "refers to the missing message"),
        (DATA.replace(b"viewer-1", b"viewer\xff1"), "not UTF-8"),
    ],
    ids=lambda each: each if isinstance(each, str) else "",
)
def test_unusable_file_gets_an_error_with_the_cause(data, problem):
    with pytest.raises(DatabaseError, match=problem):
        parse_database(data)


@pytest.mark.slow
def test_cut_anywhere_is_an_error_or_leaves_unused_messages():
    settings_end = 47
    for size in set(range(len(DATA) - 16)) - {settings_end}:
        with suppress(DatabaseError):
            assert parse_database(DATA[:size]).unused


def test_broadcast_is_sent_once_for_many_sessions():
    oven = parse_database(DATA).sessions[0]
    entries = list(batches.queued_entries([oven] * (batches.MIN_RECIPIENTS + 1)))
    assert [len(each.recipients) for each in entries] == [batches.MIN_RECIPIENTS, 1] * 3
