"""When the operator restarts its watches, with a fake client that gives one scripted answer for each request."""

import asyncio

import pytest

from forebay_operator.errors import ForbiddenError, UnavailableError
from forebay_operator.kube.continuity import Continuity
from forebay_operator.kube.kinds import POD, STORE
from support.common.virtual_time import on_virtual_time

DOWN, THROTTLED = (UnavailableError("list", status, "for the test") for status in (0, 429))
HANGS = None


class ScriptedKube:
    """Repeats its last answer for ever."""

    def __init__(self, answers):
        self.answers = answers
        self.requests = 0

    async def revision(self, kind, namespace):
        answer = self.answers[min(self.requests, len(self.answers) - 1)]
        self.requests += 1
        if isinstance(answer, Exception):
            raise answer
        return await asyncio.Future() if answer is HANGS else answer


@pytest.mark.parametrize("answers", [[10, 2000, 1999], [10, DOWN, DOWN, 2000], [10, HANGS, 10], [10, THROTTLED, 9]])
@on_virtual_time
async def test_watches_restart_after_a_rollback_and_at_the_end_of_an_outage(answers):
    kube = ScriptedKube(answers)
    await asyncio.wait_for(Continuity(kube).wait_for_break("news"), 45)
    assert kube.requests == len(answers)


@pytest.mark.parametrize("answers", [[10], [10, 11], [10, THROTTLED, 10], [10, ForbiddenError("list", 403, "no"), 10]])
@on_virtual_time
async def test_quiet_or_busy_cluster_costs_six_requests_a_minute_and_no_restart(answers):
    kube = ScriptedKube(answers)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(Continuity(kube).wait_for_break("news"), 115)
    assert kube.requests == 12


@pytest.mark.parametrize(("kind", "restarts"), [(STORE, True), (POD, False)])
@on_virtual_time
async def test_rollback_between_two_requests_shows_in_the_version_of_a_custom_resource(kind, restarts):
    continuity = Continuity(ScriptedKube([10]))
    waiting = asyncio.create_task(continuity.wait_for_break("news"))
    await asyncio.sleep(5)
    continuity.handle_event(kind, {"metadata": {"resourceVersion": "11"}})
    await asyncio.sleep(10)
    assert waiting.done() is restarts
    waiting.cancel()


@on_virtual_time
async def test_event_that_overtakes_an_answer_is_no_rollback():
    class Overtaken(ScriptedKube):
        async def revision(self, kind, namespace):
            revision = await super().revision(kind, namespace)
            continuity.handle_event(STORE, {"metadata": {"resourceVersion": "11"}})
            return revision

    continuity = Continuity(Overtaken([10, 11]))
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(continuity.wait_for_break("news"), 25)
