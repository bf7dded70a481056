"""Seeded workloads for real Store processes with little memory and small volumes.

`plan` derives a workload from a seed, `cluster` runs the replicas and injects faults, `clients` publish and consume,
`audit` accounts for every message, and `run` checks the invariants.

The Stores have 128 to 256 MiB of memory and small tmpfs volumes, and serve gRPC, AMQP and MQTT clients. The checks:

- No confirmed message is lost, no replica exceeds `memory.limit`, and the status is true.
- Ordinary consumption clears the alarms and frees the space.
- In seeds that end in 3, a second tenant takes all that it can get, and the first is never refused or blocked.

Seeds that end in 7 run `workers` instead: several workers through cuts, rollouts, failovers and restores. Seeds that
end in 6 run `bad_jobs`: a full queue with default settings, whose jobs fail, hang or kill their workers.
"""
