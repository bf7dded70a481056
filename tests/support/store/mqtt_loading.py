"""Loads another broker's messages into an MQTT session."""

import pytest

from forebay.pb.store.v1 import store_pb2 as pb
from forebay.store.access.authenticator import Authenticator
from forebay.store.access.principal import UNRESTRICTED
from forebay.store.broker.session import Session
from forebay.store.mqtt.loading.loader import StateLoader
from forebay.store.mqtt.loading.logins import Logins
from forebay.store.mqtt.wire.messages import ClientKey
from forebay.store.mqtt.wire.packets import DISCONNECT
from unit.store.mqtt.peers import connect

LOADED = pb.LOAD_OUTCOME_LOADED
REFUSED = pb.LOAD_OUTCOME_REFUSED


@pytest.fixture
async def load(core, monkeypatch):
    """Return a function that queues payloads for the offline client `device`. The logins are a fake."""
    (await connect(core)).send(DISCONNECT)
    [key] = core.mqtt.sessions.by_key
    monkeypatch.setattr(Logins, "key_of", lambda *names: ClientKey(*key[:3], names[-1]))
    monkeypatch.setattr(Logins, "may_receive", lambda *_: True)

    async def load(*payloads, packet_id=0, names=("device",)):
        recipients = [pb.MqttRecipient(client_id=each, qos=1, packet_id=packet_id) for each in names]
        messages = (
            pb.LoadedMessage(id=number, topic="orders", payload=each, qos=1, recipients=recipients)
            for number, each in enumerate(payloads)
        )
        loader = StateLoader(core.broker, core.mqtt, Authenticator(core.mqtt.context.clock))
        request = pb.LoadMqttStateRequest(virtual_host="/", messages=messages)
        return (await loader.load(Session(core.broker, UNRESTRICTED), request)).outcomes

    return load
