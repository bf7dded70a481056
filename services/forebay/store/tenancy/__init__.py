"""Lets several teams share a Store: their shares of the disk, the report of their use, and repairs."""
