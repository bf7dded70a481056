"""Changes the permissions of an MQTT user."""

import pytest

from forebay.api.v1alpha1.storeuser import StoreUserSpec
from forebay.common.errors import UnauthenticatedError
from forebay.store.access.user import LoginSettings, User
from forebay.store.mqtt.server import MqttServer


@pytest.fixture(autouse=True)
def users(monkeypatch):
    """The versions of the user, of which the last applies. The connections themselves are unrestricted."""

    def find(_server, client):
        if not versions:
            raise UnauthenticatedError("no such user")
        return versions[-1].for_client(client.client_id)

    versions = []
    monkeypatch.setattr(MqttServer, "_permissions", find)
    return versions


def user(*filters, deny=(), read=".*"):
    topics = [{"exchange": "amq.topic", "read": read, "write": ".*"}]
    spec = {
        "storeRef": {"name": "main"},
        "certificateName": "guest",
        "permissions": [{"mqtt": [{"subscribe": list(filters), "deny": list(deny)}], "topics": topics}],
    }
    return User("guest", StoreUserSpec.model_validate(spec), LoginSettings())


async def review(core):
    await core.mqtt.open()
    await core.mqtt.sessions.dispatcher.catch_up()
    for session in core.mqtt.sessions.by_key.values():
        core.mqtt.sessions.subscriptions.review(session)
