"""Converts the configuration of other brokers, and moves their messages into a Store."""
