"""A seeded workload of conduit's applications, which compares what senders were told with what handlers saw.

Python clients, plain stubs, devices and a Shovel use two linked ConduitNodes with default settings. Subscribers lag,
overflow, leave and return. The first round has no other fault, and the nodes restart gracefully in the second.

- Each confirmed sample was handled, or is in a count of the same URI that was reported at the place of its gap.
- A sender's counts excuse nothing that `deliver` or a Shovel has confirmed.
- Unless samples were repeated or reported as lost, the counts are exact, and samples arrive once and in order.
- Samples are reported as lost only if a session ends, and as `missed` only with `SLOW_DROP`.
- Subscribers that are behind when their node stops get their whole queues.
- Without a restart, the nodes' metrics agree with the applications.
"""
