"""`kubectl forebay stop` beside a busy operator. The cluster and the time are fakes."""

import pytest

from forebay.api import annotations
from forebay.cli.kubectl import maintenance


class FakeCluster:
    """A stopped Store that was resumed a moment ago. The operator needs `seconds` to start it."""

    def __init__(self, seconds):
        self.now = 0
        self.replicas = 0
        self._starts_at = seconds
        self._annotations = {}
        self._is_reported_paused = True

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds
        if self._starts_at is None:
            self._is_reported_paused = bool(self._annotations)
        elif self.now >= self._starts_at:
            self._starts_at, self.replicas, self._is_reported_paused = None, 1, False

    def items(self, kind, *_):
        metadata = {"name": "main", "namespace": "shop", "annotations": dict(self._annotations)}
        if kind == "pods":
            return []
        if kind == "statefulsets.apps":
            return [{"metadata": metadata, "spec": {"replicas": self.replicas}}]
        conditions = [{"type": "Paused", "status": "True"}] if self._is_reported_paused else []
        return [{"kind": "Store", "metadata": metadata, "status": {"conditions": conditions}}]

    def run(self, verb, *arguments):
        if verb == "patch":
            self._annotations[annotations.PAUSED] = "true"
        elif verb == "scale" and "--dry-run=server" not in arguments:
            self.replicas = 0


@pytest.fixture
def stop(monkeypatch):
    def run(cluster):
        monkeypatch.setattr(maintenance, "time", cluster)
        maintenance.stop(cluster, "store/main")

    return run


def test_service_stays_stopped_although_it_was_just_resumed(stop, capsys):
    cluster = FakeCluster(seconds=5)

    stop(cluster)
    cluster.sleep(60)

    assert cluster.replicas == 0
    assert not capsys.readouterr().err


def test_stop_warns_if_the_operator_does_not_confirm_the_pause(stop, capsys):
    stop(FakeCluster(seconds=2 * maintenance.NOTICE_SECONDS))
    assert "has not confirmed the pause" in capsys.readouterr().err
