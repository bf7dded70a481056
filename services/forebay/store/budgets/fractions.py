"""The fractions that divide the memory budget. Users size their Stores by them, so they are part of a release.

From the bottom up, as parts of the budget:

    0.95  1 - 2 * MARGIN_SHARE   A large user is refused, and large MQTT backlogs stop or are trimmed.
    1.00                         A small user is refused.
    1.08  CEILING                Guaranteed room ends.
    1.23  HIGH_WHEN_FULL         The process is under pressure, which raises the memory alarm.
"""

BUDGET_SHARE = 0.65
"""The budget, as a part of the headroom."""
HIGH_WHEN_FULL = 0.8
"""The part of the headroom at which the pressure begins with a full budget.

It leaves room for what a full budget still allows: guarantees, message IDs, and the least that traffic needs.
"""

MARGIN_SHARE = 0.025
"""What a large login leaves free. A large user leaves as much again. Also guaranteed to streams and MQTT sessions."""
CONNECTIONS_SHARE = 0.155
"""Guaranteed to connections, however much else the Store holds: a tenth of the headroom."""
CEILING = 1.08
"""Where guaranteed room ends, so that it cannot raise the memory alarm."""
ALLOWANCE_SHARE = 0.01
"""Even if the budget is used up, each user may hold an equal part of this much of each kind."""
FLOOR_SHARE = 0.025
"""What each share keeps that gives way to a full budget."""

OVERDRAFT_SHARE = 0.1
"""By how much MQTT backlogs may exceed the budget, if uses other than MQTT hold as much."""
MQTT_SHARE = 0.2
"""Within this, MQTT state loses no backlogs, however much the other uses hold."""
