"""The watch of Secrets answers only while it runs, and reports a missing permission once."""

import asyncio

import pytest
from structlog.testing import capture_logs

from forebay_operator.errors import ForbiddenError, KubeError
from forebay_operator.kube import secret_watch
from forebay_operator.kube.secret_watch import SecretWatch
from forebay_operator.metrics import SecretWatchCollector


def metadata(name, version):
    return {"metadata": {"namespace": "news", "name": name, "resourceVersion": version}}


class ScriptedKube:
    """Answers each request with the next step of a script, and then blocks."""

    def __init__(self, *steps):
        self.steps = list(steps)
        self.resumed_from = []
        self.ended = asyncio.Event()

    async def _next(self):
        if not self.steps:
            self.ended.set()
            await asyncio.Event().wait()
        if isinstance(step := self.steps.pop(0), Exception):
            raise step
        return step

    async def snapshot(self, kind, namespace, reduce, *, metadata_only):
        assert metadata_only
        return list(map(reduce, await self._next())), "1"

    async def watch_metadata(self, kind, namespace, version):
        self.resumed_from.append(version)
        for event in await self._next():
            yield event


@pytest.fixture
async def play(monkeypatch):
    monkeypatch.setattr(secret_watch, "RETRY_SECONDS", 0)
    monkeypatch.setattr(secret_watch, "FORBIDDEN_RETRY_SECONDS", 0)
    tasks = []

    async def run(kube, *, is_accessible=True):
        watch = SecretWatch(kube)
        tasks.append(asyncio.create_task(watch.run(["news"], lambda _: asyncio.sleep(0, is_accessible))))
        await kube.ended.wait()
        return watch

    yield run
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def test_watch_applies_events_and_resumes_from_the_last_bookmark(play):
    events = [("DELETED", metadata("old", "2")), ("ADDED", metadata("new", "3")), ("BOOKMARK", metadata("", "9"))]
    kube = ScriptedKube([metadata("old", "1")], events)
    watch = await play(kube)
    assert [watch.version(name) for name in ("news/old", "news/new", "other/new")] == ["", "3", None]
    assert kube.resumed_from == ["1", "9"]


@pytest.mark.parametrize("error", [KubeError("watch", 410, "too old"), KeyError("object")])
async def test_interrupted_watch_gives_no_answer(play, error):
    watch = await play(ScriptedKube([metadata("old", "1")], error))
    assert watch.version("news/old") is None


@pytest.mark.parametrize(("is_accessible", "warnings"), [(True, 1), (False, 0)], ids=["no right", "no namespace"])
async def test_missing_permission_is_logged_once(play, is_accessible, warnings):
    refusal = ForbiddenError("list", 403, "forbidden")
    with capture_logs() as entries:
        watch = await play(ScriptedKube(refusal, refusal), is_accessible=is_accessible)
    assert watch.version("news/old") is None
    assert sum("watchSecrets" in each.get("remedy", "") for each in entries) == warnings


@pytest.mark.parametrize(("answer", "value"), [([], 0), (ForbiddenError("list", 403, "forbidden"), 1)])
async def test_metric_shows_that_secrets_are_polled(play, answer, value):
    [family] = SecretWatchCollector(await play(ScriptedKube(answer))).collect()
    assert [(each.labels, each.value) for each in family.samples] == [({"watched_namespace": "news"}, value)]
