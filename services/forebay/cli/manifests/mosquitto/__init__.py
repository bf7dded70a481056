"""Converts the configuration of Mosquitto to a Store."""
