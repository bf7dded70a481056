"""The operator's settings, read from a YAML file that the chart renders."""

import os
from pathlib import Path
from typing import Annotated, Any, Literal

import yaml
from pydantic import Field, ValidationError

from forebay.api.model import Items, Model
from forebay.api.v1alpha1.metadata import LABEL, Name
from forebay.api.v1alpha1.workload import PodSecurityContext
from forebay.api.values import Flag, Text
from forebay.api.violations import violations
from forebay_operator.errors import SettingsFileError

Namespace = Annotated[str, Text(f"^{LABEL}$", "an RFC 1123 label, e.g. default")]


class Image(Model):
    """A container image and its pull options."""

    name: Annotated[str, Text(r"^\S+$", "a container image name, e.g. forebay.example/service:1.0", 512)]
    """The image name, with tag or digest."""
    pull_policy: Literal["Always", "IfNotPresent", "Never"] = "IfNotPresent"
    pull_secrets: Items[Name] = ()
    """Names of registry Secrets in the services' namespaces."""


class Placement(Model):
    """Default scheduling fields for pods, in Kubernetes' format."""

    node_selector: dict[str, str] = Field(default_factory=dict)
    tolerations: Items[dict[str, Any]] = ()
    affinity: dict[str, Any] = Field(default_factory=dict)
    priority_class_name: str = ""
    """Empty selects the cluster's default."""


class PodSettings(Placement):
    """Defaults for the pods of services or of managed Valkeys."""

    resources: dict[str, Any] = Field(default_factory=dict)
    """Requests and limits."""
    topology_spread: Items[dict[str, Any]] = ()
    """Topology spread constraints. A missing `labelSelector` defaults to the pods' own labels."""
    storage_class: str = ""
    """Storage class of new volumes. Empty selects the cluster's default."""


class SparkSettings(Placement):
    """Defaults for Compaction runs."""

    image: Image | None = None
    """The image with Spark and Forebay's jobs. If omitted, each Compaction must name one."""
    version: Annotated[str, Text(r"^[0-9]+\.[0-9]+\.[0-9]+$", "a three-part version, e.g. 4.3.0", 20)] = "4.3.0"
    """The Spark version in that image."""
    service_account: Name = "forebay-spark"
    """The service account, in each of `namespaces`, with which drivers create executors."""
    cluster_role: str = "forebay-spark"
    """The role of drivers in other namespaces, where each Compaction gets its own service account."""


class Monitoring(Model):
    """Prometheus integration."""

    service_monitor: Flag = True
    """Whether to create a ServiceMonitor for each service, if that CRD is installed."""
    labels: dict[str, str] = Field(default_factory=dict)
    """Labels by which Prometheus selects ServiceMonitors."""


class NetworkPolicySettings(Model):
    """Who may reach the ports of services, as the peers of a NetworkPolicy. None keeps the ports open."""

    clients: Items[dict[str, Any]] | None = None
    """Those who may reach the client ports that are not exposed."""
    metrics: Items[dict[str, Any]] | None = None
    """Those who may reach the health and metrics ports."""
    operator: Items[dict[str, Any]] = ()
    """The operator's own pods, which every narrowed port admits."""


class Settings(Model):
    """The operator's configuration, and defaults for all services."""

    namespaces: Items[Namespace] = ()
    """The namespaces whose resources are reconciled and whose Secrets are accessible."""
    cluster_wide: Flag = False
    """Whether to watch all namespaces, and report NamespaceNotAllowed on resources in unlisted ones."""
    all_namespaces: Flag = False
    """Whether to reconcile unlisted namespaces too, with cluster-wide access to Secrets."""
    image: Image
    """The container image of the services."""
    pod_security_context: PodSecurityContext | None = None
    """The user and groups of pods whose resource sets none. Default: user and group 10001."""
    service: PodSettings = PodSettings()
    valkey: PodSettings = PodSettings()
    spark: SparkSettings = SparkSettings()
    monitoring: Monitoring = Monitoring()
    network_policy: NetworkPolicySettings = NetworkPolicySettings()
    leader_election: Flag = False
    """Whether replicas elect a leader through a Lease, while the others stand by."""

    @property
    def watches_cluster(self) -> bool:
        """Whether the operator's role allows one watch per kind for all namespaces."""
        return self.cluster_wide or self.all_namespaces

    def manages(self, namespace: str) -> bool:
        """Return whether the resources of a namespace are reconciled."""
        return self.all_namespaces or namespace in self.namespaces


def pods_use_ipv6() -> bool:
    """Return whether IPv6 is the cluster's first address family, judging by the operator's own pod."""
    return ":" in os.environ.get("POD_IP", "")


def read_settings(path: Path) -> Settings:
    """Read and validate a settings file. Raises `SettingsFileError`, which lists every error."""
    try:
        value = yaml.safe_load(path.read_text(encoding="utf-8"))
    except OSError as error:
        raise SettingsFileError(f"{path}: cannot be read: {error.strerror}; check --settings") from error
    except (yaml.YAMLError, UnicodeDecodeError) as error:
        raise SettingsFileError(f"{path}: is not valid YAML: {error}") from error
    try:
        settings = Settings.model_validate(value, by_name=False)
    except ValidationError as error:
        # Not chained: pydantic's text would say the same again.
        raise SettingsFileError("\n".join(f"{path}: {each}" for each in violations(error, Settings))) from None
    if not settings.namespaces and not settings.all_namespaces:
        raise SettingsFileError(f"{path}: namespaces: is empty; list the namespaces to reconcile")
    return settings
