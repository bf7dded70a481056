"""The scheduling types of Kubernetes' core/v1 API. Their structure is checked here, and their meaning by Kubernetes."""

from enum import StrEnum
from typing import Annotated, ClassVar

from pydantic import Field

from forebay.api.model import Items, Model
from forebay.api.rules import ClusterRule, Transition
from forebay.api.values import MAX_MAP_ENTRIES, Integer, PlainText, StringMap

Key = Annotated[str, PlainText(317)]
"""A Kubernetes label key, such as `example.com/zone`. The prefix before the slash has up to 253 characters."""
Word = Annotated[str, PlainText(253)]
Weight = Annotated[int, Integer(1, 100, "")]
Count = Annotated[int, Integer(1, 2**31 - 1, "")]
Labels = Annotated[dict[str, str], StringMap()]


VALUES_FIT_OPERATOR = ClusterRule(
    "(has(self.values) && self.values.size() > 0) != (self.operator == 'Exists' || self.operator == 'DoesNotExist')",
    "values",
    "must be empty for Exists and DoesNotExist, and set for the other operators",
)


class LabelOperator(StrEnum):
    """How a label selector compares a label with a list of values."""

    IN = "In"
    NOT_IN = "NotIn"
    EXISTS = "Exists"
    DOES_NOT_EXIST = "DoesNotExist"


class NodeOperator(StrEnum):
    """Operator of a node requirement."""

    IN = "In"
    NOT_IN = "NotIn"
    EXISTS = "Exists"
    DOES_NOT_EXIST = "DoesNotExist"
    GT = "Gt"
    LT = "Lt"


class LabelRequirement(Model):
    """A condition on a label."""

    transitions: ClassVar[tuple[Transition, ...]] = (VALUES_FIT_OPERATOR,)

    key: Key
    """Label key."""
    operator: LabelOperator
    """Relationship between the label and `values`."""
    values: Items[Word] = ()
    """The values to compare with."""


class LabelSelector(Model):
    """Selects the objects that meet all conditions."""

    match_labels: Labels | None = None
    """Labels that must have these values."""
    match_expressions: Annotated[Items[LabelRequirement], Field(max_length=MAX_MAP_ENTRIES)] = ()
    """Conditions that an object's labels must meet."""


class NodeRequirement(Model):
    """A condition on a label or field of a node."""

    transitions: ClassVar[tuple[Transition, ...]] = (VALUES_FIT_OPERATOR,)

    key: Key
    """Label key or field name."""
    operator: NodeOperator
    """Relationship between the label or field and `values`."""
    values: Items[Word] = ()
    """The values to compare with."""


class NodeSelectorTerm(Model):
    """Selects the nodes that meet all conditions."""

    match_expressions: Annotated[Items[NodeRequirement], Field(max_length=MAX_MAP_ENTRIES)] = ()
    """Conditions that a node's labels must meet."""
    match_fields: Annotated[Items[NodeRequirement], Field(max_length=MAX_MAP_ENTRIES)] = ()
    """Conditions that a node's fields, such as `metadata.name`, must meet."""


class NodeSelector(Model):
    """Selects the nodes that match any term."""

    node_selector_terms: Annotated[Items[NodeSelectorTerm], Field(min_length=1)]
    """Node selector terms, of which at least one must match."""


class PreferredNodes(Model):
    """Nodes that the scheduler prefers."""

    weight: Weight
    """Weight of this node preference. The scheduler favors nodes with a higher total weight."""
    preference: NodeSelectorTerm
    """Selector of the preferred nodes."""


class NodeAffinity(Model):
    """Rules for the nodes on which a pod must or should be scheduled."""

    required_during_scheduling_ignored_during_execution: NodeSelector | None = None
    """Selector of the nodes that the pod must run on."""
    preferred_during_scheduling_ignored_during_execution: Items[PreferredNodes] = ()
    """Nodes that the scheduler prefers for the pod."""


class PodAffinityTerm(Model):
    """Selects other pods, and the topology domain, such as a node or zone, that this pod should share or avoid."""

    topology_key: Key
    """The node label that defines a domain."""
    label_selector: LabelSelector | None = None
    """Selector of the pods that this term refers to."""
    namespaces: Items[Word] = ()
    """Names of the namespaces in which pods are selected."""
    namespace_selector: LabelSelector | None = None
    """Selector of the namespaces in which pods are selected."""
    match_label_keys: Items[Key] = ()
    """Labels whose values must equal those of this pod."""
    mismatch_label_keys: Items[Key] = ()
    """Labels whose values must differ from those of this pod."""


