"""A seeded workload for a whole installation under `forebay up`, with a ledger of every message.

Except for mirrors, it uses only commands, manifests and public clients, so that it also runs against another release.
`AGAINST` names its version or commit, or the absolute path of a checkout.
Seeds with mirrors cannot run against release 0.4.0.
`PATIENCE` is the time to wait for a condition (default 240 seconds).

`forebay init` and `forebay import` build the installation, and a seed chooses features such as a limit, retries or a
Shovel. In each step, every feature publishes a burst while an administrator acts, for example by restoring a backup.
In seeds that end in 3 or 5, the Store has two mirrors, and its primary is killed and hands over under traffic. Only
seeds that end in 9 start a JVM. The checks:

- Each confirmed message reaches exactly its destinations, unchanged, and in order where that is promised. A limit
  drops the oldest messages, and counts them exactly.
- Each interrupted delivery or confirm may cause one duplicate. A crash may also repeat the previous step's messages
  once, and a Shovel to a Router or ConduitNode may resend a batch.
- No removed binding, exchange, queue, session, subscription, retained message or will returns, and all others stay.
- After each step, the status shows no backlog and no problem.
- At the end, every replica is within 4 MiB of its initial size, and no mirror has needed a repair.
"""
