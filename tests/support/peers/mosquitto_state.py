"""Makes a real Mosquitto write a mosquitto.db with every kind of state.

To record a file for tests/data/mosquitto, run `python -m support.peers.mosquitto_state PROGRAM FILE` in tests/.
"""

import asyncio
import shutil
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from integration.store_mqtt.clients import PUBREC, PUBREL, Paho, Raw
from support.peers.mosquitto import PROGRAM, password_line, run_mosquitto

PASSWORD = "secret"
DEVICES = ("app", "oven", "viewer")
PROPERTIES = {"ContentType": "text/plain", "CorrelationData": b"\0\1", "UserProperty": [("a", "1"), ("a", "2")]}
DECADES = 1 << 31
"""Seconds, so that the state in a recorded file does not expire."""


def connect(port, name, **options):
    return closing(Paho(port, f"{name}-1", login=(name, PASSWORD), **options))


def fill(port):
    with connect(port, "oven", version=4, persistent=True) as oven:
        oven.subscribe("commands/oven", 2)
        oven.subscribe("/all/#", 1)
    with connect(port, "viewer", persistent=True, SessionExpiryInterval=DECADES) as viewer:
        viewer.subscribe("settings/+", 1, identifier=7, noLocal=True, retainAsPublished=True)
    with connect(port, "app") as app, closing(Raw(port, "slow")) as slow:
        slow.subscribe("jobs", 2)
        app.publish("settings/a", b"old", retain=True)
        app.publish("settings/a", b"new", retain=True, MessageExpiryInterval=DECADES, **PROPERTIES)
        app.publish("état/v1.2", b"\xff\r\n", 0, retain=True)
        for topic, payload, qos in ("commands/oven", b"heat", 2), ("/all/x", b"update", 2), ("commands/oven", b"", 1):
            app.publish(topic, payload, qos)
        for payload in b"received", b"sent":
            app.publish("jobs", payload, 2)
        first, _ = slow.receive(), slow.receive()
        slow.send(PUBREC, first.packet_id)
        slow.expect(PUBREL)
        slow.publish("commands/oven", b"unreleased", 2, packet_id=9)
        slow.expect(PUBREC)
        slow.leave()
        app.publish("jobs", b"waiting", 1)


async def write_database(directory, fill=fill, program=PROGRAM):
    """Return the file that Mosquitto leaves in a directory after `fill` has been called with its port."""
    (directory / "passwords").write_text("".join(password_line(each, PASSWORD) for each in DEVICES))
    settings = f"allow_anonymous true\npassword_file {directory}/passwords\n"
    settings += f"persistence true\npersistence_location {directory}/\nset_tcp_nodelay true\n"
    async with run_mosquitto(settings, program) as mosquitto:
        fill(mosquitto.port)
        shutil.copy(mosquitto.configuration, directory / "mosquitto.conf")
        mosquitto.stop()
    return directory / "mosquitto.db"


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        shutil.copyfile(asyncio.run(write_database(Path(name), program=Path(sys.argv[1]))), sys.argv[2])
