"""The reader of the data source `forebay.spill`, on a fake compactor."""

from dataclasses import replace

import pytest

from forebay.spill import Kind
from forebay_spark.compaction.spill_location import SpillLocation
from forebay_spark.compaction.tokens import without_message_ids
from forebay_spark.sources.spill import SpillReader
from support.spill.contents import token
from support.spill.memory_compactor import MemoryCompactor


@pytest.mark.parametrize(("column", "is_omitted"), [("message_id", True), ("message_id", False), ("seq", True)])
def test_planning_to_read_omitted_message_ids_logs_a_warning(monkeypatch, caplog, column, is_omitted):
    entries = [token("a", seq=1, arrival=2)]
    (entry,) = without_message_ids(entries) if is_omitted else entries
    compactor = MemoryCompactor({Kind.BACKLOG: [[(b"5-1", entry)]]})
    monkeypatch.setattr(SpillLocation, "connect", lambda _: compactor)
    packed = compactor.plan("peer").inputs[0]._replace(stored=1)
    plan = replace(compactor.plan("peer"), inputs=(packed, packed))
    reader = SpillReader(SpillLocation("outfeed", "uid", "redis://127.0.0.1"), [column], [plan])
    partition, _ = reader.partitions()
    warnings = caplog.text.count("keepMessageIds")
    (batch,) = reader.read(partition)
    assert warnings == batch.column(0).null_count == (is_omitted and column != "seq")
