"""An upgrade trims no MQTT backlog that fitted in the memory of release 0.5.0."""

import random
from collections import Counter
from types import SimpleNamespace

import pytest

from forebay.store.budgets.memory_budget import MemoryQuota
from forebay.store.budgets.quotas import Quotas, Reserves
from forebay.store.mqtt.backlogs.backlog_space import BacklogSpace
from forebay.store.mqtt.quotas import MqttQuotas
from support.store.budget import budget_of

SIZE = 100_000_000
ALARM = 1.05 * SIZE
"""State of this size left 0.5.0 less than 2% of its headroom below the memory alarm, which blocks all publishers."""


def fitted_in_release(backlogs, sessions, connections):
    """Apply the rule of 0.5.0, in which MQTT divided what the connections left, and StoreQueues did not count."""
    size = max(SIZE - connections.total(), SIZE // 5)
    held = backlogs + sessions
    reserve = size // 4 // len(sessions)
    reserves = Reserves(size - held.total(), {host: max(0, reserve - held[host]) for host in sessions})
    margin = size // 40
    return backlogs.total() <= margin or all(
        max(reserves.room(host), reserves.unused(host)) >= 2 * min(used, margin) for host, used in backlogs.items()
    )


def full_hosts(backlogs, sessions, others, *, trims=True):
    """Return the virtual hosts whose backlogs would be trimmed, if the settings allow that."""
    budget = budget_of(SIZE, sessions)
    quotas = MqttQuotas(Quotas(), budget, lambda: 0, lambda: trims)
    other_uses = MemoryQuota(budget, "others")
    for host in sessions:
        quotas.sessions.add(host, 0, sessions[host])
        other_uses.add(host, 0, others[host])
    context = SimpleNamespace(quotas=quotas, settings=SimpleNamespace(max_backlog_bytes=1 << 40))
    log = SimpleNamespace(sizes=backlogs, feed_bytes=backlogs, index_bytes=backlogs.total(), count=1, size_bytes=0)
    return {host for host, (shortage,) in BacklogSpace(context, None, None).measure(log).items() if shortage.may_trim}


def spread(rng, hosts):
    """Return the use of each virtual host, which is mostly uneven."""
    total = SIZE * rng.random() ** 2
    weights = [rng.random() ** 6 for _ in hosts]
    return Counter({host: int(total * weight / sum(weights)) for host, weight in zip(hosts, weights, strict=True)})


@pytest.mark.slow
@pytest.mark.parametrize("hosts", ["a", "ab", "abc", "abcdefgh"])
def test_largest_backlogs_of_the_release_are_not_trimmed(hosts):
    rng = random.Random(hosts)
    for _ in range(300):
        backlogs, sessions, connections, store_queues = (spread(rng, hosts) for _ in range(4))
        others = connections + store_queues
        room = ALARM - sessions.total() - others.total()
        while backlogs and (backlogs.total() > room or not fitted_in_release(backlogs, sessions, connections)):
            backlogs = +Counter({host: int(used * 0.95) - 1000 for host, used in backlogs.items()})
        assert not full_hosts(backlogs, sessions, others)


def test_backlog_gives_back_a_reserve_that_it_has_borrowed():
    backlogs, sessions = Counter(a=SIZE // 2), Counter(a=0, b=0)
    assert full_hosts(backlogs, sessions, Counter(a=SIZE // 2)) == set()
    assert full_hosts(backlogs, sessions, Counter(a=SIZE // 2, b=SIZE // 8)) == {"a"}


def test_backlog_that_is_never_trimmed_borrows_no_reserve():
    assert full_hosts(Counter(a=SIZE // 2), Counter(a=0, b=0), Counter(a=SIZE // 2), trims=False) == {"a"}
