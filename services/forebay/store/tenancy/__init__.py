"""Lets several teams share a Store, each in its own virtual host.

It divides the disk space among them, reports their usage, and helps administrators delete their objects.
"""
