"""The parsers that see outside input. Each target may raise only the errors that its callers handle."""

import gzip
import zlib
from contextlib import suppress
from io import BytesIO
from pathlib import Path

from google.protobuf.message import DecodeError

from forebay.announcer import errors as announcer_errors
from forebay.announcer.frontends.http_server_protocol import read_headers
from forebay.announcer.upstream import udp_messages
from forebay.announcer.upstream.http_reply import ReplyReader
from forebay.announcer.upstream.response_parser import parse_response
from forebay.announcer.wire import http_query, udp_packet
from forebay.api import ManifestError
from forebay.api.device_keys import common_keys, parse_key_file
from forebay.api.files.document import parse_documents
from forebay.api.jobs.message_type import load_message_type
from forebay.api.jobs.table_schema import format_schema, parse_schema
from forebay.api.kubectl_forms import adopt_kubectl_forms
from forebay.api.manifests import read_object
from forebay.api.password_file import parse_password_file, shorten_hashes
from forebay.api.quantities import parse_duration, parse_size
from forebay.cli.channel.lines import read_line
from forebay.cli.errors import InputError
from forebay.cli.options import ArticleForm
from forebay.cli.outfeed.article_formats import ArticleFormatError, split_articles
from forebay.common.errors import AddressError, ServiceError
from forebay.common.network.address import parse_address
from forebay.console import formats, forms, widgets
from forebay.console.guard import Guard
from forebay.console.kinds.outfeed import article_bytes
from forebay.console.source import ConsoleError
from forebay.migration.inn.innfeed_conf import read_innfeed_conf
from forebay.migration.inn.newsfeeds import read_newsfeeds
from forebay.migration.mosquitto import batches
from forebay.migration.mosquitto.acl import Acl
from forebay.migration.mosquitto.database import HEADER as MOSQUITTO_HEADER
from forebay.migration.mosquitto.database import DatabaseError, parse_database
from forebay.migration.mosquitto.files import settings_of
from forebay.migration.rabbitmq.convert import convert_definitions
from forebay.migration.retracker import read_forwarders
from forebay.outfeed.errors import ArticleError, MigrationError, PatternError
from forebay.outfeed.incoming import article, dates, nntp_input, wildmat
from forebay.outfeed.sending import replies
from forebay.pb.router.v1 import router_pb2
from forebay.protocols.conduit.access.keyring import named_peer
from forebay.protocols.conduit.device import Right
from forebay.protocols.conduit.errors import InvalidUriError
from forebay.protocols.conduit.uri import pattern, syntax
from forebay.protocols.conduit.wire import decoder, runs
from forebay.protocols.conduit.wire.authentication import OVERHEAD
from forebay.protocols.conduit.wire.messages import Data
from forebay.protocols.router import message
from forebay.protocols.router.endpoint.frames import FrameError, FrameSplitter
from forebay.runtime.config.parts import ReceivedParts
from forebay.spill.errors import SpillSettingsError
from forebay.spill.redis.address import parse_url
from forebay.store.amqp_codec import fields as amqp_fields
from forebay.store.amqp_codec.errors import AmqpError
from forebay.store.amqp_codec.frames import Method, decode_method, method_frame
from forebay.store.amqp_codec.properties import Properties, for_delivery
from forebay.store.grpc.migrated_messages import prepare_migrated
from forebay.store.listeners.origins import trust_of
from forebay.store.management.server import parse_body, parse_credentials
from forebay.store.mqtt.wire.errors import MqttError
from forebay.store.mqtt.wire.fields import read_varint
from forebay.store.mqtt.wire.messages import ClientKey, Publication, stored_message
from forebay.store.mqtt.wire.packets import Codec as MqttCodec
from forebay.store.mqtt.wire.topics import Filter as MqttFilter
from support.spark.protobuf_orders import ORDER, descriptor_set, encoded, order_type
from support.store.amqp_reference import check_deliveries, check_translation

INPUTS = Path(__file__).parents[1] / "data/inputs"
MOSQUITTO_DB = (INPUTS.parent / "mosquitto/2.0.20.db").read_bytes()
ARTICLE = (
    b"Path: a!b\r\nFrom: a@example.com\r\nNewsgroups: a.b,c\r\nSubject: s\r\n\tt\r\nMessage-ID: <1@example.com>\r\n"
    b"Date: 1 Jan 2026 00:00:00 GMT\r\nDistribution: world\r\nControl: cancel <2@example.com>\r\n\r\n..a\r\n"
)
TARGETS = {}
"""The function and the seed inputs of each target, by name."""


def target(*seeds):
    def register(function):
        TARGETS[function.__name__] = function, seeds
        return function

    return register


def files(directory):
    return [file.read_bytes() for file in sorted((INPUTS / directory).iterdir())]


