"""A seeded workload for a whole installation under `forebay up`, with a ledger of every message.

It uses only commands, manifests and public clients, so that it also runs against the source of another release.
"""
