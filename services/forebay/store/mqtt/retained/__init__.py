"""The retained message of each MQTT topic."""
