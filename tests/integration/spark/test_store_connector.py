"""The format `forebay.store` in a real session."""

import json
from dataclasses import replace
from datetime import UTC, datetime
from ipaddress import ip_address

import pytest
from cryptography import x509
from pyspark.errors import PySparkException
from pyspark.sql import functions as sql

from forebay_spark.connector import FORMAT, register
from support.common.certificate_authority import CertificateAuthority
from support.spark.queues import blocking_store, numbered
from support.store.server import StoreServer

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module", autouse=True)
def registered(spark):
    register(spark)


class TlsStoreServer(StoreServer):
    def _settings(self):
        settings = super()._settings()
        return replace(settings, grpc=replace(settings.grpc, tls=self.directory / "server"))


def test_rows_are_written_and_read_over_mutual_tls(spark, tmp_path):
    authority = CertificateAuthority()
    authority.write(tmp_path / "server", "store", x509.IPAddress(ip_address("127.0.0.1")))
    client = authority.write(tmp_path / "client", "spark", x509.DNSName("spark"))
    stranger = CertificateAuthority("another").write(tmp_path / "stranger", "spark", x509.DNSName("spark"))
    server = TlsStoreServer(tmp_path)
    server.queue("orders", bindings=["orders.#"], maxPriority=1)
    rows = spark.sql(
        "values ('orders.eu', 'größe', map('via', 'post', 'a', ''), 5), ('orders.us', '', null, null)"
        " as t(Address, body, headers, priority)"
    ).withColumn("message_properties", sql.expr("if(priority = 5, named_struct('message_id', '7'), null)"))
    began = datetime.now(UTC).timestamp()

    with blocking_store(server, client) as store:
        rows.write.format(FORMAT).options(**store.options).mode("append").save()
        reader = spark.read.format(FORMAT).options(**store.options, queues="orders")
        found = reader.load().collect()
        identifiers = reader.option("includeProperties", True).load().select("message_properties.message_id")
        assert {each.message_id for each in identifiers.collect()} == {"7", None}
        assert [each.mqtt_origin for each in reader.option("includeMqttOrigin", True).load().collect()] == [None] * 2
        with pytest.raises(PySparkException, match=r"is unavailable.*the TLS directory"):
            reader.options(tls=str(stranger), retryTimeout="1ms").load().collect()

    assert [(*row[:3], *row[4:]) for row in found] == [
        ("orders", 0, "orders.eu", 5, {"via": "post", "a": ""}, "größe".encode()),
        ("orders", 1 << 48, "orders.us", 0, {}, b""),
    ]
    assert all(began - 1 <= row.timestamp.timestamp() <= datetime.now(UTC).timestamp() for row in found)


def test_a_repeated_write_is_deduplicated_and_other_rows_are_never_dropped(spark, store):
    queue = store.new_queue()

    def write(start, stop):
        rows = spark.range(start, stop, numPartitions=1).select(sql.format_string("%06d", "id").alias("body"))
        rows.write.format(FORMAT).options(**store.options, address=queue, writeId="one").mode("append").save()

    write(0, 12_000)
    write(0, 12_000)
    write(12_000, 12_003)
    assert store.bodies(queue) == numbered(12_003)


def test_a_stream_between_queues_that_fails_and_restarts_moves_each_message_once(spark, store, tmp_path):
    first, second = store.new_queue(maxPriority=1), store.new_queue()
    target = store.new_queue(maxLength=25, overflow="RejectPublish")
    store.publish(first, numbered(10))
    store.publish(first, numbered(20, 10), priority=1)
    store.publish(second, numbered(40, 20))
    queries = []

    def run():
        source = spark.readStream.format(FORMAT).options(**store.options, queues=f"{first},{second}", readOnly=False)
        writer = source.options(maxRowsPerTrigger=20, advanceByTime=False).load().writeStream.format(FORMAT)
        writer.options(**store.options, address=target, checkpointLocation=str(tmp_path))
        queries.append(writer.trigger(availableNow=True).start())
        queries[-1].awaitTermination()

    with pytest.raises(PySparkException, match=f"queue {target} is full"):
        run()
    store.call(lambda client: client.positions(target))  # a refusal does not wait for the commit of other tasks' rows
    assert [len(store.bodies(queue)) for queue in (first, second, target)] == [10, 10, 25]
    assert json.loads(queries[0].recentProgress[0].sources[0].latestOffset)["lag"] == 20
    store.server.queue(target)
    store.run(store.server.applied())
    run()

    assert sorted(store.bodies(target)) == numbered(40)
    assert store.bodies(first) == store.bodies(second) == []


def test_one_run_without_fail_on_data_loss_reads_a_recreated_queue(spark, store, tmp_path):
    queue, target = store.new_queue(), store.new_queue()

    def run():
        source = spark.readStream.format(FORMAT).options(**store.options, queues=queue, failOnDataLoss="false")
        writer = source.option("readOnly", "false").load().writeStream.format(FORMAT)
        writer.options(**store.options, address=target, checkpointLocation=str(tmp_path))
        writer.trigger(availableNow=True).start().awaitTermination()

    store.publish(queue, numbered(2))
    run()
    store.recreate(queue, same_uid=True)
    store.publish(queue, numbered(5, 2))
    run()

    assert (store.bodies(target), store.bodies(queue)) == (numbered(5), [])


def test_a_sink_with_a_wrong_schema_fails_before_anything_is_removed(spark, store, tmp_path):
    queue = store.new_queue()
    store.publish(queue, numbered(2))
    rows = (
        spark.readStream.format(FORMAT).options(**store.options, queues=queue, readOnly=False).load().select("position")
    )
    writer = rows.writeStream.format(FORMAT).options(**store.options, address="x", checkpointLocation=str(tmp_path))

    with pytest.raises(PySparkException, match="column body is missing"):
        writer.trigger(availableNow=True).start().awaitTermination()
    assert store.bodies(queue) == numbered(2)
