"""A simulated oven that publishes its temperature exactly once, with QoS 2 and a persistent MQTT session.

It needs paho-mqtt, and logs in with FOREBAY_USERNAME and FOREBAY_PASSWORD if they are set.
"""

import argparse
import json
import os
import random
import signal
import sys
import time
from datetime import UTC, datetime
from threading import Event, Semaphore

from paho.mqtt import client as mqtt

BATCH = 50


class Client(mqtt.Client):
    """Corrects paho-mqtt 2.2, which publishes a message again if an attempt to reconnect fails before its PUBCOMP."""

    def reconnect(self) -> mqtt.MQTTErrorCode:
        """Reconnect, and remember which messages the broker has already received."""
        with self._out_message_mutex:
            for message in self._out_messages.values():
                if message.state == mqtt.mqtt_ms_resend_pubrel:
                    message.state = mqtt.mqtt_ms_wait_for_pubcomp
        return super().reconnect()


def main(name: str, host: str, port: int, count: int, rate: float) -> None:
    confirmations = Semaphore(0)
    stop = Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    client = Client(mqtt.CallbackAPIVersion.VERSION2, name, clean_session=False)
    client.on_connect = lambda _client, _data, _flags, code, _: print(f"{name}: connecting: {code}", flush=True)
    client.on_connect_fail = lambda *_: print(f"{name}: cannot reach {host}:{port}", flush=True)
    client.on_publish = lambda *_: confirmations.release()
    client.username_pw_set(os.environ.get("FOREBAY_USERNAME"), os.environ.get("FOREBAY_PASSWORD"))
    client.max_inflight_messages = BATCH
    client.reconnect_delay_set(1, 2)
    client.connect_async(host, port, keepalive=15)
    client.loop_start()
    for first in range(0, count, BATCH):
        numbers, began = range(first, min(first + BATCH, count)), time.monotonic()
        now = datetime.now(UTC).isoformat()
        for number in numbers:
            reading = {"device": name, "number": number, "time": now, "celsius": round(random.gauss(180, 2), 1)}
            client.publish(f"plant/{name}/temperature", json.dumps(reading), qos=2)
        for left in range(len(numbers), 0, -1):
            while not confirmations.acquire(timeout=5):
                if stop.is_set():
                    sys.exit(f"{name}: {left} readings are unconfirmed")
        print(f"{name}: readings {numbers[0]} to {numbers[-1]} confirmed", flush=True)
        if stop.wait(began + BATCH / rate - time.monotonic()):
            break
    client.disconnect()
    client.loop_stop()


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("name", help="the device's name and client ID, e.g. oven-3")
parser.add_argument("--host", default="127.0.0.1", help="the Store's host (default: 127.0.0.1)")
parser.add_argument("--port", type=int, default=1883, help="its MQTT port (default: 1883)")
parser.add_argument("--count", type=int, default=200, help="number of readings (default: 200)")
parser.add_argument("--rate", type=float, default=100, help="readings per second (default: 100)")
main(**vars(parser.parse_args()))
