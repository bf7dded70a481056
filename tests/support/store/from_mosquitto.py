"""Stores that take over Mosquitto's configuration, devices and state."""

import yaml

from support.common.environment import TESTS
from support.peers.mosquitto import password_line
from support.peers.mosquitto_state import DEVICES, PASSWORD
from support.store.server import StoreServer


def imported_store(directory):
    server = StoreServer(directory)
    for file in directory.glob("*.yaml"):
        for manifest in yaml.safe_load_all(file.read_text()):
            if manifest["kind"] == "Store":
                server.spec |= manifest["spec"]
            elif manifest["kind"] == "StoreUser":
                server.users[manifest["metadata"]["name"]] = manifest["spec"]
            else:
                server.secrets[manifest["metadata"]["name"]] = manifest["stringData"]
    return server


RECORDED = TESTS / "data/mosquitto/2.0.11.db"
EVERYTHING = {"retained messages": 2, "sessions": 3, "subscriptions": 4, "queued messages": 7, "unreleased messages": 1}


async def add_devices(server, names=DEVICES):
    server.secrets["passwords"] = {"file": "".join(password_line(each, PASSWORD) for each in names)}
    server.user("devices", devices={"passwordsFrom": [{"secretRef": {"name": "passwords", "key": "file"}}]})
    await server.applied()
