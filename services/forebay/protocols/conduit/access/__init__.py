"""Admits devices: peers with an identity of their own. The declaration layer enforces their rights."""
