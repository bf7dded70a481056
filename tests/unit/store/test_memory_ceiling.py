"""In whatever order clients take all the memory that they are granted, it stays below the alarm."""

import random
from collections import Counter
from types import SimpleNamespace

import pytest

from forebay.runtime.memory import NEAR
from forebay.store.budgets.fractions import BUDGET_SHARE, HIGH_WHEN_FULL
from forebay.store.budgets.memory_budget import MemoryQuota, Owner
from forebay.store.budgets.quotas import Quotas
from forebay.store.listeners.connections import Connections
from forebay.store.mqtt.backlogs.backlog_space import BacklogSpace
from forebay.store.mqtt.quotas import MqttQuotas
from support.common.fake_clock import FakeClock
from support.store.budget import budget_of

pytestmark = pytest.mark.slow

SIZE = 600 << 20
STEP = SIZE // 200


def fill_in_random_order(rng, hosts):
    """Return the bytes in use once one user of each virtual host has filled each kind."""
    budget = budget_of(SIZE, hosts)
    budget.tenants.users = len(hosts)
    mqtt = MqttQuotas(Quotas(), budget, lambda: 0, lambda: False)
    connections = Connections(None, Quotas(), budget, FakeClock())
    queues, definitions = MemoryQuota(budget, "queues"), MemoryQuota(budget, "definitions")
    space = BacklogSpace(SimpleNamespace(quotas=mqtt, settings=SimpleNamespace(max_backlog_bytes=1 << 40)), None, None)
    backlogs = Counter()

    def is_backlog_full(host):
        log = SimpleNamespace(sizes=backlogs, feed_bytes=backlogs, index_bytes=backlogs.total(), count=1, size_bytes=0)
        space.count_memory(log)
        return host in space.measure(log)

    kinds = queues, definitions, connections.memory_quota, connections.stream_quota, mqtt.sessions, mqtt.retained
    turns = [(kind, host) for kind in (*kinds, mqtt.backlogs) for host in hosts]
    for kind, host in rng.sample(turns, len(turns)):
        owner = Owner(host, "user", "")
        while kind is mqtt.backlogs and not is_backlog_full(host):
            backlogs[host] += STEP // 10
        while kind is not mqtt.backlogs and not kind.check(owner, 1, STEP):
            kind.charge(owner, 1, STEP)
    return sum(kind.total_cost for kind in budget.kinds)


@pytest.mark.parametrize("hosts", ["a", "ab", "abcd"])
def test_admitted_state_stays_below_the_memory_alarm(hosts):
    rng = random.Random(hosts)
    highest = max(fill_in_random_order(rng, hosts) for _ in range(15))
    assert highest / SIZE < (HIGH_WHEN_FULL - NEAR) / BUDGET_SHARE
