"""The fractions that divide up a Store's memory budget, its memory for state that cannot be paged out.

Users size their Stores by these values, so they are part of what a release promises. As memory use rises, it
crosses these thresholds, given as multiples of the budget:

- 0.95 (`1 - 2 * MARGIN_SHARE`): Users who already use much memory get no more. Large MQTT backlogs stop growing,
  or lose messages.
- 1.00: Users who use little memory are refused too.
- 1.08 (`CEILING`): Even the minimum amounts that are guaranteed, such as for connections, are refused.
- 1.23 (from `HIGH_WHEN_FULL`): The process is under memory pressure, which raises the memory alarm.
"""

BUDGET_SHARE = 0.65
"""Size of the memory budget, as a fraction of the memory that the workload may use.

The budget is for state that cannot be paged out, such as queues and connections. A very small Store gets a smaller
fraction, to leave it enough working memory.
"""
HIGH_WHEN_FULL = 0.8
"""Fraction of the workload's memory at which memory pressure begins, while the memory budget is used up.

It is well above the budget, because memory use can still grow then. Guaranteed minimums, such as for connections, are
still granted. Deduplication IDs and messages in transit need memory too.
"""

MARGIN_SHARE = 0.025
"""Fraction of the memory budget that heavy users of memory must leave free for other clients.

The margin applies once to a login that uses much memory, and once more to a user whose logins together use much memory.
The same fraction is also the minimum that is guaranteed to gRPC streams and to MQTT sessions.
"""
CONNECTIONS_SHARE = 0.155
"""Fraction of the memory budget that connections may use even if other state has filled the budget.

It equals about a tenth of the memory that the workload may use.
"""
CEILING = 1.08
"""Memory use at which a Store stops granting guaranteed minimums, as a multiple of its memory budget.

Some kinds of state, such as connections, are guaranteed a minimum amount of memory even when the budget is full. That
guarantee ends at this limit, to avoid raising the memory alarm.

Two amounts can still be used above the limit: each user's small allowance (`ALLOWANCE_SHARE`), and the unused memory
that is reserved for a virtual host.
"""
ALLOWANCE_SHARE = 0.01
"""Fraction of the memory budget that users may still use for each kind of state when the budget is full.

Kinds of state are, for example, queues and connections. The amount is divided equally among the users, but each
gets at least `ALLOWANCE_BYTES`.
"""
FLOOR_SHARE = 0.025
"""Lower bound for the memory limits that shrink as the memory budget fills, as a fraction of that budget.

The limit of the message cache is one example; see `MemoryShares.within`.
"""

OVERDRAFT_SHARE = 0.1
"""Fraction of the memory budget by which the undelivered messages of MQTT sessions may exceed that budget.

They may do so only to the extent that state other than MQTT uses the budget. If the settings allow such messages to be
dropped, they may also borrow the unused memory that is reserved for virtual hosts.
"""
MQTT_SHARE = 0.2
"""Fraction of the memory budget that MQTT state may use before its messages are dropped to free memory.

The messages at risk are the undelivered ones of MQTT sessions. This share is guaranteed, however much of the budget the
rest of the Store uses.
"""
