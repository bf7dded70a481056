"""Listeners and plain sockets."""
