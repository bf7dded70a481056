"""The record of an unfinished load of MQTT messages, as 0.5.0 first stored it. Never change it here."""

import pytest

from support.store.mqtt_loading import LOADED, REFUSED, load
from unit.store.conftest import core
from unit.store.mqtt.peers import connect

__all__ = ["core", "load"]

PAYLOADS = [b"1", b"2", b"3"]
KEY = "loading/8031204127809461994"
"""That of the request with `PAYLOADS` for the client `device`."""


@pytest.mark.quick("with refusals")
@pytest.mark.parametrize(
    ("value", "outcomes"),
    [
        (b"mqtt:5f0c2a9e41d7b386 0", [LOADED, LOADED, LOADED]),
        (b"mqtt:5f0c2a9e41d7b386 1048576 1 2", [LOADED, REFUSED, REFUSED]),
    ],
    ids=["without refusals", "with refusals"],
)
async def test_recorded_attempt_keeps_its_refusals_and_a_rerun_adds_them(core, load, value, outcomes):
    core.mqtt.context.table.put(KEY, value)
    await core.mqtt.context.table.flush()
    await core.restart(clean=False)
    assert await load(*PAYLOADS) == outcomes
    assert KEY not in core.mqtt.context.table.values
    assert REFUSED not in await load(*PAYLOADS)
    peer = await connect(core)
    assert await peer.payloads(3) == PAYLOADS
    await peer.assert_idle()
