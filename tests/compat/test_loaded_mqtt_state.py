"""The MQTT state that `forebay migrate mosquitto` has loaded, as 0.5.0 first stored it."""

import pytest

from forebay.cli.migrate.mosquitto import read_database
from forebay.common.clock import SystemClock
from forebay.migration.mosquitto.counts import Account
from forebay.migration.mosquitto.migration import Migration
from support.peers.mosquitto_state import connect
from support.store.from_mosquitto import EVERYTHING, RECORDED, add_devices
from support.store.recorded_data import extract
from support.store.server import StoreServer


@pytest.mark.slow
async def test_recorded_state_opens_whole_and_is_not_loaded_again(tmp_path):
    """Never record the file again. The Store was killed after it had loaded `RECORDED`."""
    server = StoreServer(tmp_path)
    extract("loaded-mqtt-v1.tar.xz", server.data)
    server.enable_mqtt(reconnectGracePeriod="1h")  # The sessions outlast their expiry by that.
    database = read_database(RECORDED)
    account = Account.of(database)
    try:
        await server.start()
        await add_devices(server)
        async with server.client() as store:
            await Migration(store, account, SystemClock(), 120, print).move(database)
        assert {each.queue: each.moved_before for each in account} == EVERYTHING
        with connect(server.mqtt_port, "viewer", persistent=True) as viewer:
            found = [(each.payload, each.properties.SubscriptionIdentifier) for each in viewer.drain()]
        assert found == [(b"old", [7]), (b"new", [7])]
    finally:
        await server.close()
