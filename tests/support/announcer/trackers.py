"""Scripted upstream trackers on loopback: one HTTP path per response, and injectable UDP faults."""

import asyncio
import gzip
import struct
from dataclasses import dataclass, field
from http import HTTPStatus
from urllib.parse import parse_qsl, unquote_to_bytes

from support.common.ports import free_port
from support.common.servers import stop_server

V4 = bytes([192, 0, 2, 1]) + b"\x1a\xe1"
V6 = bytes.fromhex("20010db8000000000000000000000001") + b"\x1a\xe1"
ENDLESS = object()
"""A body that has no end."""
SILENCE = object()
"""No answer, and the connection stays open."""
RESET = object()
"""The connection is closed without an answer."""


def bencode(value):
    """Bencode a value, encoding strings as UTF-8."""
    if isinstance(value, dict):
        return b"d" + b"".join(bencode(key) + bencode(item) for key, item in value.items()) + b"e"
    if isinstance(value, list):
        return b"l" + b"".join(map(bencode, value)) + b"e"
    if isinstance(value, int):
        return b"i%de" % value
    data = value.encode() if isinstance(value, str) else value
    return b"%d:%s" % (len(data), data)


@dataclass
class Reply:
    """An HTTP response."""

    body: object = b""
    status: int = 200
    headers: dict = field(default_factory=dict)

    def raw_bytes(self):
        """Serialize the response, including the body if it is finite."""
        headers = dict(self.headers)
        if isinstance(self.body, bytes):
            headers["Content-Length"] = len(self.body)
        lines = [f"HTTP/1.1 {self.status} {HTTPStatus(self.status).phrase}"]
        lines += [f"{name}: {value}" for name, value in headers.items()]
        head = "\r\n".join(lines).encode() + b"\r\n\r\n"
        return head + (self.body if isinstance(self.body, bytes) else b"")


def bencoded_reply(**fields):
    return Reply(bencode({name.replace("_", " "): value for name, value in fields.items()}))


def failure_reply(**fields):
    return bencoded_reply(failure_reason="overloaded", **fields)


GOOD = bencoded_reply(complete=3, incomplete=4, interval=900, peers=V4)
REPLIES = {
    "/announce": GOOD,
    "/gzip": Reply(gzip.compress(GOOD.body), headers={"Content-Encoding": "gzip"}),
    "/gzip-unsaid": Reply(gzip.compress(GOOD.body)),
    "/dictionaries": bencoded_reply(
        interval=900, peers=[{"ip": "::ffff:192.0.2.1", "port": 6881}, {"ip": "x.example", "port": 1}]
    ),
    "/peers6": bencoded_reply(interval=900, peers=V4, peers6=V6),
    "/trailing": Reply(GOOD.body + b"\r\n"),
    "/partial-peer": bencoded_reply(interval=900, peers=V4 + b"\xc0\x00"),
    "/negative-interval": bencoded_reply(interval=-5, peers=V4),
    "/huge-interval": bencoded_reply(interval=10**12, peers=V4),
    "/tracker-id": Reply(bencode({"interval": 900, "tracker id": "id/1"})),
    "/retry-in-number": failure_reply(retry_in=5),
    "/retry-in-text": failure_reply(retry_in="5"),
    "/retry-in-ten": failure_reply(retry_in=10),
    "/retry-in-zero": failure_reply(retry_in=0),
    "/retry-in-negative": failure_reply(retry_in=-1),
    "/retry-in-words": failure_reply(retry_in="abc"),
    "/retry-in-interval": failure_reply(retry_in="abc", interval=7200),
    "/never": failure_reply(retry_in="never"),
    "/failure": failure_reply(),
    "/html": Reply(b"<html><body>maintenance</body></html>", headers={"Content-Type": "text/html"}),
    "/empty": Reply(b""),
    "/400": Reply(status=400),
    "/401": Reply(status=401),
    "/403": Reply(status=403),
    "/404": Reply(status=404),
    "/429": Reply(status=429),
    "/429-after": Reply(status=429, headers={"Retry-After": "42"}),
    "/500": Reply(status=500),
    "/503": Reply(status=503),
    "/long": Reply(b"8000000:" + b"x" * 8_000_000),
    "/bomb": Reply(gzip.compress(b"8000000:" + b"x" * 8_000_000)),
    "/endless": Reply(ENDLESS),
    "/close-ends-it": Reply(None, headers={"Connection": "close"}),
    "/loop": Reply(status=302, headers={"Location": "/loop"}),
    "/to-nowhere": Reply(status=302),
    "/to-udp": Reply(status=302, headers={"Location": "udp://127.0.0.1:1/announce"}),
    "/silent": SILENCE,
    "/reset": RESET,
}


@dataclass(frozen=True)
class Request:
    """A received HTTP request."""

    target: str
    headers: dict
    connection: int

    @property
    def path(self):
        return self.target.partition("?")[0]

    @property
    def parameters(self):
        """The query parameters, decoded as Latin-1."""
        return dict(parse_qsl(self.target.partition("?")[2], keep_blank_values=True, encoding="latin-1"))

    def raw_bytes(self, name):
        """Return a parameter as bytes, percent-decoded once, with + unchanged."""
        pairs = (pair.partition("=") for pair in self.target.partition("?")[2].split("&"))
        return next(unquote_to_bytes(value) for key, _, value in pairs if key == name)


