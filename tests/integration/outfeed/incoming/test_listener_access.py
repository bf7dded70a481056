"""The NNTP listener's allow-list, login and TLS, configured from manifests and Secrets, over real sockets."""

import asyncio
import ssl
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from ipaddress import ip_address

import pytest
import uvloop
from cryptography import x509
from structlog.testing import capture_logs

from forebay.outfeed import OutfeedEnvironment
from forebay.outfeed.configuration import Selector
from forebay.outfeed.incoming.listener import Listener, ListenerSettings
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret
from support.common.certificate_authority import CertificateAuthority
from support.common.eventually import eventually
from support.common.manifests import NAMESPACE, outfeed, spill
from support.outfeed.articles import compose_article
from support.outfeed.nntp import NntpSender
from support.outfeed.recording_intake import RecordingIntake, takethis

pytestmark = pytest.mark.slow
new_event_loop = uvloop.new_event_loop
CA = CertificateAuthority()
ARTICLE = compose_article("one")


def source(key):
    return {"secretRef": {"name": "nntp", "key": key}}


USERS = [{"username": "feeder", "passwordFrom": source("password")}]


def tls(mode):
    return {"mode": mode, "certificateFrom": source("tls.crt"), "keyFrom": source("tls.key")}


def selection(nntp, authority=CA, **changes):
    certificate, key = authority.issue("news", x509.IPAddress(ip_address("127.0.0.1")))
    values = {"password": "two words\n", "tls.crt": certificate.decode(), "tls.key": key.decode()} | changes
    secrets = {f"{NAMESPACE}/nntp": {name: Secret(value) for name, value in values.items()}}
    document = ConfigDocument(1, (spill(), outfeed(listeners={"nntp": nntp})), secrets)
    return Selector(
        (NAMESPACE, "main"), OutfeedEnvironment(managed_url=lambda _: "redis://unused", target_host=str)
    ).select(document)


def reconfigure(listener, nntp, **options):
    listener.apply(replace(listener.settings, access=selection(nntp, **options).nntp_access))


def client_context(authority=CA):
    return ssl.create_default_context(cadata=authority.pem.decode())


@pytest.fixture
def intake():
    return RecordingIntake()


@pytest.fixture
def serving(intake):
    @asynccontextmanager
    async def serve(nntp, **settings):
        listener = Listener(intake, ListenerSettings(port=0, access=selection(nntp).nntp_access, **settings))
        await listener.start()
        try:
            yield listener
        finally:
            await listener.drain("end of test")

    return serve


async def codes(sender, *commands):
    return [int((await sender.command(command))[:3]) for command in commands]


