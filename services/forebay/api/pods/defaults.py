"""The chart's defaults for the pods that `kubectl forebay` creates, in the form of the operator's settings."""

from collections.abc import Mapping

from forebay.api.pods.builder import PodBase
from forebay.api.pods.fields import Body
from forebay.api.v1alpha1.workload import PodSecurityContext

ANNOTATION = "forebay.dev/pod-defaults"
"""On the Secret of a team's StoreUser: those defaults as JSON, since a team cannot read the operator's settings."""


def default_base(settings: Body, labels: Mapping[str, str]) -> PodBase:
    """Describe a pod that is pulled, placed and identified like those of services."""
    identity = settings.get("podSecurityContext")
    return PodBase(
        labels=labels,
        selector=labels,
        placement=settings.get("service", {}),
        identity=None if identity is None else PodSecurityContext.model_validate(identity),
        pull_policy=settings["image"].get("pullPolicy", "IfNotPresent"),
        pull_secrets=settings["image"].get("pullSecrets", ()),
    )
