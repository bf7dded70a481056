"""Publishes the messages of an archive again."""
