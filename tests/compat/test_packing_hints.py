"""The recorded hints for packing are read: the mark of an incompressible segment, and the adoption of a spool."""

import json

import pytest

from forebay_spark.compaction.spill_location import SpillLocation
from support.common.environment import CHECKOUT
from support.peers.valkey import run_valkey

pytestmark = pytest.mark.slow


async def test_recorded_hints_for_packing_are_read():
    async with run_valkey() as valkey:
        for command in json.loads((CHECKOUT / "tests/data/packing-hints-v1.json").read_text())["commands"]:
            await valkey.command(*(each.encode("latin-1") for each in command))
        with SpillLocation("conduitnode", "new", valkey.url).connect() as compactor:
            assert compactor.adopted_uids() == ["old"]
            assert [each.incompressible for each in compactor.with_uid("old").metadata("noise").segments()] == [True]
