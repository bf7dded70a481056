"""MQTT over WebSocket, and the certificates of its TLS listener. Raw frames come from websocket-client."""

import asyncio
import socket
import ssl
from contextlib import ExitStack, closing

import pytest
import websocket

from integration.store_access.clients import SERVER_NAMES
from integration.store_mqtt.calls import call, events
from integration.store_mqtt.clients import DISCONNECT, TIMEOUT, Paho, packet, string
from support.common.certificate_authority import CertificateAuthority
from support.store.pods import StorePods

pytestmark = pytest.mark.slow

CONNECT = packet(0x10, string("MQTT") + bytes([4, 2, 0, 0]) + string(""))
LARGE = bytes(range(256)) * 2000
FOREIGN = "https://pages.example"


@pytest.fixture
async def open_socket(server):
    server.listen("ws")
    await server.applied()
    with ExitStack() as stack:

        def connect(listener="ws", **options):
            url = f"{listener}://127.0.0.1:{server.listeners[listener]}/mqtt"
            opened = websocket.create_connection(url, TIMEOUT, subprotocols=["mqtt"], http_no_proxy=["*"], **options)
            stack.callback(opened.shutdown)
            return opened

        yield connect


def log_in(opened):
    opened.send_binary(CONNECT)
    return opened.recv()[-1]


def serve_tls(server, authority, **settings):
    """Enable wss with a Secret that has no ca.crt, and return a client's context."""
    certificate, key = authority.issue("store", *SERVER_NAMES)
    server.secrets["tls"] = {"tls.crt": certificate.decode(), "tls.key": key.decode()}
    server.spec["listeners"] = {"wss": {"tls": {"secretRef": {"name": "tls"}, **settings}}}
    server.listen("wss")
    return ssl.create_default_context(cadata=authority.pem.decode())


async def test_packets_may_be_split_anywhere_and_precede_the_close_frame(server, open_socket, paho):
    (watcher := paho()).subscribe("plant/#")
    bodies = [b"%d" % each for each in range(150)]
    data = CONNECT + b"".join(packet(0x30, string("plant/a") + each) for each in bodies) + packet(DISCONNECT)
    frames = [*((bytes([each]), 2) for each in data), (b"", 8)]
    open_socket().sock.sendall(b"".join(websocket.ABNF.create_frame(*each).format() for each in frames))
    assert watcher.payloads(len(bodies)) == bodies


async def test_ping_is_answered_and_text_is_refused(open_socket):
    opened = open_socket()
    opened.ping("hello")
    assert opened.recv_frame().data == b"hello"
    opened.send("text")
    assert opened.recv_frame().data == (1003).to_bytes(2)


async def test_oversized_packet_is_refused_before_its_frame_has_arrived(server, open_socket):
    log_in(opened := open_socket())
    opened.sock.sendall(b"\x82\xff" + (1 << 40).to_bytes(8) + bytes(4) + b"\x10\xff\xff\xff\x7f")
    assert opened.recv_frame().opcode == 8
    assert ("", "PACKET_TOO_LARGE") in await events(server)


async def test_non_websocket_request_gets_an_error_that_names_the_protocol(server, open_socket):
    for request in (CONNECT, b"GET / HTTP/1.1\r\nHost: a\r\n\r\n", b"GET / HTTP/1.1\r\nHost: \xff\r\n\r\n"):
        with socket.create_connection(("127.0.0.1", server.listeners["ws"]), TIMEOUT) as client:
            client.sendall(request)
            assert b"serves MQTT over WebSocket" in client.recv(1000)


async def test_loopback_only_user_admits_no_foreign_page(server, open_socket):
    assert log_in(open_socket(origin=FOREIGN)) == 0
    server.users["guest"]["loopbackOnly"] = True
    await server.applied()
    for origin in (FOREIGN, "null", "http://localhost.example", "http://["):
        assert log_in(open_socket(origin=origin)) == 5
    assert log_in(open_socket(origin="http://rebound.example", host="rebound.example")) == 5
    assert {reason for _, reason in await events(server)} & {"ORIGIN_REFUSED", "LOGIN_FAILED"} == {"ORIGIN_REFUSED"}
    assert [log_in(open_socket(origin="http://localhost:3000")), log_in(open_socket(suppress_origin=True))] == [0, 0]


async def test_page_connects_only_while_its_origin_is_listed(server, open_socket):
    server.users["guest"]["loopbackOnly"] = True
    server.spec["listeners"] = {"ws": {"allowedOrigins": ["HTTPS://Pages.example:443/"]}}
    await server.applied()
    assert log_in(page := open_socket(origin=FOREIGN)) == 0
    server.spec["listeners"] = {"ws": {"allowedOrigins": ["https://other.example"]}}
    await server.applied()
    assert page.recv_frame().opcode == 8
    with pytest.raises(websocket.WebSocketBadStatusException, match="403"):
        open_socket(origin=FOREIGN)
    assert log_in(open_socket()) == 0


async def test_certificate_of_a_fleet_works_without_ca_crt_but_not_for_a_foreign_page(server, open_socket, tmp_path):
    context = serve_tls(server, CertificateAuthority(), requireClientCertificate=True)
    fleet = CertificateAuthority("fleet")
    server.secrets["fleet"] = {"ca.crt": fleet.pem.decode()}
    server.user("fleet", devices={"caFrom": {"secretRef": {"name": "fleet", "key": "ca.crt"}}})
    server.spec["mqtt"] = {}
    await server.applied()
    with pytest.raises((OSError, websocket.WebSocketConnectionClosedException)):
        open_socket("wss", sslopt={"context": context})
    directory = fleet.write(tmp_path / "client", "oven")
    context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
    assert log_in(open_socket("wss", sslopt={"context": context}, origin=FOREIGN)) == 5
    assert log_in(open_socket("wss", sslopt={"context": context})) == 0
    [status] = (await call(server, "ListConnections")).connections
    assert (status.device, status.protocol) == ("oven", "MQTT 3.1.1 over WebSocket")


async def test_mirror_relays_websocket_with_tls(tmp_path):
    def exchange(port):
        with closing(Paho(port, tls=context, transport="websockets")) as client:
            client.subscribe("a")
            client.publish("a", LARGE)
            return client.receive().payload

    pods, authority = StorePods(tmp_path, mirrors=1), CertificateAuthority()
    for each in pods.pods.values():
        each.enable_mqtt()
        context = serve_tls(each, authority)
    try:
        await pods.start()
        await pods.wait_in_sync()
        [mirror] = pods.mirrors()
        assert await asyncio.to_thread(exchange, mirror.listeners["wss"]) == LARGE
    finally:
        await pods.close()
