"""The state of MQTT clients, which can outlast their connections."""
