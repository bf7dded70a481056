"""TLS and compression on connections to an in-process peer."""

import asyncio
import ipaddress
import ssl
from contextlib import suppress

import pytest
from cryptography import x509

from forebay.outfeed.sending.close_reason import CloseCause
from forebay.outfeed.sending.feed import Outcome
from forebay.outfeed.sending.peer_tls import TlsSettings, ssl_context
from integration.outfeed.sending.polled import polled_connection, wait_closed, wait_settled
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.outfeed.recording_feed import RecordingFeed, article, tokens
from support.peers.recording_peer import RecordingPeer

pytestmark = pytest.mark.slow

COUNT = 50
LOCAL = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))


@pytest.fixture(scope="module")
def authority():
    return CertificateAuthority()


@pytest.fixture
def server_context(authority, tmp_path):
    """Return a factory of server TLS contexts whose certificates have the given names."""

    def context(*names):
        directory = authority.write(tmp_path / "server", "server", *names)
        tls_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls_context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
        return tls_context

    return context


@pytest.fixture
async def peer(server_context):
    server = RecordingPeer()
    server.tls = server_context(LOCAL)
    yield server
    await eventually(lambda: not server.connections)
    await server.stop()


@pytest.fixture
def feed():
    return RecordingFeed(tokens(COUNT))


@pytest.fixture
def ca_options(authority):
    return {"ca_bundle": authority.pem.decode()}


@pytest.mark.parametrize("starttls", [False, True], ids=["implicit", "starttls"])
async def test_articles_are_delivered_over_implicit_tls_and_starttls(peer, feed, ca_options, starttls):
    peer.implicit_tls = not starttls
    await peer.start()
    async with polled_connection(feed, peer.port, tls=TlsSettings(starttls=starttls, **ca_options)):
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.ACCEPTED}
    assert peer.articles == {token.message_id: article(token.message_id) for token in tokens(COUNT)}
    assert (b"STARTTLS" in peer.commands) is starttls


@pytest.mark.parametrize("starttls", [False, True], ids=["implicit", "starttls"])
@pytest.mark.parametrize("trusted", [False, True], ids=["unknown authority", "other name"])
async def test_peer_that_fails_certificate_verification_gets_no_articles(
    peer, server_context, feed, ca_options, starttls, trusted
):
    if trusted:
        peer.tls = server_context(x509.DNSName("other.example"))
    peer.implicit_tls = not starttls
    await peer.start()
    async with polled_connection(
        feed, peer.port, tls=TlsSettings(starttls=starttls, **(ca_options if trusted else {}))
    ):
        assert "CERTIFICATE_VERIFY_FAILED" in await wait_closed(feed)
    assert feed.cause is CloseCause.TLS_FAILED
    assert not peer.articles


async def test_certificate_is_verified_against_the_configured_server_name(peer, server_context, feed, ca_options):
    peer.tls, peer.implicit_tls = server_context(x509.DNSName("news.example")), True
    await peer.start()
    async with polled_connection(feed, peer.port, tls=TlsSettings(server_name="news.example", **ca_options)):
        assert len(await wait_settled(feed, COUNT)) == COUNT


async def test_untrusted_certificate_is_accepted_when_verification_is_off(peer, feed):
    await peer.start()
    async with polled_connection(feed, peer.port, tls=TlsSettings(starttls=True, verify=False)):
        assert len(await wait_settled(feed, COUNT)) == COUNT


async def test_connection_fails_when_the_peer_declines_starttls(peer, feed):
    peer.tls = None
    await peer.start()
    async with polled_connection(feed, peer.port, tls=TlsSettings(starttls=True, verify=False)):
        assert "declined TLS: STARTTLS was answered: 500" in await wait_closed(feed)
    assert feed.cause is CloseCause.TLS_FAILED


async def test_plaintext_after_the_starttls_reply_closes_the_connection(feed):
    served = asyncio.Event()

    async def serve(reader, writer):
        writer.write(b"200 hello\r\n")
        await reader.readline()
        writer.write(b"382 go on\r\n203 stream\r\n")
        with suppress(OSError):
            await reader.read()
        writer.close()
        served.set()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    async with polled_connection(
        feed, server.sockets[0].getsockname()[1], tls=TlsSettings(starttls=True, verify=False)
    ):
        assert await wait_closed(feed) == "the peer sent unencrypted data after accepting STARTTLS"
    await served.wait()
    server.close()
    await server.wait_closed()


async def test_implicit_tls_to_a_plaintext_peer_reports_a_handshake_failure(peer, feed):
    await peer.start()
    async with polled_connection(feed, peer.port, connect_timeout=60, tls=TlsSettings(verify=False)):
        assert "TLS handshake" in await wait_closed(feed)
    assert feed.cause is CloseCause.TLS_FAILED


@pytest.mark.parametrize("streams", [True, False], ids=["streaming", "ihave"])
@pytest.mark.parametrize("secured", [True, False], ids=["tls", "clear"])
async def test_articles_are_sent_compressed_and_arrive_intact(peer, ca_options, streams, secured):
    size = 20_000
    feed = RecordingFeed(tokens(COUNT, size=size), size=size)
    peer.compresses, peer.streams = True, streams
    await peer.start()
    tls = TlsSettings(starttls=True, **ca_options) if secured else None
    async with polled_connection(feed, peer.port, compress=True, tls=tls):
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.ACCEPTED}
    assert peer.articles == {token.message_id: article(token.message_id, size) for token in tokens(COUNT)}
    assert peer.bytes_read < COUNT * size / 10


async def test_articles_are_sent_uncompressed_when_the_peer_declines_compress(peer, feed):
    await peer.start()
    async with polled_connection(feed, peer.port, compress=True):
        assert len(await wait_settled(feed, COUNT)) == COUNT
    assert b"COMPRESS" in peer.commands


def test_ca_bundle_that_is_not_pem_is_rejected():
    with pytest.raises(ValueError, match="is not a PEM certificate"):
        ssl_context(TlsSettings(ca_bundle="nonsense"))
