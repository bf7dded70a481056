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
    """Default settings that control on which nodes pods are scheduled, in the format of a Kubernetes pod spec."""

    node_selector: dict[str, str] = Field(default_factory=dict)
    tolerations: Items[dict[str, Any]] = ()
    affinity: dict[str, Any] = Field(default_factory=dict)
    priority_class_name: str = ""
    """The pods' PriorityClass. Empty selects the cluster's default."""


class PodSettings(Placement):
    """Defaults for the pods of services or of managed Valkeys."""

    resources: dict[str, Any] = Field(default_factory=dict)
    """The default resource requests and limits of the pods.

    For most kinds, the operator derives the memory values from the resource's spec instead.
    """
    topology_spread: Items[dict[str, Any]] = ()
    """Topology spread constraints. A missing `labelSelector` selects all Forebay pods of the same kind."""
    storage_class: str = ""
    """Storage class of new volumes. Empty selects the cluster's default."""


class SparkSettings(Placement):
    """Defaults for Compaction runs."""

    image: Image | None = None
    """The image with Spark and Forebay's jobs. If omitted, each Compaction must name one."""
    version: Annotated[str, Text(r"^[0-9]+\.[0-9]+\.[0-9]+$", "a three-part version, e.g. 4.3.0", 20)] = "4.3.0"
    """The version of Spark in the image that `image` names."""
    service_account: Name = "forebay-spark"
    """The name of the service account with which Spark drivers create executors.

    It applies in the namespaces that the operator's `namespaces` setting lists.
    """
    cluster_role: str = "forebay-spark"
    """The ClusterRole that Spark drivers get in namespaces that the `namespaces` setting does not list.

    In those namespaces, the operator creates a service account for each Compaction that runs as a SparkApplication, and
    binds it to this role.
    """


class Monitoring(Model):
    """Prometheus integration."""

    service_monitor: Flag = True
    """Whether to create a ServiceMonitor for each service, if that CRD is installed."""
    labels: dict[str, str] = Field(default_factory=dict)
    """Labels by which Prometheus selects ServiceMonitors."""


class NetworkPolicySettings(Model):
    """The sources that may connect to the ports of services, as lists of NetworkPolicy peers."""

    clients: Items[dict[str, Any]] | None = None
    """The peers that may reach unexposed client ports, besides Forebay's pods and the namespaces that a service names.

    None admits the service's own namespace.
    """
    metrics: Items[dict[str, Any]] | None = None
    """The peers that may reach the health and metrics ports, besides Forebay's own pods.

    None admits the service's own namespace, and the namespace `monitoring`.
    """
    operator: Items[dict[str, Any]] = ()
    """The peers that select the operator's own pods, which may reach all client and metrics ports."""


class Settings(Model):
    """The operator's configuration, and defaults for all services."""

    namespaces: Items[Namespace] = ()
    """The namespaces whose resources are reconciled and whose Secrets are accessible."""
    cluster_wide: Flag = False
    """Whether to watch resources in all namespaces.

    A resource in a namespace that the operator does not manage then gets the condition reason NamespaceNotAllowed.
    """
    all_namespaces: Flag = False
    """Whether to reconcile unlisted namespaces too, with cluster-wide access to Secrets."""
    image: Image
    """The container image of the services."""
    pod_security_context: PodSecurityContext | None = None
    """The default user and groups for pods, used if their resource specifies none.

    Without this setting, pods run as user and group 10001.
    """
    log_level: Literal["debug", "info", "warning", "error"] | None = None
    """The log level of the services, backups and purges, unless their `spec.pod.env` sets one."""
    service: PodSettings = PodSettings()
    valkey: PodSettings = PodSettings()
    spark: SparkSettings = SparkSettings()
    monitoring: Monitoring = Monitoring()
    network_policy: NetworkPolicySettings = NetworkPolicySettings()
    leader_election: Flag = False
    """Whether replicas elect a leader through a Lease, while the others stand by."""

    @property
    def watches_cluster(self) -> bool:
        """Whether the operator watches each kind across the whole cluster, instead of in each listed namespace."""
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
        raise SettingsFileError("\n".join(f"{path}: {item}" for item in violations(error, Settings))) from None
    if not settings.namespaces and not settings.all_namespaces:
        raise SettingsFileError(f"{path}: namespaces: is empty; list the namespaces to reconcile")
    return settings
