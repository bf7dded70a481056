"""Which calls an overloaded server refuses."""

import pytest

from forebay.common.errors import ResourceExhaustedError
from forebay.runtime.grpc.open_calls import MIN_UNARY_CALLS, OpenCall, OpenCalls
from forebay.runtime.memory import PROCESS, Pressure
from forebay.runtime.security.access import Caller

STORE = "forebay.store.v1.StoreService"
FITTING = 400


@pytest.fixture
def admitted():
    """A function that makes calls until one is refused, keeps them open, and returns their number."""
    calls = OpenCalls(200_000, lambda: FITTING, 1000)

    def admit(tenant, method=f"{STORE}/Get", *, streaming=False, at_most=2000, **fields):
        for count in range(at_most):
            call = OpenCall(method, Caller((), secure=False, loopback=True), "peer", tenant=tenant, **fields)
            try:
                calls.admit(call, calls.kind_of(call, streaming=streaming))
            except ResourceExhaustedError:
                return count
        return at_most

    return admit


def test_tenant_that_floods_the_server_leaves_calls_for_the_others(admitted):
    assert [admitted("greedy"), admitted("modest", at_most=50), admitted("greedy")] == [300, 50, 0]


def test_unary_calls_share_the_memory_of_the_streams_but_are_never_locked_out(admitted):
    assert [admitted("", streaming=True), admitted("")] == [FITTING, MIN_UNARY_CALLS]


def test_memory_pressure_refuses_only_the_streams_of_the_tenant_with_the_most(admitted, monkeypatch):
    admitted("greedy", streaming=True, at_most=250)
    monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.HIGH)
    assert [admitted("greedy", streaming=True), admitted("modest", streaming=True)] == [0, 100]


def test_tenant_cannot_use_up_the_calls_of_administrators_and_mirrors(admitted, monkeypatch):
    monkeypatch.setattr(PROCESS, "pressure", lambda: Pressure.CRITICAL)
    assert admitted("greedy", f"{STORE}/GetQueue") == FITTING // 2
    assert admitted("greedy", f"{STORE}/CloseConnections", at_most=1, is_administrator=True)
    assert admitted("", f"{STORE}/GetQueue", at_most=1)
    assert admitted("", "forebay.store.v1.MirrorService/Replicate", streaming=True, at_most=1)
