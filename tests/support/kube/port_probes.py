"""Asks a pod's port for data or for a session, in the port's own protocol, with or without a client certificate.

Each probe returns whether it was admitted. A reply that is neither an admission nor a refusal fails the test.
"""

import asyncio
import socket
import ssl
import struct
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import aiohttp
import grpc
import pytest
from redis.asyncio import Redis
from redis.exceptions import AuthenticationError

from forebay.client.conduit import ConduitNodeSettings, Node
from forebay.client.router.socket_call import SocketCall
from forebay.pb.router.v1.router_pb2 import AttachRequest
from support.announcer.announce_client import announce, udp_announce
from support.kube.service_calls import STATUS

SILENCE_SECONDS = 3
MQTT_CONNECT = b"\x10\x11\x00\x04MQTT\x04\x02\x00\x3c\x00\x05probe"
MQTT_CONNACK = b"\x20\x02\x00"


@dataclass(frozen=True)
class Target:
    host: str
    port: int
    server_name: str
    authorities: bytes
    certificate: Path | None
    """A directory with the caller's certificate."""

    def tls(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cadata=self.authorities.decode())
        context.check_hostname = False
        if self.certificate:
            context.load_cert_chain(self.certificate / "tls.crt", self.certificate / "tls.key")
        return context


async def call(target: Target) -> bool:
    files = [(target.certificate / name).read_bytes() for name in ("tls.key", "tls.crt")] if target.certificate else []
    options = [("grpc.ssl_target_name_override", target.server_name), ("grpc.enable_http_proxy", 0)]
    credentials = grpc.ssl_channel_credentials(target.authorities, *files)
    async with grpc.aio.secure_channel(f"ipv4:{target.host}:{target.port}", credentials, options) as channel:
        status = channel.unary_unary(STATUS)(b"", timeout=30)
        await asyncio.gather(status, return_exceptions=True)
        code = (await status.code()).name
    assert code in (("OK", "PERMISSION_DENIED", "UNAUTHENTICATED") if files else ("UNAVAILABLE", "UNAUTHENTICATED"))
    return code == "OK"


async def get(target: Target, path: str, **options: object) -> bool:
    url = f"http://{target.host}:{target.port}{path}"
    async with aiohttp.ClientSession() as session, session.get(url, **options) as response:
        assert response.status in (200, 401)
        return response.status == 200


async def metrics(target: Target) -> bool:
    return await get(target, "/metrics")


async def management(target: Target) -> bool:
    return await get(target, "/api/queues", headers={"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="})  # guest:guest


async def amqp(target: Target, *, tls: bool = False) -> bool:
    async def method() -> tuple[int, int]:
        _, _, size = struct.unpack("!BHI", await reader.readexactly(7))
        return struct.unpack_from("!HH", await reader.readexactly(size + 1))

    mechanism, response = (b"EXTERNAL", b"") if tls and target.certificate else (b"PLAIN", b"\0guest\0guest")
    start_ok = struct.pack("!HHIB", 10, 11, 0, len(mechanism)) + mechanism
    start_ok += struct.pack("!I", len(response)) + response + b"\x05en_US"
    reader, writer = await asyncio.open_connection(target.host, target.port, ssl=target.tls() if tls else None)
    try:
        writer.write(b"AMQP\x00\x00\x09\x01")
        assert await method() == (10, 10)
        writer.write(struct.pack("!BHI", 1, 0, len(start_ok)) + start_ok + b"\xce")
        with suppress(asyncio.IncompleteReadError, ConnectionError):
            return await method() == (10, 30)
        return False
    finally:
        writer.transport.abort()


async def exchange(target: Target, request: bytes, size: int, *, tls: bool = False) -> bytes:
    reader, writer = await asyncio.open_connection(target.host, target.port, ssl=target.tls() if tls else None)
    try:
        writer.write(request)
        return await reader.readexactly(size) if size else await reader.read()
    finally:
        writer.transport.abort()


async def mqtt(target: Target, *, tls: bool = False) -> bool:
    reply = await exchange(target, MQTT_CONNECT, 4, tls=tls)
    assert reply.startswith(MQTT_CONNACK)
    return reply[3] == 0


async def websocket(target: Target, *, tls: bool = False) -> bool:
    url = f"{'wss' if tls else 'ws'}://{target.host}:{target.port}/mqtt"
    options = {"protocols": ["mqtt"], "ssl": target.tls() if tls else True}
    async with aiohttp.ClientSession() as session, session.ws_connect(url, **options) as connection:
        await connection.send_bytes(MQTT_CONNECT)
        reply = await connection.receive_bytes()
    assert reply.startswith(MQTT_CONNACK)
    return reply[3] == 0


async def nntp(target: Target) -> bool:
    greeting, *replies = (await exchange(target, b"IHAVE <probe@example>\r\nQUIT\r\n", 0)).splitlines()
    code = replies[0][:3] if greeting.startswith(b"200") else greeting[:3]
    assert code in (b"335", b"480", b"502")
    return code == b"335"


async def http_announce(target: Target) -> bool:
    url = f"http://{target.host}:{target.port}/announce"
    return "interval" in await asyncio.to_thread(announce, url, bytes(20), "p" * 20, 6881)


async def datagram_announce(target: Target) -> bool:
    url = f"udp://{target.host}:{target.port}"
    return "interval" in await asyncio.to_thread(udp_announce, url, bytes(20), b"p" * 20, 6881, 0, "")


async def router_socket(target: Target) -> bool:
    """The router finds fault with an empty request only if it has admitted the caller, and otherwise hangs up."""
    connect = asyncio.get_running_loop().create_connection
    _, stream = await connect(SocketCall, target.host, target.port, ssl=target.tls())
    await stream.write(AttachRequest())
    with pytest.raises(grpc.aio.AioRpcError) as error:
        await stream.read()
    stream.cancel()
    code = error.value.code().name
    assert code in ("INVALID_ARGUMENT", "UNAVAILABLE")
    return code == "INVALID_ARGUMENT"


async def router_link(target: Target) -> bool:
    with socket.socket(type=socket.SOCK_DGRAM) as channel, suppress(TimeoutError):
        channel.settimeout(SILENCE_SECONDS)
        channel.sendto(bytes(range(128)), (target.host, target.port))
        return bool(await asyncio.to_thread(channel.recv, 2048))
    return False


async def conduit(target: Target, *, transport: str = "udp", keys: dict[int, bytes] | None = None) -> bool:
    peer = f"{transport}/{target.host}:{target.port}"
    async with Node(ConduitNodeSettings(peers=(peer,), scout_interval=0.2, keys=keys or {})) as node:
        with suppress(TimeoutError):
            async with asyncio.timeout(60 if keys else SILENCE_SECONDS):
                await node.until(lambda: bool(node.peers))
                return True
    return False


async def valkey(target: Target) -> bool:
    options = {"ssl": True, "ssl_ca_data": target.authorities.decode(), "ssl_check_hostname": False}
    async with Redis(host=target.host, port=target.port, **options) as client:
        with suppress(AuthenticationError):
            return await client.ping()
    return False
