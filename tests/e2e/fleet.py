"""The logins of `broker_load.py`, and the checks of the messages and wills of its MQTT fleet."""

from contextlib import AbstractContextManager
from pathlib import Path

from e2e.broker_load import DEVICES
from e2e.cluster import Body, until
from e2e.helper_pod import copy_package
from e2e.mirrored_store import CLIENT, NAME, drained
from e2e.namespace import ClusterNamespace
from e2e.store_client import StoreClient, client_in
from support.common.eventually import eventually
from support.kube.operator_namespace import resource
from support.peers.mosquitto import password_line

LOAD = Path(__file__).with_name("broker_load.py")
PASSWORD = "sluice"
EVERYTHING = [{"configure": ".*", "write": ".*", "read": ".*"}]


def load_manifests() -> list[Body]:
    """Return the user `load`, and a queue that collects the wills."""
    password = {"secretRef": {"name": "load", "key": "password"}}
    return [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "load"}, "stringData": {"password": PASSWORD}},
        resource("StoreUser", "load", storeRef={"name": NAME}, passwordFrom=password, permissions=EVERYTHING),
        resource("StoreQueue", "wills", storeRef={"name": NAME}, bindings=["offline"]),
    ]


def fleet_manifests() -> list[Body]:
    """Return a user whose password file has a line for each MQTT client."""
    names = "dashboard", "worker", *(f"oven-{number}" for number in range(DEVICES))
    passwords = "".join(password_line(name, PASSWORD) for name in names)
    devices = {"passwordsFrom": [{"secretRef": {"name": "ovens", "key": "passwords"}}]}
    return [
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ovens"}, "stringData": {"passwords": passwords}},
        resource("StoreUser", "ovens", storeRef={"name": NAME}, devices=devices, permissions=EVERYTHING),
    ]


def install_libraries(namespace: ClusterNamespace) -> None:
    """Wait for the client's pod, and give it what `broker_load.py` imports."""
    until(lambda: namespace.pod_ready(CLIENT))
    for package in ("pika", "paho-mqtt"):
        copy_package(namespace, CLIENT, package)


def running_fleet(namespace: ClusterNamespace, user: str = "") -> AbstractContextManager[StoreClient]:
    """Run the MQTT clients as one user or, by default, as the devices of the password file."""
    return client_in(namespace, CLIENT, f"mqtt://{user}:{PASSWORD}@{NAME}-store.{namespace.namespace}.svc", LOAD)


async def check_fleet(namespace: ClusterNamespace, fleet: StoreClient) -> None:
    """Assert that an ended fleet lost nothing, and that the only will is that of the device that failed at the end."""
    assert not set(fleet.numbers("confirmed")) - set(fleet.numbers("settled"))
    assert await eventually(lambda: drained(namespace, queue="wills"), every=1) == [b"oven-0"]
