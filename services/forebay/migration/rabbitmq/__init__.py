"""Converts RabbitMQ's definitions, and moves the messages of its queues."""
