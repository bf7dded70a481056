"""Malformed input closes only its own connection, with the right reply code."""

import asyncio
from contextlib import closing
from functools import reduce

import pytest

from forebay.store.amqp_codec import frames
from forebay.store.amqp_codec.frames import END, FRAME, Method, method_frame

pytestmark = pytest.mark.slow

OPENING = b"".join(
    [
        frames.PROTOCOL_HEADER,
        method_frame(0, Method.CONNECTION_START_OK, {}, "PLAIN", b"\0guest\0guest", ""),
        method_frame(0, Method.CONNECTION_TUNE_OK, 10, 0, 0),
        method_frame(0, Method.CONNECTION_OPEN, "/", "", False),
        method_frame(1, Method.CHANNEL_OPEN, ""),
    ]
)
PUBLISH = method_frame(1, Method.BASIC_PUBLISH, "", "q", False, False)
NESTED = reduce(lambda inner, _: {"a": inner}, range(100), {})


def frame(kind, payload):
    return FRAME.pack(kind, 1, len(payload)) + payload + END


def header(size, properties=b"\0\0"):
    return frame(frames.HEADER, frames.CONTENT.pack(frames.BASIC, 0, size) + properties)


CASES = {
    "oversized frame": (FRAME.pack(frames.METHOD, 1, 1 << 30) + b"x", 501),
    "no end marker": (PUBLISH[:-1] + b"x", 501),
    "unknown method": (frame(frames.METHOD, b"\xff" * 4), 501),
    "deep nesting": (method_frame(1, Method.QUEUE_UNBIND, "q", "e", "", NESTED), 501),
    "truncated properties": (PUBLISH + header(1, b"\x80\0\x09a"), 501),
    "body longer than announced": (PUBLISH + header(1) + frame(frames.BODY, b"ab"), 501),
    "name that is not UTF-8": (method_frame(1, Method.BASIC_GET, b"\xff", True), 502),
    "method of the server": (method_frame(1, Method.TX_SELECT_OK), 503),
    "closed channel": (method_frame(2, Method.TX_SELECT), 504),
    "body without a publish": (frame(frames.BODY, b"a"), 505),
    "channel above the limit": (method_frame(11, Method.CHANNEL_OPEN, ""), 530),
    "oversized message": (PUBLISH + header(1 << 40), 406),
}


async def reply_code(server, data):
    reader, writer = await asyncio.open_connection("127.0.0.1", server.amqp_port)
    with closing(writer):
        writer.write(OPENING + data)
        while True:
            _, _, size = FRAME.unpack(await reader.readexactly(FRAME.size))
            method, values = frames.decode_method((await reader.readexactly(size + 1))[:-1])
            if method in (Method.CONNECTION_CLOSE, Method.CHANNEL_CLOSE):
                return values[0]


async def test_each_malformed_input_gets_its_reply_code_and_other_connections_continue(server, connect):
    bystander = connect(server)
    codes = {name: await reply_code(server, data) for name, (data, _) in CASES.items()}
    assert codes == {name: code for name, (_, code) in CASES.items()}
    assert bystander.queue_declare("q").method.queue == "q"
