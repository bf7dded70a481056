"""Converts RabbitMQ's definitions, and moves the messages of its queues to a Store or back.

Begin with `convert` for the definitions, and with `migration` and `queue_mover` for the messages.
"""
