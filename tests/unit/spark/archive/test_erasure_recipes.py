"""Each recipe of the manual finds a person's data as libraries write it, or reports that it does not."""

import gzip
import json
import re

import msgspec
import pika.data
import pyarrow as pa
import pytest
from google.protobuf import json_format
from google.protobuf.struct_pb2 import Struct

from forebay.api.jobs.table_schema import parse_schema
from forebay.store.amqp_codec.fields import Reader, header_text
from forebay_spark.archive import delete_rows
from forebay_spark.archive.columns import full_schema
from forebay_spark.archive.destination import Destination
from forebay_spark.archive.schemas.rows import TableRows
from forebay_spark.errors import MissedRowsError, OptionError
from forebay_spark.runtime.locations import Location
from support.common.environment import CHECKOUT
from support.spark.archive_files import create_with_rows, row
from support.suite.cases import long_except

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_syncs")]

COLUMNS = parse_schema(
    "customer_id INT, customer STRUCT<id: INT>, email STRING, emails ARRAY<STRING>, owners ARRAY<STRUCT<id: INT>>"
)
NAME = "josé+shop"
TABLE = (CHECKOUT / "docs/reference/tables.md").read_text().partition("| To select a person by |")[2]
RECIPES = [each.replace("ann", NAME) for each in re.findall("`(.+?)`", TABLE.partition("\n\n")[0])]
ENCODERS = {
    "msgspec": msgspec.json.encode,
    "json": lambda document: json.dumps(document).encode(),
    "json with NaN": lambda document: json.dumps(document | {"score": float("nan")}).encode(),
    "json in a string": lambda document: json.dumps(json.dumps(document)).encode(),
    "protobuf's json": lambda document: json_format.MessageToJson(json_format.ParseDict(document, Struct())).encode(),
    "an imitation of .NET": lambda document: json.dumps(document).replace("+", r"\u002B").encode(),
    "msgpack": msgspec.msgpack.encode,
    "gzip": lambda document: gzip.compress(msgspec.json.encode(document)),
}


def amqp_headers(**headers):
    pieces = []
    pika.data.encode_table(pieces, headers)
    return [(name, header_text(value)) for name, value in Reader(b"".join(pieces)).table().items()]


def create(path, encode, header=str):
    """Archive a message of the person, and two of people with similar names and numbers."""
    rules, rows = TableRows(full_schema(COLUMNS), columns=COLUMNS), []
    for name, number in (NAME, 42), (f"jo{NAME}", 142), (f"{NAME}a", 420):
        email, owner = f"{name}@example.com", {"id": number}
        body = encode(
            {
                "customer_id": number,
                "customer": owner,
                "email": f" {email.title()}",
                "emails": [email],
                "owners": [owner],
            }
        )
        message = row(number, body=body, headers=amqp_headers(user=header(name)))
        [parsed] = rules.parse(pa.RecordBatch.from_pylist([{"body": body}]))
        rows.append(message | parsed.to_pylist()[0])
    create_with_rows(Destination.open(Location.of(path), None), rows, columns=COLUMNS)


@pytest.mark.parametrize("library", long_except(["json", "json with NaN"], ENCODERS, "a further library"))
def test_recipe_either_finds_the_person_or_warns(tmp_path, caplog, library):
    create(tmp_path, ENCODERS[library])
    assert RECIPES
    for recipe in RECIPES:
        caplog.clear()
        count = delete_rows(str(tmp_path), recipe, dry_run=True)
        assert (count, bool(caplog.text)) in [(1, False), (0, True)], recipe
        assert count or library != "msgspec", recipe
    assert delete_rows(str(tmp_path), " OR ".join(RECIPES), force=True) == 1


def test_header_that_was_sent_as_bytes_is_found_as_the_error_advises(tmp_path, caplog):
    create(tmp_path, msgspec.json.encode, str.encode)
    with pytest.raises(MissedRowsError, match="misses 1 row with its value in a header"):
        delete_rows(str(tmp_path), f"headers['user'] = '{NAME}'")
    assert delete_rows(str(tmp_path), f"headers['user'] IN ('{NAME}', 'am9zw6krc2hvcA==')") == 1
    assert not caplog.text


def test_row_that_is_selected_only_because_of_an_escape_stops_the_deletion(tmp_path):
    create(tmp_path, ENCODERS["json"])
    with pytest.raises(OptionError, match="selects 3 rows only because the body has JSON escapes"):
        delete_rows(str(tmp_path), f"NOT contains(try_cast(body AS STRING), '{NAME}')")
