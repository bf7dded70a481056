"""Divides a Store's memory and disk into budgets, tracks their use, and raises alarms when one is exceeded.

Begin with `memory_shares`, then read `memory_budget`. The package uses these terms:

- headroom: the part of the memory limit that the workload may use.
- memory budget: the part of the headroom for state that cannot be paged out, such as queues and connections.
- kind: one category of that state, such as connections. Each kind is tracked by a `MemoryQuota`.
- reserve: the part of a budget that is set apart for one virtual host.
- pressure: the condition in which the process is close to its memory limit.
"""
