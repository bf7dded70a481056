"""The scheduling types of Kubernetes' core/v1 API. Their structure is checked here, and their meaning by Kubernetes."""

from enum import StrEnum
from typing import Annotated

from forebay.api.model import Items, Model
from forebay.api.values import PlainText, StringMap, Whole

Key = Annotated[str, PlainText(317)]
"""A label key: a prefix of up to 253 characters, a slash and a name."""
Word = Annotated[str, PlainText(253)]
Weight = Annotated[int, Whole(1, 100, "")]
Count = Annotated[int, Whole(1, 2**31 - 1, "")]
Labels = Annotated[dict[str, str], StringMap()]


class LabelOperator(StrEnum):
    """How a label is compared with values."""

    IN = "In"
    NOT_IN = "NotIn"
    EXISTS = "Exists"
    DOES_NOT_EXIST = "DoesNotExist"


class NodeOperator(StrEnum):
    """How a node's label or field is compared with values."""

    IN = "In"
    NOT_IN = "NotIn"
    EXISTS = "Exists"
    DOES_NOT_EXIST = "DoesNotExist"
    GT = "Gt"
    LT = "Lt"


class LabelRequirement(Model):
    """A condition on a label."""

    key: Key
    """The label."""
    operator: LabelOperator
    """The comparison."""
    values: Items[Word] = ()
    """The values to compare with."""


class LabelSelector(Model):
    """Selects the objects that meet all conditions."""

    match_labels: Labels | None = None
    """Labels that must have these values."""
    match_expressions: Items[LabelRequirement] = ()
    """Conditions on labels."""


class NodeRequirement(Model):
    """A condition on a label or field of a node."""

    key: Key
    """The label or field."""
    operator: NodeOperator
    """The comparison."""
    values: Items[Word] = ()
    """The values to compare with."""


class NodeSelectorTerm(Model):
    """Selects the nodes that meet all conditions."""

    match_expressions: Items[NodeRequirement] = ()
    """Conditions on labels."""
    match_fields: Items[NodeRequirement] = ()
    """Conditions on fields."""


class NodeSelector(Model):
    """Selects the nodes that match any term."""

    node_selector_terms: Items[NodeSelectorTerm]
    """The alternatives."""


class PreferredNodes(Model):
    """Nodes that the scheduler prefers."""

    weight: Weight
    """The strength of the preference."""
    preference: NodeSelectorTerm
    """The nodes."""


class NodeAffinity(Model):
    """Rules about nodes."""

    required_during_scheduling_ignored_during_execution: NodeSelector | None = None
    """Nodes that the pod must run on."""
    preferred_during_scheduling_ignored_during_execution: Items[PreferredNodes] = ()
    """Nodes that it should run on."""


class PodAffinityTerm(Model):
    """The topology domains in which certain pods run."""

    topology_key: Key
    """The node label that defines a domain."""
    label_selector: LabelSelector | None = None
    """The pods."""
    namespaces: Items[Word] = ()
    """Their namespaces, by name."""
    namespace_selector: LabelSelector | None = None
    """Their namespaces, by label."""
    match_label_keys: Items[Key] = ()
    """Labels whose values must equal those of this pod."""
    mismatch_label_keys: Items[Key] = ()
    """Labels whose values must differ from those of this pod."""


class WeightedPodAffinityTerm(Model):
    """A preference about other pods."""

    weight: Weight
    """The strength of the preference."""
    pod_affinity_term: PodAffinityTerm
    """The pods and their domains."""


class PodAffinity(Model):
    """Rules about other pods."""

    required_during_scheduling_ignored_during_execution: Items[PodAffinityTerm] = ()
    """Rules that must hold."""
    preferred_during_scheduling_ignored_during_execution: Items[WeightedPodAffinityTerm] = ()
    """Rules that should hold."""


class Affinity(Model):
    """Scheduling rules."""

    node_affinity: NodeAffinity | None = None
    """Nodes to run on."""
    pod_affinity: PodAffinity | None = None
    """Pods to run near."""
    pod_anti_affinity: PodAffinity | None = None
    """Pods to keep away from."""


class TolerationOperator(StrEnum):
    """How a taint's value is compared."""

    EQUAL = "Equal"
    EXISTS = "Exists"


class TaintEffect(StrEnum):
    """What a taint does to pods that do not tolerate it."""

    ANY = ""
    NO_SCHEDULE = "NoSchedule"
    PREFER_NO_SCHEDULE = "PreferNoSchedule"
    NO_EXECUTE = "NoExecute"


class Toleration(Model):
    """Allows a pod on nodes with a matching taint."""

    key: Key | None = None
    """The key of the taint. Default: any."""
    operator: TolerationOperator | None = None
    """The comparison. Default: `Equal`."""
    value: Word | None = None
    """The value of the taint."""
    effect: TaintEffect | None = None
    """The effect of the taint. Default: any."""
    toleration_seconds: Annotated[int, Whole(0, 2**31 - 1, "seconds")] | None = None
    """How long the pod stays on a node with a `NoExecute` taint. Default: forever."""


class UnsatisfiableAction(StrEnum):
    """What happens to a pod that would violate a spread constraint."""

    DO_NOT_SCHEDULE = "DoNotSchedule"
    SCHEDULE_ANYWAY = "ScheduleAnyway"


class InclusionPolicy(StrEnum):
    """Whether a property of nodes limits the domains of a spread constraint."""

    HONOR = "Honor"
    IGNORE = "Ignore"


class TopologySpreadConstraint(Model):
    """Spreads pods over topology domains."""

    max_skew: Count
    """The largest difference between the numbers of pods in two domains."""
    topology_key: Key
    """The node label that defines a domain."""
    when_unsatisfiable: UnsatisfiableAction
    """What happens to a pod that would exceed the skew."""
    label_selector: LabelSelector | None = None
    """The pods to count. Default: those of this resource."""
    match_label_keys: Items[Key] = ()
    """Labels whose values must equal those of this pod."""
    min_domains: Count | None = None
    """The minimum number of domains."""
    node_affinity_policy: InclusionPolicy | None = None
    """Whether only nodes that match the pod's node affinity count."""
    node_taints_policy: InclusionPolicy | None = None
    """Whether only nodes whose taints the pod tolerates count."""
