"""Authenticates devices: peers that have their own credentials and limited permissions.

This package decides which device has sent a datagram and which session it may use. The `declarations` package enforces
what the device may publish and subscribe to.
"""
