"""Uses the connector on a driver that has only the light packages. Arguments: a Store with the queue `orders`."""

import sys

from pyspark.sql import SparkSession

from forebay_spark.connector import start_session

spark = start_session(SparkSession.builder.master("local[1]").config("spark.python.authenticate.socketTimeout", "120s"))
orders = spark.range(3, numPartitions=1).selectExpr("cast(to_json(struct(id)) AS binary) AS body")
orders.write.format("forebay.store").options(store=sys.argv[1], address="orders").mode("append").save()
for row in spark.read.format("forebay.store").options(store=sys.argv[1], queues="orders").load().collect():
    sys.stdout.write(f"{row.body.decode()}\n")
spark.stop()
