"""The connection against a real server with TLS, login and compression, but without streaming."""

import ipaddress

import pytest
from cryptography import x509

from forebay.outfeed.sending.feed import Outcome
from forebay.outfeed.sending.handshake import Login
from forebay.outfeed.sending.peer_tls import TlsSettings
from forebay.runtime.security.secret import Secret
from integration.outfeed.sending.polled import polled_connection, wait_settled
from support.common.certificate_authority import CertificateAuthority
from support.common.ports import free_port
from support.outfeed.recording_feed import RecordingFeed, article, tokens
from support.peers.nnrpd import PASSWORD, USER, Nnrpd

pytestmark = pytest.mark.slow

COUNT = 20


@pytest.fixture
def authority():
    return CertificateAuthority()


@pytest.fixture
async def nnrpd(inn, authority, tmp_path):
    directory = authority.write(tmp_path / "tls", "nnrpd", x509.IPAddress(ipaddress.ip_address("127.0.0.1")))
    server = Nnrpd(inn, free_port(), directory)
    await server.start()
    yield server
    await server.stop()


@pytest.mark.parametrize("compress", [False, True], ids=["plain", "compressed"])
async def test_articles_arrive_under_tls_after_a_login(nnrpd, inn, authority, compress):
    feed = RecordingFeed(tokens(COUNT))
    tls = TlsSettings(starttls=True, ca_bundle=authority.pem.decode())
    login = Login(USER, Secret(PASSWORD))
    async with polled_connection(feed, nnrpd.port, login, tls=tls, compress=compress) as connection:
        assert set((await wait_settled(feed, COUNT)).values()) == {Outcome.ACCEPTED}, feed.reason
        assert not connection.streams
        assert connection.compresses is compress
    # nnrpd treats IHAVE as a posting and adds headers; the body is unchanged.
    for token in tokens(COUNT):
        assert inn.stored()[token.message_id].endswith(article(token.message_id).partition(b"\r\n\r\n")[2])


async def test_nnrpd_refuses_articles_that_it_already_has(nnrpd, inn, authority):
    tls = TlsSettings(starttls=True, ca_bundle=authority.pem.decode())
    for outcome in (Outcome.ACCEPTED, Outcome.REFUSED):
        feed = RecordingFeed(tokens(3))
        async with polled_connection(feed, nnrpd.port, Login(USER, Secret(PASSWORD)), tls=tls):
            assert set((await wait_settled(feed, 3)).values()) == {outcome}
