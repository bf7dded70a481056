"""The HTTP listener that answers like RabbitMQ's management API."""
