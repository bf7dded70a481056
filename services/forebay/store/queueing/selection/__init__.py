"""Finds, deletes and traces the messages of a queue that match a selector."""
