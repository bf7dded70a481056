"""Fixtures for mirrored stores."""

from contextlib import asynccontextmanager

import pytest

from support.store.pods import StorePods


@asynccontextmanager
async def running(directory, spec=None, **options):
    pods = StorePods(directory, **(spec or {}))
    pods.queue("orders")
    pods.queue("ranked", maxPriority=3, alwaysPersistent=False)
    try:
        await pods.start(**options)
        await pods.wait_in_sync()
        yield pods
    finally:
        await pods.close()


@pytest.fixture
async def pods(tmp_path):
    """Three running, in-sync pods with the queues `orders` and `ranked`."""
    async with running(tmp_path) as pods:
        yield pods


@pytest.fixture
async def confirming_alone(tmp_path):
    """Pods whose primary confirms messages even while both mirrors are down."""
    async with running(tmp_path, {"minInSyncReplicas": 1}) as pods:
        yield pods


@pytest.fixture
async def short_leased(tmp_path):
    """Pods with a short lease, for tests that freeze the primary until its lease expires."""
    async with running(tmp_path, first_lease=3.0) as pods:
        yield pods
