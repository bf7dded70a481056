"""A command that waits for its pod says why the pod does not start."""

import pytest

from forebay.cli.kubectl import temporary_pod
from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.temporary_pod import wait_until_ready
from unit.cli.kubectl.api_objects import condition, metadata

UNSCHEDULED = {"phase": "Pending", "conditions": [condition("PodScheduled", "False", message="no node fits")]}


def waiting(reason, message=""):
    return {"phase": "Pending", "containerStatuses": [{"state": {"waiting": {"reason": reason, "message": message}}}]}


class StartingPod:
    """A kubectl whose pod has each of these statuses for one check, and is then ready."""

    def __init__(self, *statuses, events=()):
        self._statuses = list(statuses)
        self._events = list(events)

    def run(self, *_):
        if self._statuses:
            raise KubectlError("timed out waiting for the condition")

    def get(self, *_):
        return {"kind": "Pod", "metadata": metadata("relay"), "status": self._statuses.pop(0)}

    def items(self, *_):
        return self._events


def test_each_cause_is_printed_once_while_the_wait_continues(capsys):
    statuses = UNSCHEDULED, UNSCHEDULED, waiting("ContainerCreating"), waiting("ErrImagePull", "no such image")
    wait_until_ready(StartingPod(*statuses, events=[{"message": "cannot mount"}]), "relay", "")
    causes = [line.rpartition(": ")[2] for line in capsys.readouterr().err.splitlines()]
    assert causes == ["no node fits", "cannot mount", "no such image"]


def test_ordinary_start_prints_nothing(capsys):
    wait_until_ready(StartingPod(waiting("ContainerCreating")), "relay", "")
    assert not capsys.readouterr().err


def test_cause_that_cannot_pass_ends_the_wait():
    with pytest.raises(KubectlError, match="InvalidImageName: bad reference"):
        wait_until_ready(StartingPod(waiting("InvalidImageName", "bad reference")), "relay", "")


def test_timeout_names_the_cause(monkeypatch):
    monkeypatch.setattr(temporary_pod, "POD_SECONDS", 0)
    with pytest.raises(KubectlError, match="no node fits"):
        wait_until_ready(StartingPod(UNSCHEDULED), "relay", "")
