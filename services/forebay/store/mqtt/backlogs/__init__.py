"""The messages that wait for MQTT sessions: their log, indexes and limits."""
