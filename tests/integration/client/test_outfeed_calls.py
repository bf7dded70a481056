"""Outfeed and config client calls other than Offer, and TLS."""

import pytest
from cryptography.x509 import DNSName

from forebay.client import ConfigClient, OutfeedClient, PeerState
from forebay.common.errors import AddressError, NotFoundError, UnavailableError
from forebay.common.security.certificates import CertificateDirectory
from forebay.common.security.tls import server_credentials
from forebay.runtime import ConfigDocument
from forebay.runtime.config.document import decode
from integration.client.scripted_outfeed import ScriptedConfig, ScriptedOutfeed, listening
from support.common.certificate_authority import CertificateAuthority

pytestmark = pytest.mark.slow


async def test_explain_returns_the_decision_and_rule_for_each_peer(client):
    explained = await client.explain(b"Subject: x\r\n\r\n")
    assert [(peer.peer, peer.wanted, peer.rule) for peer in explained.peers] == [("west", False, "groups")]


async def test_peers_call_returns_all_peers_or_only_those_named(client):
    assert [peer.name for peer in await client.peers()] == ["east", "west"]
    assert [peer.name for peer in await client.peers("west")] == ["west"]


async def test_an_unknown_peer_is_not_found(client):
    with pytest.raises(NotFoundError) as caught:
        await client.peers("nobody")
    assert caught.value.resource == ("Peerfeed", "nobody")


async def test_watch_streams_responses_and_passes_the_requested_interval(client):
    moments = [response async for response in client.watch(interval=0.25)]
    assert [moment.time.ToMilliseconds() for moment in moments] == [250, 250, 250]


async def test_pause_and_resume_return_the_new_peer_state(client):
    assert (await client.pause("east")).state == PeerState.PEER_STATE_PAUSED
    assert (await client.resume("east")).state == PeerState.PEER_STATE_CONNECTED


async def test_flush_returns_the_number_of_entries(client):
    assert await client.flush("east") == 7


async def test_dead_letters_come_from_all_pages(client):
    assert [letter.message_id async for letter in client.dead_letters("w")] == [f"<{n}@w>" for n in range(6)]


async def test_replay_requeues_the_named_dead_letters_or_all_of_them(client):
    assert await client.replay("east", "<a@b>", "<c@d>") == 2
    assert await client.replay("east") == 6


async def test_config_client_applies_a_document_and_a_duplicate_is_ignored():
    config = ScriptedConfig()
    document = ConfigDocument(4, ({"kind": "Spill"},))
    async with listening(ScriptedOutfeed(), config) as port, ConfigClient.connect(f"127.0.0.1:{port}") as client:
        assert (await client.status()).revision == 3
        assert not (await client.apply(document)).ignored
        assert (await client.apply(document)).ignored
    assert decode(4, config.requests[0].document) == document


async def test_client_uses_tls_when_given_a_certificate_directory(tmp_path):
    directory = CertificateAuthority().write(tmp_path, "localhost", DNSName("localhost"))
    credentials = server_credentials(CertificateDirectory(directory))
    async with listening(ScriptedOutfeed(), credentials=credentials) as port:
        async with OutfeedClient.connect(f"localhost:{port}", tls=directory) as client:
            assert await client.flush("east") == 7
        async with OutfeedClient.connect(f"localhost:{port}") as plain:
            with pytest.raises(UnavailableError):
                await plain.flush("east")


async def test_an_address_without_a_port_is_an_error():
    with pytest.raises(AddressError, match="expected host:port"):
        OutfeedClient.connect("localhost")
