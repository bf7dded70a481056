"""Two Outfeeds of one cluster encrypt the link for their generated password, and still work with an older one."""

from codecs import BOM_UTF8
from contextlib import asynccontextmanager
from ipaddress import ip_address

import pytest
import uvloop
from cryptography import x509

from forebay.api.generated_credentials import FEEDER_ACCOUNT, FEEDER_KEY, FEEDER_SECRET
from forebay.outfeed import OutfeedEnvironment
from forebay.outfeed.configuration import Selector
from forebay.outfeed.incoming.listener import Listener, ListenerSettings
from forebay.outfeed.sending.handshake import Login
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret
from integration.outfeed.sending.polled import polled_connection, wait_closed, wait_settled
from support.common.certificate_authority import CertificateAuthority
from support.common.manifests import NAMESPACE, outfeed, spill
from support.outfeed.recording_feed import RecordingFeed, tokens
from support.outfeed.recording_intake import RecordingIntake

pytestmark = pytest.mark.slow
new_event_loop = uvloop.new_event_loop
PASSWORD = Secret("generated")


def issue(directory, authority):
    return authority.write(directory, "outfeed", x509.IPAddress(ip_address("127.0.0.1")))


def select(name, tls, /, **target_spec):
    """Return the settings of the Outfeed `main` or `edge`, whose pod has the certificates in `tls`."""
    feed = {
        "apiVersion": "forebay.dev/v1alpha1",
        "kind": "Peerfeed",
        "metadata": {"name": "edge", "namespace": NAMESPACE, "uid": "1"},
        "spec": {"outfeedRef": {"name": "main"}, "target": {"name": "edge"}},
    }
    edge = outfeed(listeners={"nntp": {"users": [FEEDER_ACCOUNT]}}, **target_spec)
    edge["metadata"] = {**edge["metadata"], "name": "edge"}
    document = ConfigDocument(
        1, (spill(), outfeed(), edge, feed), {f"{NAMESPACE}/{FEEDER_SECRET}": {FEEDER_KEY: PASSWORD}}
    )
    environment = OutfeedEnvironment(managed_url=lambda _: "redis://unused", target_host=lambda _: "127.0.0.1", tls=tls)
    return Selector((NAMESPACE, name), environment).select(document)


@asynccontextmanager
async def listening(tls):
    listener = Listener(RecordingIntake(), ListenerSettings(port=0, access=select("edge", tls).nntp_access))
    await listener.start()
    try:
        yield listener.port
    finally:
        await listener.drain("end of test")


def connect(feed, port, tls, /, **target_spec):
    (options,) = select("main", tls, **target_spec).peers
    return polled_connection(feed, port, tls=options.pool.connection.tls, login=Login("forebay", PASSWORD))


async def is_secured(port, tls, /, **target_spec):
    feed = RecordingFeed(tokens(1))
    async with connect(feed, port, tls, **target_spec) as connection:
        assert await wait_settled(feed, 1)
        return connection.is_secured


@pytest.mark.quick("True-True")
@pytest.mark.parametrize(("sender_has_tls", "target_has_tls"), [(True, True), (True, False), (False, True)])
async def test_link_is_encrypted_once_both_sides_can_do_so(tmp_path, sender_has_tls, target_has_tls):
    tls = issue(tmp_path / "tls", CertificateAuthority())
    async with listening(tls if target_has_tls else None) as port:
        assert await is_secured(port, tls if sender_has_tls else None) == (sender_has_tls and target_has_tls)


async def test_target_of_another_ca_gets_no_password_until_the_rotation_has_reached_both(tmp_path):
    old, new = CertificateAuthority("old"), CertificateAuthority("new")
    sender, target = issue(tmp_path / "sender", new), issue(tmp_path / "target", old)
    async with listening(target) as port:
        feed = RecordingFeed(tokens(1))
        async with connect(feed, port, sender):
            assert "TLS handshake failed" in await wait_closed(feed)
        issue(target, new)
        assert await is_secured(port, sender)


async def test_link_to_a_target_with_a_custom_certificate_is_encrypted(tmp_path):
    sender = issue(tmp_path / "sender", CertificateAuthority("operator"))
    async with listening(issue(tmp_path / "target", CertificateAuthority("company"))) as port:
        assert await is_secured(port, sender, tls={"secretRef": {"name": "company"}})


async def test_sender_accepts_a_ca_file_that_is_not_ascii(tmp_path):
    tls = issue(tmp_path / "tls", CertificateAuthority())
    authorities = tls / "ca.crt"
    authorities.write_bytes(BOM_UTF8 + authorities.read_bytes())
    async with listening(tls) as port:
        assert await is_secured(port, tls)
