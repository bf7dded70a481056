"""Options and columns that the connector refuses, before it connects."""

import subprocess
import sys

import pyarrow as pa
import pytest
from pyspark.sql.types import BinaryType, IntegerType, StringType, StructField, StructType

from forebay.client.store.target import Route
from forebay.common.errors import AddressError, CertificateError
from forebay.pb.store.v1 import store_pb2 as pb
from forebay_spark.connector import StoreSource
from forebay_spark.connector.errors import RowError
from forebay_spark.connector.readers import BatchReader
from forebay_spark.connector.rows import encode_rows
from forebay_spark.connector.schema import SCHEMA
from forebay_spark.connector.stream_reader import StreamReader
from forebay_spark.connector.writers import BatchWriter, StreamWriter
from forebay_spark.errors import OptionError

STORE = {"store": "127.0.0.1:1"}
HEADERS = pa.map_(pa.string(), pa.string())


def columns(**types):
    return StructType([StructField(name, kind()) for name, kind in types.items()])


@pytest.mark.parametrize(
    ("reader", "options", "problem"),
    [
        (BatchReader, {"store": " "}, "option store is missing"),
        (BatchReader, {"queues": " , "}, "name at least one queue"),
        (BatchReader, {"queue": "orders"}, "read has no option 'queue': use store, tls"),
        (BatchReader, {"maxRowsPerTrigger": "5"}, "read has no option 'maxrowspertrigger'"),
        (BatchReader, {"ranges": "{"}, "option ranges has the invalid value '{'"),
        (BatchReader, {"ranges": "[" * 100_000}, "use a JSON object"),
        (BatchReader, {"ranges": '{"other": {"levels": []}}'}, "names from the option queues"),
        (BatchReader, {"ranges": '{"orders": {"levels": [[5, 4]]}}'}, "START, END"),
        (BatchReader, {"ranges": '{"orders": [1, 2]}'}, "START, END"),
        (StreamReader, {"maxRowsPerTrigger": "0"}, "maxRowsPerTrigger has the invalid value '0'"),
        (StreamReader, {"maxRowsPerPartition": "1e6"}, "use a whole number"),
        (StreamReader, {"failOnDataLoss": "no"}, "use true or false"),
        (StreamReader, {"retryTimeout": "soon"}, "option retryTimeout has the invalid value 'soon'"),
        (StreamReader, {"readOnly": "true", "claim": "totals"}, "a query with readOnly takes no claim"),
        (StreamReader, {"tls": ""}, "omit the option"),
    ],
)
def test_invalid_connector_option_is_reported_with_a_remedy(reader, options, problem):
    with pytest.raises(OptionError, match=problem):
        reader({**STORE, "queues": "orders", **options}, SCHEMA)


def test_a_malformed_address_or_tls_directory_is_reported(tmp_path):
    with pytest.raises(AddressError):
        BatchReader({"store": "no port", "queues": "orders"}, SCHEMA).partitions()
    with pytest.raises(CertificateError, match=str(tmp_path)):
        BatchReader({**STORE, "queues": "orders", "tls": str(tmp_path)}, SCHEMA).partitions()


def test_streaming_on_an_older_spark_is_refused_with_the_remedy(monkeypatch):
    source = StoreSource(STORE | {"queues": "orders"})
    monkeypatch.setattr("pyspark.__version__", "4.1.4")
    with pytest.raises(OptionError, match=r"needs Spark 4.2 or later, and this is 4.1.4.*spark.read"):
        source.streamReader(SCHEMA)
    assert source.reader(SCHEMA)
    monkeypatch.setattr("pyspark.__version__", "4.2.0")
    assert source.streamReader(SCHEMA)


def test_stream_reader_refuses_a_custom_schema():
    with pytest.raises(OptionError, match="fixed schema"):
        StreamReader({**STORE, "queues": "orders"}, columns(body=StringType))


def test_a_checkpoint_of_a_later_release_is_refused():
    with pytest.raises(OptionError, match="offsets of version 2"):
        StreamReader({**STORE, "queues": "orders"}, SCHEMA).partitions({}, {"version": 2})


@pytest.mark.parametrize(
    ("schema", "problem"),
    [
        (columns(address=StringType), "column body is missing"),
        (columns(body=BinaryType), "set the option address"),
        (columns(body=IntegerType), "column body has the type int: cast it to binary"),
        (columns(body=BinaryType, header=StringType), "column header has no place in a message"),
        (columns(body=BinaryType, message_properties=StringType), "use some or all fields of struct<exchange"),
        (columns(body=BinaryType, BODY=BinaryType), "column body occurs more than once"),
    ],
)
def test_a_writer_refuses_columns_that_it_cannot_publish(schema, problem):
    with pytest.raises(OptionError, match=problem):
        StreamWriter(STORE, schema)


def test_batch_writer_refuses_overwrite_mode():
    with pytest.raises(OptionError, match="append"):
        BatchWriter(STORE, SCHEMA, overwrite=True)


@pytest.mark.parametrize(
    ("row", "problem"),
    [
        ({"body": pa.nulls(1, pa.binary())}, "column body is null"),
        ({"address": pa.nulls(1, pa.string())}, "column address is null"),
        ({"priority": [-1]}, "column priority has the value -1"),
        ({"headers": pa.array([[("via", None)]], HEADERS)}, "null for 'via'"),
    ],
)
def test_a_row_that_cannot_be_published_is_explained(row, problem):
    with pytest.raises(RowError, match=problem):
        encode_rows(pa.record_batch({"body": [b""], "address": ["orders"], **row}))


def test_rows_are_encoded_like_messages_and_the_address_option_wins():
    headers = pa.array([None, [("b", "2"), ("a", "1")]], HEADERS)
    rows = pa.record_batch({"Body": ["", "ü" * 100], "address": [None, "x"], "priority": [None, 3], "headers": headers})
    assert list(map(pb.Message.FromString, encode_rows(rows, Route("amq.topic", "orders")))) == [
        pb.Message(address="orders"),
        pb.Message(address="orders", body="ü".encode() * 100, priority=3, headers={"a": "1", "b": "2"}),
    ]


@pytest.mark.slow
def test_workers_do_not_import_the_resource_models():
    code = "import sys, forebay_spark.connector.readers, forebay_spark.connector.writers; print(*sys.modules)"
    modules = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert "forebay.api.quantities" in modules
    assert "forebay.api.v1alpha1" not in modules
