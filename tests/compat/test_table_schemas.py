"""Tables whose schema has versions."""

import tarfile

import pytest

from forebay_spark.archive.schemas.history import SchemaHistory
from support.common.archives import extract_all
from support.common.environment import CHECKOUT
from support.spark.archives import delta_table


def test_recorded_versions_keep_their_queues_and_messages(tmp_path):
    """Never record the file again. `json` had a correction, and then `protobuf` joined the table."""
    with tarfile.open(CHECKOUT / "tests" / "data" / "table-schemas-v1.tar.xz") as archive:
        extract_all(archive, tmp_path)
    history = SchemaHistory.from_properties(delta_table(tmp_path).metadata().configuration)
    assert [(*each.queues, *map(str, each.schema.columns)) for each in history.versions] == [
        ("json", "total INT"),
        ("json", "total INT FROM amount"),
        ("protobuf", "id BIGINT"),
    ]
    assert history.current("json").time_zone == "Europe/Oslo"
    assert history.current("protobuf").message.descriptor.full_name == "shop.Order"


@pytest.mark.parametrize(("name", "unnumbered"), [("numbered", None), ("stale", "n INT")])
def test_unnumbered_properties_are_neither_needed_nor_written(tmp_path, name, unnumbered):
    """Never record the file again. Release 0.11.0 created `stale`, and 0.12.0 added columns and a time zone."""
    with tarfile.open(CHECKOUT / "tests" / "data" / "table-schemas-v2.tar.xz") as archive:
        extract_all(archive, tmp_path)
    stored = delta_table(tmp_path / name).metadata().configuration
    assert (stored.get("forebay.schema"), stored.get("forebay.sourceTimeZone")) == (unnumbered, None)
    history = SchemaHistory.from_properties(stored)
    schema = history.current(*history.versions[-1].queues)
    assert ([*map(str, schema.columns)], schema.time_zone) == (["n INT", "k INT", "at TIMESTAMP"], "Europe/Oslo")
    assert history.properties() == {key: value for key, value in stored.items() if key.startswith("forebay.schema.")}