class HttpTracker:
    """Answers each path as scripted; `replies` may be added to."""

    def __init__(self):
        self.replies = dict(REPLIES)
        self.requests = []
        self.connections = 0
        self.open = 0
        self.max_open = 0
        self.gate = asyncio.Event()
        """Responses are held while this event is cleared."""
        self.gate.set()
        self.tasks = {}

    async def start(self, host="127.0.0.1", tls=None, port=0):
        self.scheme = "https" if tls else "http"
        self.server = await asyncio.start_server(self.serve, host, port or free_port(), ssl=tls)
        self.port = self.server.sockets[0].getsockname()[1]
        self.host = f"[{host}]" if ":" in host else host

    async def stop(self):
        await stop_server(self.server, self._abort)
        await asyncio.gather(*self.tasks, return_exceptions=True)

    def _abort(self):
        for task, writer in self.tasks.items():
            writer.transport.abort()
            task.cancel()

    def url(self, path="/announce"):
        return f"{self.scheme}://{self.host}:{self.port}{path}"

    async def serve(self, reader, writer):
        self.tasks[asyncio.current_task()] = writer
        self.connections += 1
        self.open += 1
        self.max_open = max(self.max_open, self.open)
        try:
            await self.answer_all(reader, writer, self.connections)
        except ConnectionError, asyncio.IncompleteReadError:
            pass  # the client has left
        finally:
            self.open -= 1
            writer.close()
            del self.tasks[asyncio.current_task()]

    async def answer_all(self, reader, writer, connection):
        while True:
            request = self.request(await reader.readuntil(b"\r\n\r\n"), connection)
            reply = self.replies.get(request.path, Reply(status=404))
            if reply is RESET:
                return
            if reply is SILENCE:
                await reader.read()
                return
            await self.gate.wait()
            writer.write(reply.raw_bytes())
            while reply.body is ENDLESS:
                writer.write(b"8" * 65_536)
                await writer.drain()
            if reply.body is None:
                writer.write(GOOD.body)
                return
            await writer.drain()

    def request(self, data, connection):
        """Parse and record a request head."""
        head = data.decode("latin-1").split("\r\n")
        headers = dict(line.split(": ", 1) for line in head[1:] if line)
        self.requests.append(Request(head[0].split(" ")[1], headers, connection))
        return self.requests[-1]


class UdpTracker(asyncio.DatagramProtocol):
    """A BEP 15 tracker with fault injection. Each counter is the number of packets still to be affected."""

    def __init__(self):
        self.drop_connects = 0
        self.drop_announces = 0
        self.refuse_announces = 0
        self.refuse_connects = 0
        self.send_unsolicited = False
        """Whether unsolicited packets precede each response."""
        self.answer = struct.pack(">III", 900, 4, 3) + V4
        self.connects = []
        self.announces = []
        self.sources = set()
        self.ids = set()

    async def start(self, host="127.0.0.1"):
        loop = asyncio.get_running_loop()
        self.transport, _ = await loop.create_datagram_endpoint(lambda: self, local_addr=(host, 0))
        self.port = self.transport.get_extra_info("sockname")[1]
        self.host = f"[{host}]" if ":" in host else host

    def stop(self):
        self.transport.close()

    def url(self, path="/announce"):
        return f"udp://{self.host}:{self.port}{path}"

    def datagram_received(self, data, addr):
        self.sources.add(addr)
        if len(data) == 16:
            self.connect(data, addr)
        else:
            self.announce(data, addr)

    def connect(self, data, addr):
        self.connects.append(data)
        if self.drop_connects:
            self.drop_connects -= 1
            return
        if self.refuse_connects:
            self.refuse_connects -= 1
            self.send(3, data[12:16], b"full", addr)
            return
        number = struct.pack(">Q", 0xABCDEF00 + len(self.connects))
        self.ids = {number}
        self.send(0, data[12:16], number, addr)

    def announce(self, data, addr):
        self.announces.append(data)
        if self.drop_announces:
            self.drop_announces -= 1
        elif self.refuse_announces or data[:8] not in self.ids:
            self.refuse_announces = max(0, self.refuse_announces - 1)
            self.send(3, data[12:16], b"unknown connection id\0", addr)
        else:
            self.send(1, data[12:16], self.answer, addr)

    def send(self, action, transaction, body, addr):
        answer = struct.pack(">I", action) + transaction + body
        if self.send_unsolicited:
            other = bytes([transaction[0] ^ 1]) + transaction[1:]
            self.transport.sendto(struct.pack(">I", action) + other + body, addr)
            self.transport.sendto(struct.pack(">I", 2) + transaction + bytes(20), addr)
            self.transport.sendto(struct.pack(">I", 3) + other + b"no", addr)
            self.transport.sendto(answer[:7], addr)
        self.transport.sendto(answer, addr)
        self.transport.sendto(answer, addr)
