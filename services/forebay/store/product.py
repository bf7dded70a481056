"""How a Store names itself to the clients and tools of RabbitMQ."""

from importlib.metadata import version

PRODUCT = {"product_name": "Forebay", "product_version": version("forebay")}
RABBITMQ_VERSION = "3.13.0"
"""The version that it reports: the last in which clients expect `basic.qos` to limit a whole channel on request."""
