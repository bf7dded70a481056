"""Publishes a message with Kombu, Celery's AMQP library, and consumes it."""

import os

from kombu import Connection, Queue

URL = os.environ.get("AMQP_URL", "amqp://guest:guest@127.0.0.1:5672")

# With confirms, publishing a persistent message returns once it is on disk.
with Connection(URL, transport_options={"confirm_publish": True}) as connection:
    queue = Queue("hello", durable=True, channel=connection.channel())
    queue.declare()
    connection.Producer().publish("one boat hook", routing_key="hello", delivery_mode="persistent")

    message = queue.get()
    print("received", message.payload)
    message.ack()
