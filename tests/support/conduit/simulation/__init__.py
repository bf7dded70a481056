"""A deterministic simulation of `deliver`: real nodes, devices, gRPC clients and Shovel writers on virtual time.

A seed picks the machines, their round trips, their load and their faults (`plan.py`), within one of several
situations in which faults meet (`scenarios.py`). The ledger (`ledger.py`) checks:

- When a call returns, a subscription has taken each of its samples. If the call was durable, they are on disk.
- A call waits for every subscription that lasts, while its session does. It waits for a gateway even without one.
- No subscription gets more copies of a sample than the number of attempts that the call returned.
- Soon after the last fault and the backlog that it has left, all calls succeed within their timeouts.
- No call or task fails with an undocumented error.

The package `checks` compares the claims of each layer below the call with the facts, at the moment at which they are
made: acknowledgements, counts of discards and losses, outcomes, and waits for Redis.

UDP (`udp.py`), gRPC's channel (`grpc_channel.py`) and Redis (`redis.py`) are fakes. There is no TCP, and no peer of the
last release. `planted_faults.py` has the mistakes that prove that the simulation can fail, and `branches.py` shows
which of the confirming code it reaches.

`python -m support.conduit.simulation FIRST COUNT` runs many seeds. With a count of 1, it prints the log of the seed.
"""
