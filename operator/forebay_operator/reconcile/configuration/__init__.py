"""Assembles the configuration of a service, and publishes it to the pods."""
