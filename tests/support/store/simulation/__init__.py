"""A deterministic simulation of a mirrored Store.

The real `StoreService` runs on real files. Time, threads, the network and the API server are fakes, driven by one seed.

No schedule of faults may lose a confirmed message. Seeds that end in 3 restore snapshots and bring back leftover
volumes, seeds that end in 6 fill many queues, and seeds that end in 7 or 8 damage one replica's files.
"""
