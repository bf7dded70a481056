"""How a Store names itself to the clients and tools of RabbitMQ."""

from forebay.runtime.release import VERSION

PRODUCT = {"product_name": "Forebay", "product_version": VERSION}
RABBITMQ_VERSION = "3.13.0"
"""The RabbitMQ version that a Store reports to clients.

It is the last version in which clients expect the `global` flag of `basic.qos` to limit a whole channel.
"""
