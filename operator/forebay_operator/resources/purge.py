"""Builds the Job that deletes a deleted service's keys from a Spill."""

from collections.abc import Iterator
from typing import Any

from forebay.api.pods.builder import build_pod
from forebay.api.pods.container import ContainerSpec, Volume, secret_volume
from forebay.api.v1alpha1 import Spill
from forebay.api.v1alpha1.spill import PemSource, Persistence
from forebay.api.v1alpha1.workload import PodOptions
from forebay_operator.body import Body
from forebay_operator.resources.names import SpillNames
from forebay_operator.resources.ownership import owned
from forebay_operator.resources.pod_spec import pod_base, with_cpu_limit
from forebay_operator.settings import Settings
from forebay_operator.valkey_secret import URL

ROLE = "purge"
SECRET = "/etc/forebay/spill"  # noqa: S105 a directory
RESOURCES = {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"memory": "256Mi"}}
MAX_ATTEMPTS = 5
DEADLINE_SECONDS = 900
TTL_SECONDS = 600
"""Seconds for which a finished purge Job is kept for inspection before Kubernetes deletes it.

If the Job failed, the operator then creates it again.
"""


def purge_job(spill: Spill, kind: str, uid: str, settings: Settings) -> Body:
    """Build the Job that removes a deleted service's Redis keys from a Spill.

    Jobs are immutable, so create the result once and never apply it again.
    """
    base = pod_base(spill, ROLE, settings, settings.service)
    template = build_pod(base, spill.spec.purge_pod or _server_options(spill), process(spill, kind, uid, settings))
    template["spec"]["restartPolicy"] = "Never"
    spec: dict[str, Any] = {
        "backoffLimit": MAX_ATTEMPTS - 1,
        "activeDeadlineSeconds": DEADLINE_SECONDS,
        "ttlSecondsAfterFinished": TTL_SECONDS,
        "podFailurePolicy": {"rules": [ignore_disruptions()]},
        "template": template,
    }
    return owned(spill, ROLE, "batch/v1", "Job", SpillNames.of(spill).purge(uid), spec=spec)


def _server_options(spill: Spill) -> PodOptions:
    """Return the default pod options for the Job that deletes a removed service's keys from a Spill.

    If the Spill has a managed Valkey, they are copied from its pod options. Only those that a cluster's admission
    policies may require are copied, such as labels and the security context.
    """
    own = spill.spec.managed.pod if spill.spec.managed else None
    shared = ("labels", "annotations", "securityContext", "resources", "serviceAccountName")
    return PodOptions.model_validate(
        {name: value for name, value in (own or PodOptions()).given().items() if name in shared}
    )


def ignore_disruptions() -> Body:
    """Build a rule for a Job's `podFailurePolicy`, so that an evicted pod does not count as a failure."""
    return {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}


def process(spill: Spill, kind: str, uid: str, settings: Settings) -> ContainerSpec:
    """Return the container spec of the Job that removes a deleted service's Redis keys from a Spill."""
    url, volumes = server(spill)
    return ContainerSpec(
        name=ROLE,
        image=settings.image.name,
        command=("forebay", "spill", "purge", kind.lower(), uid, "--yes", *url),
        volumes=volumes,
        resources=with_cpu_limit(RESOURCES, settings),
    )


def server(spill: Spill) -> tuple[tuple[str, ...], tuple[Volume, ...]]:
    """Return the command-line arguments and Secret volumes that a purge Job needs to connect to the Spill (Redis)."""
    arguments, volumes = _url(spill)
    options = ["persistence=optional"] if spill.spec.persistence is Persistence.OPTIONAL else []
    for option, name, source in _certificates(spill):
        directory, reference = f"{SECRET}-{name}", source.secret_ref
        volumes += (secret_volume(f"spill-{name}", directory, reference.name, {reference.key: f"{name}.pem"}),)
        options.append(f"{option}={directory}/{name}.pem")
    return (*arguments, "--url-options", "&".join(options)) if options else arguments, volumes


def _certificates(spill: Spill) -> Iterator[tuple[str, str, PemSource]]:
    """Yield one tuple for each TLS file needed to connect to the Spill (Redis).

    It has the Redis URL option for the file, a short name for it, and the Secret key that contains it.
    """
    tls = spill.spec.tls
    if tls and tls.authorities_from:
        yield "ssl_ca_certs", "ca", tls.authorities_from
    if tls and tls.client:
        yield "ssl_certfile", "certificate", tls.client.certificate_from
        yield "ssl_keyfile", "key", tls.client.key_from


def _url(spill: Spill) -> tuple[tuple[str, str], tuple[Volume, ...]]:
    """Return the command-line option that gives a purge Job the Spill's Redis URL, and any volume that it needs.

    A URL from a Secret is mounted as a file, so that its password does not appear on the command line.
    """
    if spill.spec.url:
        return ("--url", spill.spec.url), ()
    source = spill.spec.url_from
    secret, key = (source.secret_ref.name, source.secret_ref.key) if source else (SpillNames.of(spill).valkey, URL)
    return ("--url-file", f"{SECRET}/{URL}"), (secret_volume("spill", SECRET, secret, {key: URL}),)
