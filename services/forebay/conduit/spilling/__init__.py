"""Spilling to Redis when a publisher's window is full: one spool per publisher, replayed in order."""
