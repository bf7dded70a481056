"""Runs the devices of examples/telemetry, conduit's behind a lossy link, and checks which samples arrived."""

import json
import re
import sys
from collections import Counter
from contextlib import asynccontextmanager

import yaml

from support.common.environment import CHECKOUT
from support.common.eventually import eventually
from support.common.link_model import duplex
from support.common.lossy_proxy import LossyProxy
from support.common.ports import free_port
from support.common.processes import Running

EXAMPLE = CHECKOUT / "examples" / "telemetry"
MANIFEST = EXAMPLE / "telemetry.yaml"
BATCH = 50
CONFIRMATION = re.compile(r"readings (\d+) to (\d+) confirmed(?: in attempt (\d+))?\n")
MQTT_DEVICE, MQTT_RATE = "mqtt-oven", 150
DEVICE_LISTENERS = {"ConduitNode": ["udp"], "Shovel": [], "Store": ["mqtt"]}


def write_with_free_ports(file, *, archive=False, key=None):
    """Write the example's manifest with other ports, and return them by service and listener.

    Without `archive`, the Compaction is suspended, so that `forebay up` leaves the queue to the caller.
    With `key`, the gateway admits only the conduit devices that have this key.
    """
    bodies, ports = list(yaml.safe_load_all(MANIFEST.read_text())), {}
    if key:
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "gateway-key"}, "stringData": {"key": key}}
        bodies.append(secret)
    for body in bodies:
        if key and body["kind"] == "ConduitNode":
            source = {"secretRef": {"name": "gateway-key", "key": "key"}}
            body["spec"]["authentication"] = {"keys": [{"id": 1, "keyFrom": source}]}
        if body["kind"] == "Compaction":
            body["spec"]["suspend"] = not archive
        if body["kind"] in DEVICE_LISTENERS:
            names = ["grpc", "health", *DEVICE_LISTENERS[body["kind"]]]
            own = ports[body["metadata"]["name"]] = {name: free_port() for name in names}
            body["spec"]["listeners"] = {name: {"port": port} for name, port in own.items()}
    file.write_text(yaml.safe_dump_all(bodies))
    return ports


class Fleet:
    def __init__(self, link, devices):
        self.link = link
        self.devices = devices

    def confirmed(self):
        """The device, number and attempt of every sample that a device has reported as confirmed."""
        return {
            (name, number, int(attempt or 1))
            for name, device in self.devices.items()
            for first, last, attempt in CONFIRMATION.findall(device.log.read_text())
            for number in range(int(first), int(last) + 1)
        }

    async def until_flowing(self, stored):
        """Wait until each device has new confirmed samples, and `await stored()` is as high as the confirmed count."""

        def advanced():
            assert all(device.running for device in self.devices.values()), [d.tail() for d in self.devices.values()]
            new = Counter(name for name, _, _ in self.confirmed() - before)
            return all(new[name] > BATCH for name in self.devices)

        async def caught_up():
            # MQTT readings bypass the Shovel, so later ones must not make up for samples that it has not moved.
            return await stored() - sum(name == MQTT_DEVICE for name, _, _ in self.confirmed()) >= count

        before = self.confirmed()
        await eventually(advanced, within=300, every=0.2)
        count = sum(name != MQTT_DEVICE for name, _, _ in self.confirmed())
        await eventually(caught_up, within=300, every=0.5)

    def kill(self):
        for device in self.devices.values():
            device.kill()

    def check(self, bodies):
        """Assert that each confirmed sample is among the bodies, at most once for each attempt to send it."""
        found = Counter((each["device"], each["number"]) for each in map(json.loads, bodies))
        attempts = {(name, number): attempt for name, number, attempt in self.confirmed()}
        assert self.link.lost
        assert sorted(sample for sample, limit in attempts.items() if not 1 <= found[sample] <= limit) == []
        counts = Counter(name for name, _ in attempts)
        for name, number in found.keys() - attempts.keys():
            assert counts[name] <= number < counts[name] + BATCH
            assert name != MQTT_DEVICE or found[name, number] == 1


@asynccontextmanager
async def run_fleet(gateway, broker, directory, *, devices, rate, login=None, key=None):
    """Start devices that publish until they are killed. `gateway` and `broker` are each a host and a port.

    The conduit devices have 10% loss and 40 ms round trips, and sign with `key` if it is given.
    One more device uses MQTT, with the environment `login`.
    """
    key_options = []
    if key:
        key_file = directory / "gateway.key"
        key_file.write_text(key)
        key_options = ["--key-file", key_file]
    forward, backward = duplex(rtt=0.04, loss=0.1)
    async with LossyProxy(gateway, forward=forward, backward=backward) as link:
        fleet = Fleet(link, {})
        try:
            for name in (f"oven-{number}" for number in range(devices)):
                command = [sys.executable, EXAMPLE / "device.py", name, link.locator, "--count", 10**9, "--rate", rate]
                fleet.devices[name] = Running([*command, *key_options], directory / f"{name}.log")
            options = ["--host", broker[0], "--port", broker[1], "--count", 10**9, "--rate", MQTT_RATE]
            command = [sys.executable, EXAMPLE / "mqtt_device.py", MQTT_DEVICE, *options]
            fleet.devices[MQTT_DEVICE] = Running(command, directory / f"{MQTT_DEVICE}.log", login or {})
            yield fleet
        finally:
            fleet.kill()
