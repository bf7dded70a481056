"""Persistence: jobs are stored in Redis, swarms and blocked forwarders on disk.

`ForwarderStore` and `SwarmStore` load before the listeners open. `JobStore` exists only with a Spill, and loads in the
background.
"""
