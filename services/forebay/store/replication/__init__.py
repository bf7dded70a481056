"""Replication of a Store: the election of the primary, and the two roles of a pod.

Begin with `pod`, then read `election`, `primary.role` and `mirror.role`. Terms:

- epoch: the number of a primary's term. Fencing makes a replica refuse primaries of earlier epochs.
- step: one numbered batch of changes from the primary. A position is an epoch and a step.
- member: a replica in the in-sync set, which has every confirmed message.
- floor: a position that all members have stored.
- cluster: the identity shared by replicas with a common origin.
- history: the terms that led to a replica's data. It forks when the Store continues from an earlier state.
- inventory: the sequence numbers that a replica holds, by which a catch-up finds the differences.
- suspect: said of a replica that may have lost its latest writes.
"""
