"""A seeded workload in which conduit's receivers crash while the publishing nodes keep running.

A Python client, a Shovel and an embedded node publish with default settings. A device's process is killed, and one of
two gateways with overlapping patterns is stopped or killed, and started again.

- With `skip_suspended`, the healthy devices of a URI get every confirmed sample, and never wait longer than it takes to
  suspend a silent peer.
- A device that starts again gets the waiting batch within the same time, and with that option also the next ones.
- Each sample that `deliver` has confirmed is stored by both gateways.
"""
