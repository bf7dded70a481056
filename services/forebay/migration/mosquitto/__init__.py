"""Converts Mosquitto's configuration, and moves its sessions and retained messages."""
