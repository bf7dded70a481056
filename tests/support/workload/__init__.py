"""Seeded workloads for the Outfeed, Announcer, Router and ConduitNode: real processes with default settings.

Each sends four bursts, with a restart, a Redis failure, a dead participant or a compaction. Healthy participants must
make progress, every message must be delivered or reported, space must be freed, and the status must be true.
The seeds of `conduit` also run `conduit_apps`, which follows samples to the handlers of applications.
"""
