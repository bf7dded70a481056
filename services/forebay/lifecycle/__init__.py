"""The lifecycle of stored data: a queue or peer that leaves the configuration is detached, not deleted."""