def text(data):
    return data.decode(errors="replace")


@target(ARTICLE, ARTICLE + b".\r\n")
def articles(data):
    with suppress(ArticleError):
        article.parse(data, limits=article.ArticleLimits(), wire=data.endswith(b"\r\n.\r\n"))


@target(b"Thu, 1 Jan 2026 00:00:00 +0100 (CET)", b"Friday, 19-Nov-82 16:14:55 MET DST", b"1 Jan 26 0:00 GMT+0100")
def article_dates(data):
    dates.parse_date(data)


@target(ARTICLE, b"#! rnews 5\na: b\n", b"From a\nb: c\n\n>From d\n\nFrom e\nf: g\n", gzip.compress(ARTICLE, mtime=0))
def article_files(data):
    with suppress(ArticleFormatError):
        for each in split_articles(BytesIO(data), ArticleForm.AUTO, 2000):
            assert len(each) <= 2000


@target(b"MODE STREAM\r\nCHECK <1@a>\r\nTAKETHIS <1@a>\r\na: b\r\n\r\n..\r\n.\r\nQUIT\r\n", b"238 <1@a> ok\r\n")
def nntp(data):
    reader = nntp_input.CommandReader(100)
    for piece in (data[: len(data) // 2], data[len(data) // 2 :]):
        for command in reader.feed(piece):
            if command.verb == b"IHAVE" and command.body is None:
                reader.expect_article(command)
    for line in replies.split(replies.ReplyBuffer().add(data)):
        replies.names_other_article(line, b"<1@a>")
        replies.fatal_reply(line)


@target(b"comp.*,!comp.[a-c]?,@\\*x\ncomp.ab")
def wildmats(data):
    patterns, _, group = data.partition(b"\n")
    with suppress(PatternError):
        wildmat.Wildmat(text(patterns)).match(group)


@target(*files("innfeed"))
def innfeed_conf(data):
    with suppress(MigrationError):
        read_innfeed_conf(Path("innfeed.conf"), text(data), lambda _: "")


@target(*files("newsfeeds"))
def newsfeeds(data):
    with suppress(MigrationError):
        read_newsfeeds("newsfeeds", text(data))


@target(b"@" + b"0" * 36 + b"@ <1@a> west east", b"a/b/1 <1@a>", b"!flush west")
def channel_lines(data):
    with suppress(ValueError):
        read_line(text(data))


@target(b"info_hash=" + b"%01" * 20 + b"&peer_id=" + b"a" * 20 + b"&port=1&left=0&event=started&numwant=5", bytes(98))
def tracker_requests(data):
    read_headers(data)
    with suppress(announcer_errors.RequestError):
        http_query.read_announce(data, bytes(4))
    with suppress(announcer_errors.RequestError):
        http_query.read_scrape(data)
    http_query.read_refresh(data)
    if len(data) >= udp_packet.MIN_ANNOUNCE_BYTES:
        udp_packet.read_scrape(data)
        with suppress(announcer_errors.RequestError):
            udp_packet.read_announce(data, bytes(4))


@target(
    b"d8:completei1e8:intervali60e5:peers6:abcdef6:peers618:abcdefghijklmnopqre",
    b"d8:retry in5:never14:failure reason1:xe",
    b"d8:intervali1e5:peersld2:ip9:192.0.2.14:porti1eeee",
    b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nde\r\n0\r\n\r\n",
)
def tracker_responses(data):
    parse_response(data)
    udp_messages.read_error(data)
    udp_messages.read_announce_response(data, ipv6=len(data) % 2 == 0)
    with suppress(announcer_errors.AnnouncerError):
        ReplyReader().feed(data)


@target(b"- {name: a, uri: 'http://a.example/announce', ip: 192.0.2.1}", b"udp://a.example:1/announce\n\n# b\n")
def tracker_lists(data):
    with suppress(announcer_errors.ForwardersFileError):
        read_forwarders([("trackers", text(data))], "lan")


@target(b"{apiVersion: forebay.dev/v1alpha1, kind: Spill, metadata: {name: a}, spec: {managed: {memory: 1GiB}}}")
def manifests(data):
    with suppress(ManifestError):
        for document in parse_documents("a.yaml", data):
            document.check()
            adopt_kubectl_forms(document)
            read_object(document.value, lenient=len(data) % 2 == 0)


@target(b"1h30m", b"10MiB", b"[::1]:80", b"rediss+sentinel://u:p@a:1,b:2/s/0?sentinel_tls=false")
def settings(data):
    for parse in (parse_duration, parse_size):
        with suppress(ValueError):
            parse(text(data))
    with suppress(AddressError):
        parse_address(text(data))
    with suppress(SpillSettingsError):
        parse_url(text(data))


@target(*(bytes([head, 1, 2, 1, 0, 1, 0, 1, 0]) for head in range(32)), b"G\1\2\1a", b"R\0\3G\1\2\2ab")
def conduit_datagrams(data):
    messages, _ = decoder.decode(data, 14)
    previous = Data(0, True, False, 0, 1, None, b"ab")
    for payloads, _ in runs.read_sample_run([data], previous, (1 << 14) - 1):
        assert payloads == [each.payload for each in messages]
    if chunks := runs.read_fragment_run([data], 0, 3, previous, (1 << 14) - 1)[0]:
        assert chunks == [each.chunk.payload for each in messages]


@target(b'{"manifests": [{"kind": "Store", "metadata": {"name": "a"}}, {}], "texts": {"a/b": {"c": "d"}}}')
def configuration_parts(data):
    with suppress(ServiceError):
        ReceivedParts().complete(1, [("", zlib.compress(data))])


@target(b"/a/**/b?\n/a/*/c*")
def conduit_uris(data):
    first, _, second = text(data).partition("\n")
    with suppress(InvalidUriError):
        first, second = syntax.canonical(first), syntax.canonical(second)
        assert pattern.matches(first, second) == pattern.matches(second, first)


@target(b"/plant/*/temp\n/plant/oven-?/temp", b"/a/**\n/a/b")
def conduit_rights(data):
    allowed, _, uri = text(data).partition("\n")
    with suppress(InvalidUriError):
        right = Right((syntax.canonical(allowed),))
        assert right.overlaps(uri) or not right.covers(uri)


@target(b"# ovens\noven-1:0123456789abcdef\r\n\nx")
def conduit_key_files(data):
    lines, _ = parse_key_file(text(data))
    assert parse_key_file(common_keys(text(data), text(data)))[0] == lines
    assert parse_key_file(common_keys("", text(data)))[0] == []


@target(b"\x10\x04oven", b"\x03\x01\x04kiln\x32\x00", b"\x21\x05\x01\x21\x04oven")
def conduit_claimed_peer_ids(data):
    assert named_peer(bytes(OVERHEAD) + data) in data


@target(router_pb2.Messages(messages=[{"name": "a", "body": b"b"}]).SerializeToString())
def router_parcels(data):
    with suppress(DecodeError):
        message.decode(router_pb2.Parcel(sender="a", recipient="b", messages=data))


@target(b"\0\0\0\2ab\x80\0\0\1c")
def router_frames(data):
    whole, pieces = FrameSplitter(100), FrameSplitter(100)
    with suppress(FrameError):
        assert whole.feed(data) == [frame for at in range(len(data)) for frame in pieces.feed(data[at : at + 1])]


@target(b"a: b\r\nc: d", b"00 ff", b"-1", b"[::1]:7600", b"redis://u:p@a/0?b")
def console_input(data):
    value = text(data)
    Guard("console.example")._is_own_host(value)
    formats.format_body(data, 8)
    formats.redact({"url": value})
    article_bytes(value)
    widgets.Table("t", ["a"], [["b"], ["c"]]).page(dict.fromkeys(("t.q", "t.sort", "t.page"), value))
    form = forms.Form({"body": value, "encoding": "hex"})
    for parse in (form.body, lambda: form.pairs(forms.BODY), lambda: form.integer(forms.BODY, 0, 0, 255)):
        with suppress(ConsoleError):
            parse()


@target(b"id BIGINT, total DECIMAL(12,2) FROM `the total`, lines ARRAY<STRUCT<sku: STRING, due: DATE>>")
def table_schemas(data):
    try:
        columns = parse_schema(text(data))
    except ValueError:
        return
    assert parse_schema(format_schema(columns)) == columns


@target(b'{"N": "1e2", "total": NaN, "a": [{"at": "2026-03-01 12:00 +01", "m": {"k": "\\ud83d"}}]}')
def table_bodies(data):
    import pyarrow as pa  # the other targets start faster without Arrow

    from forebay_spark.bodies.parsing import parse_bodies

    schema = "n INT, f FLOAT FROM n, total DECIMAL(38,18), a ARRAY<STRUCT<at: TIMESTAMP, m: MAP<STRING, STRING>>>"
    [parsed] = parse_bodies(pa.array([data], pa.binary()), parse_schema(schema))
    pa.table(parsed.columns).validate(full=True)


@target(descriptor_set(ORDER, ()))
def descriptor_sets(data):
    from forebay_spark.bodies.protobuf_columns import check_columns, propose_columns

    try:
        message = load_message_type(data, "shop.Order")
    except ValueError:
        return
    check_columns(propose_columns(message), message)


@target(encoded(id=1, lines=[{"weight": 1}], gifts={1: {}}, card="a", timestamp={}, wait={}, extra={"a": [1]}))
def protobuf_bodies(data):
    import pyarrow as pa

    from forebay_spark.bodies.parsing import parse_bodies
    from forebay_spark.bodies.protobuf_columns import propose_columns

    message = order_type()
    [parsed] = parse_bodies(pa.array([data], pa.binary()), propose_columns(message), message=message)
    pa.table(parsed.columns).validate(full=True)


AMQP_TABLE = {"a": [1, "b", {"c": True}]}


@target(
    method_frame(1, Method.QUEUE_UNBIND, "q", "e", "k", AMQP_TABLE)[7:-1],
    b"\x21\0%b\x0210" % amqp_fields.table(AMQP_TABLE),
    b"\xbc\x80\1t%b\2\x09\1c\1m" % amqp_fields.table({"id": "text", "CC": ["k"], "long": "x" * 117}),
)
def amqp_frames(data):
    with suppress(AmqpError):
        decode_method(data)
    if (stored := check_translation(data)) is None:
        return
    check_deliveries([stored, stored], [0, 1])
    assert stored.amqp_properties == data
    assert Properties.decode(for_delivery(stored, 1, len(data))).headers()["x-delivery-count"] == 1


@target(
    b"\0\4MQTT\5\xce\0\x3c\5\x11\0\0\0\1\0\1c\5\x18\0\0\0\1\0\1w\0\1x\0\1u\0\1p",
    b"\0\3a/b\0\1\x10\x26\0\1k\0\1v\x08\0\1r\2\0\0\0\1payload",
    b"\0\1\2\x0b\1\0\x0c$share/g/+/#\1",
)
def mqtt_packets(data):
    with suppress(MqttError):
        MqttCodec().connect(data)
    for codec in (MqttCodec(4), MqttCodec(5)):
        for decode in (codec.unsubscribe, codec.acknowledgement, codec.disconnect):
            with suppress(MqttError):
                decode(data)
        with suppress(MqttError):
            MqttFilter.parse(codec.subscribe(data)[1][0][0])
        try:
            publish = codec.publish(0x32, data)[0]
            stored = stored_message(publish, ClientKey("/", "user", "", "id"))
        except MqttError:
            continue
        sent = Publication(stored.SerializeToString()).header(codec.version, 2, 1, (), 0)
        again = stored_message(
            codec.publish(0x32, sent[read_varint(sent, 1)[1] :])[0], ClientKey("/", "user", "", "id")
        )
        assert (again.address, again.mqtt) == (stored.address, stored.mqtt)


@target(b'{"durable": "true", "arguments": {"x-max-length": 1}}')
def management_bodies(data):
    with suppress(ServiceError):
        assert isinstance(parse_body(data), dict)


@target(b"Basic YTpi")
def management_logins(data):
    with suppress(ServiceError):
        parse_credentials(data.decode(errors="surrogateescape"))


@target(b'{"queues": [{"name": "q", "vhost": "/", "durable": true, "arguments": {"x-max-length": 1}}], "users": []}')
def rabbitmq_definitions(data):
    with suppress(InputError):
        convert_definitions(text(data), "main")


@target(b"\x0a\x01k\x12\x01b\x5a\x01e\x92\x01\x13\x20\x00\x00\x00\x00\x0d\x07x-deathA\x00\x00\x00\x00")
def migrated_message(data):
    prepare_migrated([data], "orders", lambda _: ("retry", None))


@target(b"user a\ntopic deny a/#\npattern %u/+", b"a:$7$101$" + b"A" * 16 + b"$" + b"A" * 86 + b"==")
def mosquitto_files(data):
    assert (
        parse_password_file(text(data)).hashes.keys() <= parse_password_file(shorten_hashes(text(data))).hashes.keys()
    )
    with suppress(InputError):
        Acl(settings_of(Path("acl"), text(data)), []).device_rules()


def mosquitto_records(data):
    """Yield the header of a file with its first record, and then each further record."""
    start, at = 0, MOSQUITTO_HEADER.size
    while at < len(data):
        at += 8 + int.from_bytes(data[at + 4 : at + 8])
        yield data[start:at]
        start = at


@target(*mosquitto_records(MOSQUITTO_DB))
def mosquitto_database(data):
    """Inputs are short, so those without a header continue a real file, whose messages they can refer to."""
    with suppress(DatabaseError):
        database = parse_database(data if data.startswith(MOSQUITTO_DB[:3]) else MOSQUITTO_DB + data)
        list(map(batches.session_entry, database.sessions))
        list(map(batches.message_entry, database.retained))
        list(batches.queued_entries(database.sessions))
        list(batches.unreleased_entries(database.sessions))


@target(b"http://[::1]:3000", b"https://app.example.com")
def websocket_origin(data):
    trust_of(text(data), text(data), ["https://app.example.com"])
