"""A seeded workload of what administrators and failures do to Redis, while a ConduitNode stores samples in it.

Each seed runs real servers under three Sentinels with two replicas, and a cluster of three masters with one each. The
servers and the node start in a random order. After each operation, the deployment becomes healthy again.

- Writes resume, and the warnings end.
- Each confirmed sample arrives, unless `SpillFailoverUnsafe` came before a failover, or the manual names that loss.
- A stalled failover stops no write that the replicas have.
- The node warns while a replica that a Sentinel could promote is cut off.
"""
