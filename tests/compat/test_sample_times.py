import json
from pathlib import Path

import pytest

from forebay.conduit.durable.subscription_log import SubscriptionLog
from support.conduit.subscription_log import Stored
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow

FIXTURE = Path(__file__).parents[1] / "data" / "conduit-sample-times-v1.json"


async def test_packed_and_unpacked_samples_keep_their_times():
    recorded = json.loads(FIXTURE.read_text())
    async with run_valkey() as valkey:
        for command in recorded["commands"]:
            await valkey.command(*(word.encode("latin-1") for word in command))
        stored = Stored(valkey.url, valkey.url)
        stored.log = SubscriptionLog(stored.table, None)
        async with stored:
            assert {bool(row.block) for row in await stored.rows()} == {True, False}
            assert [each.unix_micros for each in await stored.log.read(0, 100)] == recorded["times"]
