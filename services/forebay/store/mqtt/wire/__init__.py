"""The packets, topics and reason codes of MQTT. No I/O."""
