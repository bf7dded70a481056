"""Finds the informational messages that `kubectl forebay status` prints to explain the state of resources.

Examples are a rollout in progress, an operator that is not running, and a volume that is unused since a rename.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta
from typing import NamedTuple

from forebay.api.spill_usage import FILLING_REASON
from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.kubectl.objects import TRUE, Object, parse_time
from forebay.cli.kubectl.problems import OPERATOR, Problem, problems, without_causes
from forebay.cli.kubectl.tree import Branch

ROLLOUT_REASONS = frozenset({"MirrorsMissing", "NotFollowing", "PodMissing", "ServiceUnreachable", "Starting"})
"""Condition reasons that a service reports while one of its pods restarts."""
RESTART_PHASES = frozenset({"ContainerCreating", "Pending", "PodInitializing", "Running", "Terminating"})
ROLLOUT_PATIENCE = timedelta(minutes=10)
"""Time for which the text output of `kubectl forebay status` hides errors that are expected during a rollout.

A longer rollout may be stuck, and its errors then help to explain why. A Kubernetes Deployment has the same progress
deadline by default.
"""
OUTDATED = "the resources that it manages keep running, but their status is outdated and changes wait"


class Notice(NamedTuple):
    """An informational message in `kubectl forebay status`, such as a running rollout, with a next step.

    Unlike a problem, it does not mean that a resource is unhealthy.
    """

    title: str
    namespace: str
    message: str
    next_step: str


def operator_notices(kubectl: Kubectl) -> list[Notice]:
    """Return a status notice for each Forebay operator that has no ready pod, or a notice that none exists.

    If the user may not list Deployments in all namespaces, only the current namespace is checked.
    """
    for scope in (replace(kubectl, all_namespaces=True), kubectl):
        with suppress(KubectlError):
            found = [Object(body) for body in scope.items("deployments.apps", f"--selector={OPERATOR}")]
            if scope.all_namespaces and not found:
                return [Notice("Operator", "", f"not found in the cluster; {OUTDATED}", "helm list --all-namespaces")]
            return [_down(operator) for operator in found if not operator.status.get("readyReplicas")]
    return []


def _down(operator: Object) -> Notice:
    step = f"kubectl describe deployment {operator.name} -n {operator.namespace}"
    return Notice(operator.title, operator.namespace, f"the operator is down; {OUTDATED}", step)


def service_notices(branches: Iterable[Branch]) -> Iterator[Notice]:
    """Yield informational status messages about the given resources.

    There is one for each rollout in progress, each service with an unused volume, and each Spill whose Redis is filling
    up.
    """
    for branch in branches:
        resource = branch.resource
        namespace = resource.namespace
        if _is_rolling(branch):
            message = f"a rollout is under way: {resource.conditions['Progressing'].message}"
            yield Notice(resource.title, namespace, message, f"kubectl get pods -n {namespace} --watch")
        if unused := resource.conditions.get("UnusedVolume"):
            yield Notice(resource.title, namespace, unused.message, f"kubectl get pvc -n {namespace}")
        if (filling := resource.conditions.get("Filling")) and filling.reason == FILLING_REASON:
            yield Notice(resource.title, namespace, filling.message, f"kubectl get compactions -n {namespace}")


def unexplained_problems(branches: Sequence[Branch], now: datetime) -> Iterator[Problem]:
    """Yield the problems of the resources and pods, except the expected effects of a rolling update.

    Those effects are hidden only for `ROLLOUT_PATIENCE`. A rolling update whose pod cannot run is not hidden. It is
    reported as Blocked.
    """
    rolling = [branch for branch in branches if _is_rolling(branch) and _progress_time(branch, now) < ROLLOUT_PATIENCE]
    services = {(branch.resource.namespace, branch.resource.title) for branch in rolling}
    pods = (pod for branch in rolling for pod in branch.pods)
    restarting = {(pod.namespace, pod.title) for pod in pods if pod.phase in RESTART_PHASES and not pod.obstacle}
    for problem in problems(branches):
        if (problem.namespace, problem.title) in services:
            yield from _beyond_rollout(problem)
        elif (problem.namespace, problem.title) not in restarting:
            yield problem


def _beyond_rollout(problem: Problem) -> Iterator[Problem]:
    condition = problem.condition
    if condition.type != "Degraded":
        if condition.reason not in ROLLOUT_REASONS:
            yield problem
    else:
        yield from (problem._replace(condition=rest) for rest in without_causes(condition, ROLLOUT_REASONS))


def _progress_time(branch: Branch, now: datetime) -> timedelta:
    progressing = next(entry for entry in branch.resource.status["conditions"] if entry["type"] == "Progressing")
    return now - parse_time(progressing["lastTransitionTime"])


def _is_rolling(branch: Branch) -> bool:
    progressing = branch.resource.conditions.get("Progressing")
    return progressing is not None and (progressing.status, progressing.reason) == (TRUE, "Rolling")
