"""The Argo CD health check, run by Lua 5.1 without the libraries that Argo CD withholds."""

import json
import shutil
import subprocess

import pytest
import yaml

from forebay.api.v1alpha1 import KINDS
from support.common.environment import CHECKOUT
from support.common.prerequisites import missing

pytestmark = pytest.mark.slow

PATCH = CHECKOUT / "examples/argocd/health.yaml"
KEY = "resource.customizations.health.forebay.dev_"
SCRIPT = yaml.safe_load(PATCH.read_text())["data"][f"{KEY}Store"]
WAITING = "Progressing Waiting for the operator"


def to_lua(value):
    if isinstance(value, dict):
        return "{" + ",".join(f"{key}={to_lua(each)}" for key, each in value.items()) + "}"
    if isinstance(value, list):
        return "{" + ",".join(map(to_lua, value)) + "}"
    return "nil" if value is None else json.dumps(value)


def observed(generation=2, **states):
    conditions = [{"type": key, "status": str(state), "reason": key, "message": "why"} for key, state in states.items()]
    return {"observedGeneration": generation, "conditions": conditions}


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        (None, WAITING),
        ({"observedGeneration": 0}, WAITING),
        (observed(1, Ready=True), WAITING),
        (observed(1, Ready=False, Stalled=True), WAITING),
        (observed(1, Paused=True), "Suspended Paused: why"),
        (observed(Ready=False, Stalled=True), "Degraded Stalled: why"),
        (observed(Ready=True, Reconciling=True), "Progressing Reconciling: why"),
        (observed(Ready=False), "Progressing Ready: why"),
        (observed(Ready="Unknown"), "Healthy Ready: why"),
        (observed(Ready=True, Degraded=True), "Healthy Degraded: why"),
        (observed(Ready=True, Progressing=True, Degraded=False, Paused=False), "Healthy Ready: why"),
    ],
)
def test_health_follows_the_conditions_of_the_current_generation(status, expected):
    lua = shutil.which("lua5.1") or missing("needs Lua: apt-get install lua5.1")
    body = to_lua({"metadata": {"generation": 2}, "status": status})
    program = f"""
        local health = setfenv(function() {SCRIPT} end, {{obj = {body}, ipairs = ipairs}})()
        io.write(health.status, " ", health.message)
    """
    assert subprocess.check_output([lua, "-"], input=program, text=True) == expected


def test_patch_adds_the_check_for_every_kind_and_keeps_other_settings(apiserver):
    name = ("configmap", "argocd-cm", "--namespace=default")
    apiserver.admin.kubectl("create", *name, "--from-literal=other=kept")
    apiserver.admin.kubectl("patch", *name, "--type=merge", "--patch-file", PATCH)
    assert apiserver.admin.get(*name)["data"] == {"other": "kept"} | {KEY + kind: SCRIPT for kind in KINDS}
