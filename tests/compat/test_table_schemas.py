"""Tables whose schema has versions."""

import tarfile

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
