"""A router's Spill, configured by manifests."""

import pytest

from support.common.eventually import eventually

pytestmark = pytest.mark.slow


async def test_unavailable_spill_degrades_the_router_but_threads_still_register(make_router, valkey):
    router = make_router(redis=valkey.url)
    await router.start()
    await eventually(lambda: healthy(router))
    await valkey.kill()
    [degradation] = await eventually(router.degradations)
    assert (degradation.reason, degradation.kind, degradation.name) == ("SpillUnavailable", "Spill", "spill")
    assert "senders retain messages that exceed the queues" in degradation.message
    async with router.process("one") as one:
        await one.thread("alice")
    await valkey.start()
    await eventually(lambda: healthy(router))


async def healthy(router):
    return not await router.degradations()


async def test_a_spill_is_added_to_a_running_router(make_router, valkey):
    router = make_router()
    await router.start()
    router.spill["url"], router.spec["spillRef"] = valkey.url, {"name": "spill"}
    await router.applied()
    await eventually(lambda: healthy(router))
    assert (await router.metrics())["forebay_router_spilled_bytes",] == 0


async def test_changing_the_spill_url_requires_a_router_restart(make_router, valkey):
    router = make_router(redis=valkey.url)
    await router.start()
    router.spill["url"] = "redis://127.0.0.1:1"
    results = await router.apply()
    [violation] = results["Spill/spill"].violations
    assert "the URL changed: restart the service" in violation.description
    assert results["Router/main"].applied
