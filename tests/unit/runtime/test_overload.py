"""Whom a server refuses when calls arrive faster than it accepts them."""

from collections import Counter

import pytest

from forebay.common.errors import ResourceExhaustedError
from forebay.runtime.grpc.overload import Overload

LIMIT = 1000


class FakeServer:
    """It is saturated unless a test says otherwise. Each call takes a millisecond."""

    def __init__(self, count_seconds=0.0):
        self.is_saturated = True
        self.arrived = 0
        self.counts = 0
        self.problems = []
        self._count_seconds = count_seconds
        self._seconds = 0.0
        self._overload = Overload(LIMIT, self, lambda: self._seconds)

    def take_saturation(self, calls):
        return self.is_saturated

    def count_arrived(self):
        self.counts += 1
        self._seconds += self._count_seconds
        return self.arrived

    def accept(self, tenants):
        """Return the number of refusals by tenant. A tenant of None is not authorized."""
        refusals = Counter()
        for tenant in tenants:
            self._seconds += 0.001
            if problem := self._overload.count_accepted():
                self.problems.append(problem)
            if tenant is not None:
                self._overload.count_tenant(tenant)
                try:
                    self._overload.check(tenant)
                except ResourceExhaustedError:
                    refusals[tenant] += 1
        return refusals

    def serve(self, tenants, lost=0):
        self.arrived += len(tenants) + lost
        return self.accept(tenants)


@pytest.mark.parametrize(
    ("source", "refused", "named"), [("greedy", {"greedy"}, "'greedy'"), (None, set(), "not auth")]
)
def test_only_the_source_of_a_flood_is_refused_and_only_while_it_lasts(source, refused, named):
    server = FakeServer()
    calls = [source, source, source, "modest", ""] * 220
    assert set(server.serve(calls, lost=5000)) == refused
    assert [named in problem for problem in server.problems] == [True]
    assert not any(server.serve(calls[:100]) for _ in range(50))


def test_burst_within_the_limit_is_served():
    assert not FakeServer().serve(["busy"] * LIMIT)


def test_calls_that_are_given_up_now_and_then_add_up_to_no_overload():
    server = FakeServer()
    assert not any(server.serve(["busy"] * 100, lost=5) for _ in range(300))


def test_server_that_keeps_up_is_not_asked_for_its_count():
    server = FakeServer()
    server.is_saturated = False
    server.serve(["busy"] * 10_000)
    assert server.counts == 0


def test_costly_count_is_rare_until_there_is_an_overload():
    server = FakeServer(count_seconds=0.05)
    for _ in range(250):
        server.serve(["busy"] * 100)
    assert (server.counts, server.problems) == (3, [])
    for _ in range(100):
        server.serve(["greedy"] * 100, lost=500)
    assert len(server.problems) > 5
    assert all("'greedy'" in problem for problem in server.problems)


def test_calls_that_were_cancelled_at_the_end_of_a_flood_do_not_count_for_the_next_busy_tenant():
    server = FakeServer(count_seconds=0.005)
    server.serve(["greedy"] * 128)
    server.serve(["greedy"] * 128, lost=5000)
    server.is_saturated = False
    for _ in range(30):
        server.serve(["modest"] * 100)
    server.is_saturated = True
    assert not any(server.serve(["busy"] * 100) for _ in range(30))


def test_cancelled_calls_are_no_overload_if_the_server_keeps_up():
    server = FakeServer()
    server.serve(["busy"] * 128)
    server.is_saturated = False
    assert not server.serve(["busy"] * 1000, lost=5000)
    assert server.problems == []
