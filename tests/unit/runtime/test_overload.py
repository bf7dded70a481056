"""Whom a server refuses when calls arrive faster than it accepts them."""

from collections import Counter

import pytest

from forebay.runtime.errors import ResourceExhaustedError
from forebay.runtime.grpc.overload import Overload

LIMIT = 1000


class FakeServer:
    def __init__(self):
        self.arrived = 0
        self.problems = []
        self._overload = Overload(LIMIT, lambda: self.arrived)

    def accept(self, tenants):
        """Return the number of refusals by tenant. A tenant of None is not authorized."""
        refusals = Counter()
        for tenant in tenants:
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
