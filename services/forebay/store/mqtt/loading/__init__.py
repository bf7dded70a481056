"""Imports the retained messages and sessions of another MQTT broker into a Store."""
