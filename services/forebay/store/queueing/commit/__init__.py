"""Group commit: when the changes of the queues are written, replicated and confirmed."""
