"""Seeded workloads for the Outfeed, Announcer, Router and ConduitNode: real processes with default settings."""
