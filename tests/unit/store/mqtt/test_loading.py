"""Messages that are loaded from another broker, across crashes."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.authenticator import Authenticator
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker.session import Session
from forebay.store.mqtt.loading.ledger import Ledger
from forebay.store.mqtt.loading.loader import StateLoader
from forebay.store.mqtt.loading.logins import Logins
from forebay.store.mqtt.messages import ClientKey
from forebay.store.mqtt.packets import DISCONNECT
from unit.store.mqtt.peers import connect, subscriber


@pytest.fixture
async def load(core, monkeypatch):
    """Return a function that queues payloads for the offline client `device`. The logins are a fake."""
    (await connect(core)).send(DISCONNECT)
    [key] = core.mqtt.sessions.by_key
    monkeypatch.setattr(Logins, "key_of", lambda *names: ClientKey(*key[:3], names[-1]))

    async def load(*payloads, packet_id=0):
        recipients = [pb.MqttRecipient(client_id="device", qos=1, packet_id=packet_id)]
        messages = (pb.LoadedMessage(topic="orders", payload=each, qos=1, recipients=recipients) for each in payloads)
        loader = StateLoader(core.broker, core.mqtt, Authenticator(core.mqtt.context.clock))
        request = pb.LoadMqttStateRequest(virtual_host="/", messages=messages)
        return (await loader.load(Session(core.broker, UNRESTRICTED), request)).outcomes

    return load


@pytest.mark.parametrize("clean", [True, False])
async def test_loaded_messages_survive_a_restart_and_reach_only_their_session(core, load, clean):
    (await subscriber(core, name="other")).send(DISCONNECT)
    assert await load(b"1", b"2") == [pb.LOAD_OUTCOME_LOADED] * 2
    await core.restart(clean=clean)
    await (await connect(core, "other")).assert_idle()
    assert await (await connect(core)).payloads(2, acknowledge=True) == [b"1", b"2"]
    await core.restart(clean=True)
    assert await load(b"1", b"2") == [pb.LOAD_OUTCOME_LOADED_BEFORE] * 2
    await (await connect(core)).assert_idle()
    assert core.mqtt.sessions.dispatcher.log.count == 0


async def test_crash_between_the_messages_and_their_record_repeats_nothing(core, load, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(Ledger, "add", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            await load(b"1", b"2")
    await core.restart(clean=False)
    assert await load(b"1", b"2") == [pb.LOAD_OUTCOME_LOADED] * 2
    peer = await connect(core)
    assert await peer.payloads(2) == [b"1", b"2"]
    await peer.assert_idle()


async def test_loaded_message_with_a_packet_identifier_stays_behind_older_ones_through_restarts(core, load):
    (await subscriber(core)).send(DISCONNECT)
    await core.publish("orders", b"older")
    await load(b"loaded", packet_id=7)
    await core.restart(clean=True)
    assert await (await connect(core)).payloads(2) == [b"older", b"loaded"]
