"""Spilling to Redis of messages that exceed the memory limit, with one spool per slow process or link."""
