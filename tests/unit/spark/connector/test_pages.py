"""Column-wise decoding and encoding of messages agrees with protobuf."""

import random
from datetime import UTC, datetime

import pyarrow as pa
import pytest

from forebay.client.store.target import Route
from forebay.common.grpc import proto_wire
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector import pages
from forebay_spark.connector.pages import ARROW_SCHEMA, MAX_FIELDS, MIN_MESSAGES, decode_page
from forebay_spark.connector.rows import encode_rows

KEYS = ("", "a", "aa", "ab", "b", "é", "k" * 200)


def random_records(count, keys=KEYS):
    generator = random.Random(count)
    return [
        pb.Message(
            address=generator.choice(["", "orders.eu", "ü" * 100]),
            body=generator.randbytes(generator.choice([0, 1, 127, 128, 20_000])),
            headers={key: "é" * generator.choice([0, 1, 70]) for key in keys if generator.random() < 0.4},
            priority=generator.choice([0, 1, 255]),
            taken_ms=generator.choice([0, 1_800_000_000_000]),
            number=generator.choice([0, 2**64 - 1]),
            deaths=[pb.Death(queue="dead")] * generator.randrange(2),
        ).SerializeToString()
        for _ in range(count)
    ]


def decode(records):
    rest = pb.ReadRangeResponse(positions=[pb.PositionRange(start=5, end=5 + len(records))], next=900)
    page, batch = decode_page("orders", proto_wire.repeated(1, records) + rest.SerializeToString())
    assert page == rest
    batch.validate(full=True)
    return batch


def expected_rows(records):
    messages = list(map(pb.Message.FromString, records))
    death = {"reason": "unspecified", "queue": "dead", "address": ""}
    letter = death | {"exchange": None, "count": 0} | {f"first_{name}": value for name, value in death.items()}
    letter |= {"error": None, "consumer": None}
    has_letters = any(message.deaths for message in messages)
    return [
        {
            "queue": "orders",
            "position": position,
            "address": message.address,
            "timestamp": datetime.fromtimestamp(message.taken_ms / 1000, UTC),
            "priority": message.priority,
            "headers": sorted(message.headers.items()),
            "body": message.body,
            **({"dead_letter": letter if message.deaths else None} if has_letters else {}),
        }
        for position, message in enumerate(messages, 5)
    ]


@pytest.mark.slow
@pytest.mark.parametrize("keys", [KEYS, ()])
def test_regular_messages_are_decoded_without_protobuf(monkeypatch, keys):
    monkeypatch.delattr(pages, "_decode_each")
    overridden = pb.Message(address="old", body=b"old", taken_ms=1).SerializeToString()
    records = [b"", *random_records(200, keys), overridden + pb.Message(body=b"new", taken_ms=2).SerializeToString()]
    assert decode(records).to_pylist() == expected_rows(records)


@pytest.mark.parametrize("count", [0, 3])
def test_page_with_few_or_no_messages_is_decoded(count):
    records = random_records(count)
    assert decode(records).to_pylist() == expected_rows(records)


@pytest.mark.parametrize(
    "record",
    [
        pytest.param(b"\x1a\x00", id="empty entry"),
        pytest.param(b"\x1a\x03\x0a\x01k", id="no value"),
        pytest.param(b"\x1a\x03\x12\x01v", id="no key"),
        pytest.param(b"\x1a\x06\x12\x01v\x0a\x01k", id="value first"),
        pytest.param(b"\x1a\x06\x0a\x01k\x12\x012\x1a\x06\x0a\x01k\x12\x011", id="key twice"),
        pytest.param(b"\xa2\x06\x02\x12\x00\x12\x01b", id="unknown field with a long tag"),
        pytest.param(b"\x7d\x12\x01xy\x12\x01b", id="unknown field of fixed size"),
        pytest.param(pb.Message(headers={str(n): "" for n in range(MAX_FIELDS + 1)}).SerializeToString(), id="long"),
    ],
)
def test_encodings_of_other_protobuf_libraries_are_decoded(record):
    records = [*random_records(MIN_MESSAGES), record]
    assert decode(records).to_pylist() == expected_rows(records)


