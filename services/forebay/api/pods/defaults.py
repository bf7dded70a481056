"""The chart's defaults for the pods that `kubectl forebay` creates, in the form of the operator's settings."""

from collections.abc import Mapping

from forebay.api.pods.builder import PodBase
from forebay.api.pods.fields import Body
from forebay.api.v1alpha1.workload import PodSecurityContext

ANNOTATION = "forebay.dev/pod-defaults"
"""The annotation that carries the chart's pod defaults on the Secret of a StoreUser from another namespace.

`kubectl forebay` reads them there, because such users cannot read the operator's settings.
"""


def default_base(settings: Body, labels: Mapping[str, str]) -> PodBase:
    """Return base settings for a pod, with the image pull policy, scheduling and user IDs of Forebay's services."""
    identity = settings.get("podSecurityContext")
    return PodBase(
        labels=labels,
        selector=labels,
        placement=settings.get("service", {}),
        identity=None if identity is None else PodSecurityContext.model_validate(identity),
        pull_policy=settings["image"].get("pullPolicy", "IfNotPresent"),
        pull_secrets=settings["image"].get("pullSecrets", ()),
    )
