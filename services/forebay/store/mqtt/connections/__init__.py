"""An MQTT connection, from its handshake to publishing, subscribing and delivering."""
