import pytest

from forebay_operator.conditions import is_paused, outfeed_status, paused_status
from support.common.manifests import outfeed
from unit.operator.conditions.builders import (
    LATER,
    NOW,
    STAMP,
    changed,
    result,
    status_and_reason,
    view,
    with_status,
    workload,
)

HUB = outfeed()
PAUSED = {**HUB, "metadata": {**HUB["metadata"], "annotations": {"forebay.dev/paused": "true"}}}


@pytest.mark.parametrize("annotations", [None, {}, {"forebay.dev/paused": "false"}, {"other": "true"}])
def test_a_resource_is_not_paused_without_the_annotation(annotations):
    assert not is_paused({"metadata": {"annotations": annotations}})


def test_resource_with_the_paused_annotation_is_paused():
    assert is_paused(PAUSED)


def test_paused_condition_is_added_to_the_existing_status():
    before = outfeed_status(HUB, workload(), [view(result(HUB))], 1, NOW)
    status = paused_status(with_status(changed(PAUSED), before), LATER)
    assert status_and_reason(status, "Paused") == ("True", "ByAnnotation")
    assert status_and_reason(status) == ("True", "Applied")
    assert {name: status[name] for name in ("observedGeneration", "peers")} == {"observedGeneration": 1, "peers": "0/0"}


def test_paused_condition_keeps_its_transition_time():
    status = paused_status(PAUSED, NOW)
    assert paused_status(with_status(PAUSED, status), LATER) == status
    assert status["conditions"][0]["lastTransitionTime"] == STAMP


def test_paused_condition_names_the_command_that_ends_it():
    assert "kubectl forebay resume" in paused_status(PAUSED, NOW)["conditions"][0]["message"]


def test_paused_condition_is_removed_on_resume():
    status = outfeed_status(with_status(HUB, paused_status(PAUSED, NOW)), workload(), [view(result(HUB))], 1, LATER)
    assert "Paused" not in [condition["type"] for condition in status["conditions"]]
