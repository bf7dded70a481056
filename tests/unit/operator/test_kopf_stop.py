"""kopf ends after a failure, so that the operator can start its watches again."""

import asyncio
import threading
from contextlib import suppress

import kopf
from kopf._core.reactor import running

from forebay_operator import handlers


async def test_watcher_that_swallows_its_cancellation_does_not_keep_kopf_running(monkeypatch):
    monkeypatch.setattr(handlers, "STOP_SECONDS", 0.01)
    monkeypatch.setattr(handlers, "CANCEL_SECONDS", 0.01)
    cancellations = []

    async def stubborn_watcher():
        for _ in range(2):
            with suppress(asyncio.CancelledError):
                await asyncio.Event().wait()
            cancellations.append(None)

    async def failing_orchestrator(**_):
        """A fake that leaves a watcher behind, as the real one does when another watcher fails."""
        watchers.append(asyncio.create_task(stubborn_watcher()))
        await asyncio.sleep(0)
        raise LookupError("the CRD is gone")

    async def idle(**_):
        await asyncio.Event().wait()

    watchers = []
    monkeypatch.setattr(running.orchestration, "orchestrator", failing_orchestrator)
    monkeypatch.setattr(running.observation, "resource_observer", idle)
    monkeypatch.setattr(running.observation, "namespace_observer", idle)
    monkeypatch.setattr(running.activities, "authenticator", idle)
    monkeypatch.setattr(running.admission, "validating_configuration_manager", idle)
    monkeypatch.setattr(running.admission, "mutating_configuration_manager", idle)

    def run():
        work = handlers.run_kopf(["news"], kopf.OperatorRegistry(), int, threading.Event())
        asyncio.run(asyncio.wait_for(work, 60))

    (outcome,) = await asyncio.gather(asyncio.to_thread(run), return_exceptions=True)
    assert isinstance(outcome, LookupError)
    assert len(cancellations) == 2
