"""A deterministic simulation of a mirrored Store.

The real `StoreService` runs on real files. Time, threads, the network and the API server are fakes, driven by one seed.
"""
