"""Stores the messages that MQTT sessions have yet to receive, tracks them, and limits their size."""
