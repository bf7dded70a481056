"""The state of a StatefulSet and its Pods, and diagnosis of Pods that cannot run."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from forebay.api.pods import private_ca
from forebay_operator.body import Body, name_of
from forebay_operator.conditions.common import ResourceIssue, generation_of, truncate
from forebay_operator.conditions.restore import restore_in_progress

MAX_DETAIL_LENGTH = 400
"""Maximum number of characters quoted from a Kubernetes message."""

_PULLING = frozenset({"ImagePullBackOff", "ErrImagePull", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError"})
_CREATING = frozenset({"CreateContainerConfigError", "CreateContainerError", "RunContainerError"})


def diagnose_pod(pod: Body) -> ResourceIssue | None:
    """Return the problem that keeps a Pod from running until someone acts, or None."""
    return _not_scheduled(pod) or _failed(pod) or next(_container_issues(pod), None)


def is_ready(pod: Body) -> bool:
    """Return whether a Pod is ready and not terminating."""
    return "deletionTimestamp" not in pod["metadata"] and _condition(pod, "Ready").get("status") == "True"


def is_ready_since(pod: Body, time: datetime) -> bool:
    """Return whether a Pod has been ready since `time` or longer."""
    since = _condition(pod, "Ready").get("lastTransitionTime")
    return is_ready(pod) and (not since or datetime.fromisoformat(since) <= time)


def is_being_created(pod: Body) -> bool:
    """Return whether a Pod has been scheduled to a node, but none of its containers has started yet.

    The result is False if the Pod's status already shows a problem. Otherwise, only the Pod's Events say what it is
    waiting for.
    """
    status = pod.get("status", {})
    containers = *status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())
    is_waiting = bool(containers) and all("waiting" in container.get("state", {}) for container in containers)
    return status.get("phase") == "Pending" and is_waiting and not diagnose_pod(pod)


def _not_scheduled(pod: Body) -> ResourceIssue | None:
    condition = _condition(pod, "PodScheduled")
    if condition.get("status") != "False":
        return None
    reason, detail = condition.get("reason", "Unschedulable"), truncate(condition.get("message", ""), MAX_DETAIL_LENGTH)
    remedy = "add node capacity, or change the requests, node selector or storage class in the spec or the chart values"
    return ResourceIssue(reason, f"Pod {name_of(pod)} cannot be scheduled: {detail}; {remedy}")


def _failed(pod: Body) -> ResourceIssue | None:
    status = pod.get("status", {})
    if status.get("phase") != "Failed":
        return None
    detail = ": ".join(filter(None, (status.get("reason"), truncate(status.get("message", ""), MAX_DETAIL_LENGTH))))
    return ResourceIssue(
        "PodFailed", f"Pod {name_of(pod)} failed ({detail or 'no reason given'}); see {_describe(pod)}"
    )


def _container_issues(pod: Body) -> Iterator[ResourceIssue]:
    status = pod.get("status", {})
    for container in (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())):
        waiting = container.get("state", {}).get("waiting", {})
        detail = truncate(waiting.get("message", ""), MAX_DETAIL_LENGTH)
        if waiting.get("reason") in _PULLING:
            remedy = "check spec.image or the chart values image.repository and image.pullSecrets, and the registry"
            problem = f"Pod {name_of(pod)} cannot pull image {container.get('image')}: {detail}; {remedy}"
            yield ResourceIssue("ImagePullFailed", problem)
        elif waiting.get("reason") in _CREATING:
            yield ResourceIssue(
                "ContainerNotCreated", f"Pod {name_of(pod)} cannot start: {detail}; see {_describe(pod)}"
            )
        elif container.get("name") == "restore" and (cause := _reported_error(container)):
            yield ResourceIssue("RestoreFailed", f"Pod {name_of(pod)} cannot restore spec.restoreFrom: {cause}")
        elif container.get("name") == private_ca.CONTAINER and (cause := _reported_error(container)):
            yield ResourceIssue("CertificateUnusable", f"Pod {name_of(pod)} cannot load its private CA: {cause}")
        elif crash := _crash(container):
            yield ResourceIssue("PodCrashing", f"Pod {name_of(pod)} keeps crashing ({crash}); see {_logs(pod)}")


def _reported_error(container: Body) -> str:
    """Return the error with which an init container last failed; empty if it did not."""
    if not (crash := _crash(container)):
        return ""
    ended = container.get("state", {}).get("terminated") or container.get("lastState", {}).get("terminated", {})
    return " ".join(ended.get("message", "").rpartition("Error: ")[2].split())[:MAX_DETAIL_LENGTH] or crash


def _crash(container: Body) -> str:
    """Describe how a container that is not ready last crashed; empty if it did not."""
    if container.get("ready"):
        return ""
    backs_off = container.get("state", {}).get("waiting", {}).get("reason") == "CrashLoopBackOff"
    for state in (container.get("state", {}), container.get("lastState", {})):
        ended = state.get("terminated", {})
        if ended.get("reason") == "OOMKilled":
            return "out of memory: raise its limit"
        if ended.get("exitCode") or (ended and backs_off):
            return f"exit code {ended.get('exitCode', 0)}"
    return "restart is backing off" if backs_off else ""


def _condition(pod: Body, kind: str) -> Body:
    conditions = pod.get("status", {}).get("conditions", ())
    return next((condition for condition in conditions if condition["type"] == kind), {})


def _describe(pod: Body) -> str:
    return f"`kubectl -n {pod['metadata'].get('namespace')} describe pod {name_of(pod)}`"


def _logs(pod: Body) -> str:
    return f"`kubectl -n {pod['metadata'].get('namespace')} logs {name_of(pod)} --previous`"


@dataclass(frozen=True)
class Workload:
    """The StatefulSet and Pods of a service or a managed Spill."""

    statefulset: Body | None = None
    """The StatefulSet, or None until it exists."""
    pods: Sequence[Body] = ()
    annotations: Mapping[str, str] = field(default_factory=dict)
    """The annotations that the Pod template should have.

    They represent settings that a Pod reads only at startup, so a Pod with other values is outdated.
    """
    refusal: ResourceIssue | None = None
    """The reason why the API server refuses to create the StatefulSet's Pods, such as an exceeded quota, or None."""
    delay: str = ""
    """The reason why a node has not created a Pod's containers yet, or an empty string.

    Such delays often end without intervention.
    """
    lost_node: ResourceIssue | None = None
    """An issue that names the Pods whose node does not respond, and whose own status is therefore out of date."""

    @property
    def replicas(self) -> int:
        """The desired number of Pods."""
        return int(self.statefulset["spec"].get("replicas", 1)) if self.statefulset else 0

    @property
    def pod_names(self) -> list[str]:
        """The names of the Pods that the StatefulSet should have: `NAME-0`, `NAME-1` and so on."""
        name = self.statefulset["metadata"]["name"] if self.statefulset else ""
        return [f"{name}-{ordinal}" for ordinal in range(self.replicas)]

    @property
    def template(self) -> Body:
        """The Pod template; empty without a StatefulSet."""
        return dict(self.statefulset["spec"]["template"]) if self.statefulset else {}

    @property
    def is_on_delete(self) -> bool:
        """Whether the StatefulSet controller leaves it to the operator to delete Pods of an older template."""
        spec = self.statefulset["spec"] if self.statefulset else {}
        return bool(spec.get("updateStrategy", {}).get("type") == "OnDelete")

    @property
    def superseded(self) -> list[Body]:
        """The Pods that were created from an older template, and that the operator must delete itself.

        The list is empty until the StatefulSet controller has observed the latest spec. Before that, the StatefulSet's
        `status.updateRevision` may still name the previous template.
        """
        if self.statefulset is None or not self.is_on_delete:
            return []
        status = self.statefulset.get("status", {})
        if status.get("observedGeneration") != self.statefulset["metadata"]["generation"]:
            return []
        return [
            pod
            for pod in self.pods
            if pod["metadata"]["name"] in self.pod_names
            and pod["metadata"]["labels"].get("controller-revision-hash") != status.get("updateRevision")
        ]

    @property
    def is_ready(self) -> bool:
        """Whether every desired Pod is ready."""
        return self.statefulset is not None and sum(map(is_ready, self.pods)) >= self.replicas

    @property
    def lacks_pods(self) -> bool:
        """Whether a desired Pod does not exist."""
        return len(self.pods) < self.replicas

    @property
    def is_rolling(self) -> bool:
        """Whether a rollout is replacing the StatefulSet's outdated Pods.

        It is also True after a spec change that the StatefulSet controller has not observed yet.
        """
        status = self.statefulset.get("status", {}) if self.statefulset else {}
        if self.statefulset and 0 < status.get("observedGeneration", 0) < generation_of(self.statefulset):
            return True
        if self.is_on_delete:
            # The controller does not advance currentRevision under this strategy.
            return bool(self.superseded)
        current, update = status.get("currentRevision"), status.get("updateRevision")
        return bool(current and update and current != update)

    @property
    def outdated(self) -> frozenset[str]:
        """The names of the Pods that still run with old settings.

        They are recognized by annotations that differ from the desired Pod template.
        """
        wanted = self.annotations.items()
        return frozenset(
            pod["metadata"]["name"] for pod in self.pods if not wanted <= pod["metadata"].get("annotations", {}).items()
        )

    @property
    def pod_issue(self) -> ResourceIssue | None:
        """The first problem that keeps a Pod from running until someone acts."""
        return self.lost_node or next(filter(None, map(diagnose_pod, self.pods)), self.refusal)

    @property
    def not_ready(self) -> ResourceIssue | None:
        """The reason why the workload is not ready, or None."""
        if self.is_ready:
            return None
        if self.pod_issue:
            return self.pod_issue
        if self.statefulset is None:
            return ResourceIssue("Creating", "the StatefulSet is being created")
        name, namespace = self.statefulset["metadata"]["name"], self.statefulset["metadata"].get("namespace")
        if self.lacks_pods:
            remedy = f"if this persists, see `kubectl -n {namespace} describe statefulset {name}`"
            return ResourceIssue(
                "PodMissing", f"the StatefulSet {name} has {len(self.pods)} of {self.replicas} Pods; {remedy}"
            )
        waiting = ", ".join(pod["metadata"]["name"] for pod in self.pods if not is_ready(pod))
        if self.delay:
            return ResourceIssue("Starting", self.delay)
        return restore_in_progress(self.pods) or ResourceIssue("Starting", f"{waiting} is not ready yet")
