"""Encodes and decodes the wire format of AMQP 0-9-1. No I/O.

The gRPC code uses it too, because a gRPC message can carry encoded AMQP properties.
"""
