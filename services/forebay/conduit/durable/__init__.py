"""Stores a node's samples in Redis for later readers.

This covers durable subscriptions, and the samples that persistent resources retain for late subscribers.
"""