class WeightedPodAffinityTerm(Model):
    """A preferred pod affinity or anti-affinity rule, with its weight."""

    weight: Weight
    """Weight of this preference relative to the others."""
    pod_affinity_term: PodAffinityTerm
    """Pods and topology domain that this preference refers to."""


class PodAffinity(Model):
    """Rules that schedule a pod near other pods, or away from them for anti-affinity."""

    required_during_scheduling_ignored_during_execution: Items[PodAffinityTerm] = ()
    """Rules that a node must satisfy for the pod to be scheduled on it."""
    preferred_during_scheduling_ignored_during_execution: Items[WeightedPodAffinityTerm] = ()
    """Rules that the scheduler tries to satisfy, but may violate."""


class Affinity(Model):
    """Node affinity, pod affinity and pod anti-affinity, as in a Pod."""

    node_affinity: NodeAffinity | None = None
    """Node affinity rules, as in a Pod."""
    pod_affinity: PodAffinity | None = None
    """Pod affinity rules, as in a Pod."""
    pod_anti_affinity: PodAffinity | None = None
    """Pod anti-affinity rules, as in a Pod."""


class TolerationOperator(StrEnum):
    """Operator of a toleration."""

    EQUAL = "Equal"
    EXISTS = "Exists"


class TaintEffect(StrEnum):
    """Effect of a taint on pods that do not tolerate it."""

    ANY = ""
    NO_SCHEDULE = "NoSchedule"
    PREFER_NO_SCHEDULE = "PreferNoSchedule"
    NO_EXECUTE = "NoExecute"


class Toleration(Model):
    """Allows a pod on nodes with a matching taint."""

    transitions: ClassVar[tuple[Transition, ...]] = (
        ClusterRule(
            "self.?operator.orValue('') == 'Exists' ? self.?value.orValue('') == '' : self.?key.orValue('') != ''",
            "operator",
            "must be Exists without a key, and Equal with a value",
        ),
        ClusterRule(
            "!has(self.tolerationSeconds) || self.?effect.orValue('') == 'NoExecute'",
            "tolerationSeconds",
            "needs the effect NoExecute",
        ),
    )

    key: Key | None = None
    """Key of the node taint to tolerate. Default: any."""
    operator: TolerationOperator | None = None
    """Relationship between the taint's value and `value`. Default: `Equal`."""
    value: Word | None = None
    """The value of the taint."""
    effect: TaintEffect | None = None
    """The effect of the taint. Default: any."""
    toleration_seconds: Annotated[int, Integer(0, 2**31 - 1, "seconds")] | None = None
    """Time for which the pod stays on a node with a `NoExecute` taint. Default: forever."""


class UnsatisfiableAction(StrEnum):
    """Action taken on a pod that would violate a spread constraint."""

    DO_NOT_SCHEDULE = "DoNotSchedule"
    SCHEDULE_ANYWAY = "ScheduleAnyway"


class InclusionPolicy(StrEnum):
    """Whether a topology spread constraint honors or ignores node affinity or node taints."""

    HONOR = "Honor"
    IGNORE = "Ignore"


class TopologySpreadConstraint(Model):
    """Spreads pods over topology domains."""

    max_skew: Count
    """Maximum allowed difference between the pod counts of two topology domains, such as zones."""
    topology_key: Key
    """The node label that defines a domain."""
    when_unsatisfiable: UnsatisfiableAction
    """Action when scheduling a pod would exceed `maxSkew`."""
    label_selector: LabelSelector | None = None
    """The pods to count. Default: those of this resource."""
    match_label_keys: Items[Key] = ()
    """Labels whose values must equal those of this pod."""
    min_domains: Count | None = None
    """Minimum number of topology domains, such as zones, to spread the pods over."""
    node_affinity_policy: InclusionPolicy | None = None
    """Whether only nodes that match the pod's node affinity count."""
    node_taints_policy: InclusionPolicy | None = None
    """Whether only nodes whose taints the pod tolerates count."""
