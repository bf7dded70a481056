"""The Spark data source `forebay.store`, which reads and writes the queues of a Store. `register` adds all sources."""

from forebay_spark.connector.source import FORMAT, StoreSource, register, start_session

__all__ = ["FORMAT", "StoreSource", "register", "start_session"]
