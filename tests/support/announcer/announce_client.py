"""A BitTorrent tracker client for HTTP and UDP that uses only the standard library.

Tests import it. In a pod it runs as a program that prints an announce or scrape response as JSON:

    URL INFO_HASH PEER_ID PORT [EVENT]
    URL INFO_HASH

The hash is hexadecimal. The client announces as a leecher unless the event is `completed`.
"""

import json
import secrets
import socket
import struct
import sys
from ipaddress import ip_address
from urllib.error import HTTPError
from urllib.parse import quote_from_bytes, urlsplit
from urllib.request import ProxyHandler, Request, build_opener

TIMEOUT = 15.0
ATTEMPTS = 3
MAGIC = 0x41727101980
CONNECT, ANNOUNCE, SCRAPE, ERROR = range(4)
EVENTS = ("", "completed", "started", "stopped")
LEFT = 1000


def announce(url: str, info_hash: bytes, peer_id: str, port: int, event: str = "") -> dict:
    """Announce to a tracker. Return `failure`, or `interval`, `complete`, `incomplete` and `peers`."""
    left = 0 if event == "completed" else LEFT
    peer = peer_id.encode().ljust(20, b"-")
    if urlsplit(url).scheme == "udp":
        return udp_announce(url, info_hash, peer, port, left, event)
    fields = {"info_hash": quote_from_bytes(info_hash, safe=""), "peer_id": quote_from_bytes(peer), "port": port}
    fields |= {"uploaded": 0, "downloaded": 0, "left": left, "compact": 1} | ({"event": event} if event else {})
    reply = http_get(url, "&".join(f"{name}={value}" for name, value in fields.items()))
    if b"failure reason" in reply:
        return {"failure": reply[b"failure reason"].decode()}
    counts = {name: reply[name.encode()] for name in ("interval", "complete", "incomplete")}
    return counts | {"peers": peers(reply.get(b"peers", b""), 6) + peers(reply.get(b"peers6", b""), 18)}


def scrape(url: str, info_hash: bytes) -> dict:
    """Scrape the tracker with this announce URL. Return `complete`, `downloaded` and `incomplete`."""
    if urlsplit(url).scheme == "udp":
        complete, downloaded, incomplete = struct.unpack(">3I", udp_call(url, SCRAPE, info_hash)[:12])
        return {"complete": complete, "downloaded": downloaded, "incomplete": incomplete}
    target = url.replace("/announce", "/scrape")
    reply = http_get(target, f"info_hash={quote_from_bytes(info_hash, safe='')}")
    found = reply[b"files"].get(info_hash, {})
    return {name: found.get(name.encode(), 0) for name in ("complete", "downloaded", "incomplete")}


def http_get(url: str, query: str) -> dict:
    try:
        with build_opener(ProxyHandler({})).open(Request(f"{url}?{query}"), timeout=TIMEOUT) as response:  # noqa: S310 a test URL
            return bdecode(response.read())[0]
    except HTTPError as error:
        return {b"failure reason": str(error).encode()}


def udp_announce(url: str, info_hash: bytes, peer: bytes, port: int, left: int, event: str) -> dict:
    body = info_hash + peer + struct.pack(">3QIIIiH", 0, left, 0, EVENTS.index(event), 0, 7, -1, port)
    try:
        reply = udp_call(url, ANNOUNCE, body)
    except ConnectionError as error:
        return {"failure": str(error)}
    interval, incomplete, complete = struct.unpack(">3I", reply[:12])
    return {"interval": interval, "complete": complete, "incomplete": incomplete, "peers": peers(reply[12:], 6)}


def udp_call(url: str, action: int, body: bytes) -> bytes:
    """Return the response body. Raise `ConnectionError` if the tracker responds with an error."""
    target = urlsplit(url)
    family, kind, protocol, _, address = socket.getaddrinfo(target.hostname, target.port, type=socket.SOCK_DGRAM)[0]
    with socket.socket(family, kind, protocol) as channel:
        channel.settimeout(TIMEOUT / ATTEMPTS)
        channel.connect(address)
        connection = struct.unpack(">Q", udp_exchange(channel, MAGIC, CONNECT, b""))[0]
        return udp_exchange(channel, connection, action, body)


def udp_exchange(channel: socket.socket, connection: int, action: int, body: bytes) -> bytes:
    """Send a request, retrying on timeout."""
    transaction = secrets.randbits(32)
    for _ in range(ATTEMPTS):
        channel.send(struct.pack(">QII", connection, action, transaction) + body)
        try:
            reply = channel.recv(4096)
        except TimeoutError:
            continue
        reply_action, number = struct.unpack(">II", reply[:8])
        assert number == transaction
        if reply_action == ERROR:
            raise ConnectionError(reply[8:].decode())
        return reply[8:]
    raise TimeoutError("the tracker does not answer")


def peers(compact: bytes, size: int) -> list[str]:
    """Decode a compact peer list into `address:port` strings."""
    parts = (compact[at : at + size] for at in range(0, len(compact), size))
    return [f"{ip_address(part[:-2])}:{int.from_bytes(part[-2:])}" for part in parts]


def bdecode(data: bytes) -> tuple:
    """Return the first bencoded value and the remaining bytes."""
    first = data[:1]
    if first in (b"l", b"d"):
        items, rest = [], data[1:]
        while not rest.startswith(b"e"):
            item, rest = bdecode(rest)
            items.append(item)
        return (items if first == b"l" else dict(zip(items[::2], items[1::2], strict=True))), rest[1:]
    if first == b"i":
        number, _, rest = data[1:].partition(b"e")
        return int(number), rest
    size, _, rest = data.partition(b":")
    return rest[: int(size)], rest[int(size) :]


if __name__ == "__main__":
    url, info_hash, *rest = sys.argv[1:]
    if rest:
        result = announce(url, bytes.fromhex(info_hash), rest[0], int(rest[1]), *rest[2:])
    else:
        result = scrape(url, bytes.fromhex(info_hash))
    print(json.dumps(result))  # noqa: T201