async def transcript(port, text=b""):
    """Send text and close the sending side, as `nc -N` does; return the codes of all replies."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(text)
    writer.write_eof()
    replies = await reader.read()
    writer.close()
    return [int(line[:3]) for line in replies.splitlines()]


@pytest.mark.parametrize(("last", "reply"), [(b"QUIT\r\n", [205]), (b"", []), (b"TAKETHIS <cut@off>\r\nPath", [])])
async def test_a_sender_that_half_closes_gets_its_answers(serving, last, reply):
    async with serving({}) as listener:
        assert await transcript(listener.port, takethis([ARTICLE]) + last) == [200, 239, *reply]


@pytest.mark.quick("127.0.0.1-allow3-502")
@pytest.mark.parametrize(
    ("allow", "reply"),
    [
        (["127.0.0.0/8"], 200),
        (["::ffff:127.0.0.1"], 200),
        (["::ffff:127.0.0.0/104"], 200),
        (["192.0.2.1", "::ffff:127.0.0.2", "::/0"], 502),
    ],
)
@pytest.mark.parametrize("address", ["127.0.0.1", "::ffff:127.0.0.1"])
async def test_only_allowed_addresses_are_served(serving, address, allow, reply):
    access = selection({"allow": allow}).nntp_access
    assert access.allows(address) == (reply == 200)
    async with serving({"allow": allow}) as listener:
        assert await transcript(listener.port) == [reply]


@pytest.mark.quick
async def test_feed_commands_get_480_until_the_sender_logs_in(serving, intake):
    async with serving({"users": USERS}) as listener, NntpSender(listener.port) as sender:
        assert await codes(sender, b"MODE STREAM", b"CHECK <a@b>", b"IHAVE <a@b>", b"STAT <a@b>") == [480] * 4
        assert (await sender.take_this([ARTICLE]))[0].startswith(b"480")
        assert not intake.batches
        assert await codes(sender, b"AUTHINFO PASS two words", b"AUTHINFO SASL x", b"STARTTLS") == [482, 501, 502]
        assert await codes(sender, b"authinfo user feeder", b"authinfo pass two words") == [381, 281]
        assert (await sender.take_this([ARTICLE]))[0].startswith(b"239")


@pytest.mark.quick
async def test_three_failed_logins_close_the_connection_and_log_no_password(serving):
    attempts = [(b"feeder", b"hidden"), (b"nobody", b"two words"), (b"feeder", b"two"), (b"feeder", b"two words")]
    text = b"".join(b"AUTHINFO USER %b\r\nAUTHINFO PASS %b\r\n" % attempt for attempt in attempts)
    async with serving({"users": USERS}) as listener:
        with capture_logs() as logs:
            assert await transcript(listener.port, text) == [200, *[381, 481] * 3]
    assert [entry["event"] for entry in logs].count("feeder denied") == 3
    assert "hidden" not in str(logs)


@pytest.mark.parametrize(("nntp", "text"), [({"users": USERS}, b""), ({"tls": tls("starttls")}, b"STARTTLS\r\n")])
async def test_connection_is_closed_when_the_login_timeout_expires(serving, nntp, text):
    async with serving(nntp, login_seconds=0.3) as listener:
        reader, writer = await asyncio.open_connection("127.0.0.1", listener.port)
        assert (await reader.readline()).startswith(b"200")
        writer.write(text)
        # The listener resets the connection if the time runs out before it has read the text.
        with suppress(ConnectionError):
            await reader.read()
        await eventually(lambda: listener.connected == 0)
        writer.close()


@pytest.mark.quick
async def test_starttls_precedes_the_login_and_discards_pipelined_plain_text(serving, intake):
    async with serving({"users": USERS, "tls": tls("starttls")}) as listener, NntpSender(listener.port) as sender:
        sender.writer.write(b"CAPABILITIES\r\n")
        assert (await sender.reader.readuntil(b"\r\n.\r\n")).endswith(b"\r\nSTARTTLS\r\n.\r\n")
        assert await codes(sender, b"AUTHINFO USER feeder", b"CHECK <a@b>") == [483, 483]
        assert await codes(sender, b"STARTTLS\r\nAUTHINFO USER feeder\r\nTAKETHIS <a@b>") == [382]
        await sender.writer.start_tls(client_context(), server_hostname="127.0.0.1")
        login = b"AUTHINFO PASS two words", b"AUTHINFO USER feeder", b"AUTHINFO PASS two words"
        assert await codes(sender, *login, b"STARTTLS") == [482, 381, 281, 502]
        await sender.take_this([ARTICLE])
    assert intake.stored == {ARTICLE.message_id: ARTICLE.wire}


async def test_starttls_discards_plain_text_behind_input_that_looks_like_a_check(serving):
    async with serving({"users": USERS, "tls": tls("starttls")}) as listener, NntpSender(listener.port) as sender:
        before = listener.counts.bytes_read
        sender.writer.write(b"STARTTLS ")
        await eventually(lambda: listener.counts.bytes_read > before)
        assert await codes(sender, b"CHECK <a@b>\r\nAUTHINFO USER feeder") == [382]
        await sender.writer.start_tls(client_context(), server_hostname="127.0.0.1")
        assert await codes(sender, b"AUTHINFO PASS two words") == [482]


async def test_failed_tls_handshake_closes_the_connection(serving):
    async with serving({"tls": tls("starttls")}) as listener, NntpSender(listener.port) as sender:
        assert await codes(sender, b"STARTTLS") == [382]
        sender.writer.write(b"CHECK <a@b>\r\n")
        await eventually(lambda: listener.connected == 0)


async def test_implicit_tls_serves_a_renewed_certificate_on_the_same_socket(serving):
    nntp = {"tls": tls("implicit")}
    async with serving(nntp) as listener:
        for authority in (CA, CertificateAuthority("renewed")):
            reconfigure(listener, nntp, authority=authority)
            reader, writer = await asyncio.open_connection("127.0.0.1", listener.port, ssl=client_context(authority))
            writer.write(b"CHECK <a@b>\r\nQUIT\r\n")
            assert [line[:3] for line in (await reader.read()).splitlines()] == [b"200", b"238", b"205"]
            writer.close()


@pytest.mark.parametrize(
    ("nntp", "reply"),
    [
        pytest.param({"users": USERS, "allow": ["127.0.0.1"]}, 238, id="still allowed"),
        pytest.param({"users": USERS}, 400, id="new password"),
        pytest.param({"users": [{**USERS[0], "username": "other"}]}, 400, id="user removed"),
        pytest.param({"users": USERS, "allow": ["192.0.2.1"]}, 400, id="address removed"),
        pytest.param({"users": USERS, "tls": tls("starttls")}, 400, id="TLS required"),
    ],
)
@pytest.mark.quick
async def test_access_change_closes_only_connections_that_are_no_longer_allowed(serving, nntp, reply):
    async with serving({"users": USERS}) as listener:
        with suppress(ConnectionError):
            async with NntpSender(listener.port) as sender:
                await codes(sender, b"AUTHINFO USER feeder", b"AUTHINFO PASS two words")
                reconfigure(listener, nntp, password="rotated" if nntp == {"users": USERS} else "two words")
                if reply == 238:
                    sender.writer.write(b"CHECK <a@b>\r\n")
                line = await asyncio.wait_for(sender.line(), 10)
    assert int(line[:3]) == reply


@pytest.mark.parametrize(
    ("changes", "field"),
    [({"tls.key": "hidden"}, "tls"), ({"password": "hidden\0"}, "users[0].passwordFrom.secretRef")],
)
def test_invalid_secret_is_reported_on_its_field_without_its_value(changes, field):
    selected = selection({"users": USERS, "tls": tls("implicit")}, **changes)
    (violation,) = selected.results[-1].violations
    assert (selected.nntp_access, violation.field) == (None, f"spec.listeners.nntp.{field}")
    assert "hidden" not in violation.description


async def test_innfeed_logs_in_and_delivers_an_article(serving, intake, inn_sender):
    inn_sender.spool([ARTICLE])
    inn_sender.settings = 'username: feeder\npassword: "two words"\n'
    async with serving({"users": USERS, "allow": ["127.0.0.1"]}) as listener:
        await inn_sender.innfeed(listener.port)
    assert intake.stored == {ARTICLE.message_id: ARTICLE.wire}


@pytest.mark.quick
@pytest.mark.parametrize(("nntp", "is_open"), [({}, False), ({"users": USERS}, True), ({"allow": ["192.0.2.7"]}, True)])
def test_listener_admits_other_machines_only_with_allow_or_users(nntp, is_open):
    access = selection(nntp).nntp_access
    assert access.allows("192.0.2.7") is access.allows("::ffff:192.0.2.7") is is_open
    assert access.allows("::1") is access.allows("::ffff:127.0.0.1") is ("allow" not in nntp)


@pytest.mark.quick
async def test_offers_without_a_login_are_logged_once_with_the_remedy(serving):
    with capture_logs() as logs:
        async with serving({"users": USERS}) as listener:
            reader, writer = await asyncio.open_connection("127.0.0.1", listener.port)
            writer.write(b"CHECK <one@example>\r\nCHECK <two@example>\r\nQUIT\r\n")
            assert (await reader.read()).count(b"\n480 ") == 2
            writer.close()
    [entry] = (entry for entry in logs if entry["event"] == "feeder denied")
    assert "spec.listeners.nntp.users" in entry["reason"]
    assert "127.0.0.1" in str(entry["peer"])
