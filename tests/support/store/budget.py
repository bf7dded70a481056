"""A memory budget of a chosen size, without a Store."""

from dataclasses import replace

from forebay.api.v1alpha1 import StoreSpec
from forebay.common.clock import SystemClock
from forebay.store.budgets.memory_budget import MemoryBudget
from forebay.store.budgets.memory_shares import MemoryShares
from forebay.store.budgets.quotas import Quotas, Tenants
from forebay.store.listeners.connections import Connections


def budget_of(size, hosts=()):
    """Return a budget of `size` bytes, in which these virtual hosts have reserves."""
    shares = replace(MemoryShares.of(StoreSpec()), budget=size)
    return MemoryBudget(Tenants(frozenset(hosts)), lambda: shares)


def connections_with(authenticator, size, clock=None):
    """Return the connections of a Store whose budget has `size` bytes."""
    return Connections(authenticator, Quotas(), budget_of(size), clock or SystemClock())