@pytest.mark.parametrize("repeats", [1, MIN_MESSAGES])
def test_properties_survive_decoding_and_encoding(monkeypatch, repeats):
    if repeats > 1:
        monkeypatch.delattr(pages, "_decode_each")
    full = {
        "exchange": "é",
        "content_type": "a",
        "content_encoding": "b",
        "correlation_id": b"\xff",
        "reply_to": "c",
        "message_id": "d",
        "amqp_properties": bytes(range(256)),
    }
    cases = [{}, full, {"exchange": ""}, {"message_id": "7"}] * repeats
    batch = decode([pb.Message(address="a", delay_ms=9, **each).SerializeToString() for each in cases])
    assert batch["message_properties"].to_pylist() == [dict.fromkeys(full) | each if each else None for each in cases]
    copies, redirected = (
        [*map(pb.Message.FromString, encode_rows(batch.slice(1), to))] for to in (None, Route("amq.topic", "b"))
    )
    assert copies == [pb.Message(address="a", **each) for each in cases[1:]]
    assert redirected == [pb.Message(address="b", **each | {"exchange": None}) for each in cases[1:]]


@pytest.mark.parametrize("repeats", [1, 40])
def test_dead_letter_column_has_the_last_and_the_first_death(repeats):
    last = {"reason": pb.DEATH_REASON_EXPIRED, "queue": "retry", "address": "b", "exchange": "", "count": 2}
    first = {"reason": pb.DEATH_REASON_REJECTED, "queue": "mail", "address": "a", "first_ms": 1}
    failure = {"error": "no card", "consumer": "billing"}
    deaths = [last | {"first_ms": 2}, first | failure]
    messages = [pb.Message(address="c"), pb.Message(address="c", deaths=deaths)] * repeats
    column = decode([each.SerializeToString() for each in messages])["dead_letter"]
    firsts = {"first_reason": "rejected", "first_queue": "mail", "first_address": "a"}
    assert column.to_pylist()[:2] == [None, last | {"reason": "expired"} | firsts | failure]


@pytest.mark.parametrize("repeats", [1, 30])
def test_mqtt_origin_becomes_a_column_and_is_forwarded(repeats):
    origin = {"user": "fleet", "device": "oven", "client_id": "é", "qos": 1, "properties": b"\1\1&\0\1a\0\1b"}
    cases = [{}, {"mqtt": origin | {"retain": True}}, {"mqtt": {}}] * repeats
    batch = decode([pb.Message(address="a", **each).SerializeToString() for each in cases])
    decoded = {"payload_is_text": True, "user_properties": [{"name": "a", "value": "b"}]}
    assert batch["mqtt_origin"].to_pylist()[:2] == [None, origin | decoded | {"retain": True, "forwarded": False}]
    assert [*map(pb.Message.FromString, encode_rows(batch.slice(0, 2)))] == [
        pb.Message(address="a"),
        pb.Message(address="a", mqtt=origin | {"forwarded": True}),
    ]


def test_row_encoding_is_byte_compatible_with_released_writers():
    rows = expected_rows(random_records(200))
    rows[7] |= {"headers": None, "priority": None}
    encoded = encode_rows(pa.RecordBatch.from_pylist(rows, ARROW_SCHEMA).slice(3, 150))
    assert encoded == [
        pb.Message(address=row["address"]).SerializeToString()
        + proto_wire.repeated(2, [row["body"]])
        + pb.Message(priority=row["priority"], headers=dict(row["headers"] or ())).SerializeToString(deterministic=True)
        for row in rows[3:153]
    ]


def test_a_slice_without_headers_and_an_empty_batch_are_encoded():
    rows = pa.record_batch({"body": ["a", "b"], "headers": pa.array([[], [("k", "v")]], ARROW_SCHEMA[5].type)})
    assert encode_rows(rows.slice(0, 1), Route("amq.topic", "x")) == [
        pb.Message(address="x", body=b"a").SerializeToString()
    ]
    assert encode_rows(rows.slice(0, 0), Route("amq.topic", "x")) == []
