"""Loads the retained messages and sessions of another MQTT broker."""
