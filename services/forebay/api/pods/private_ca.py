"""Makes a pod's containers trust private certificate authorities (CAs).

TLS libraries read only one CA file, so an init container merges the private CAs with those of the system.
"""

from collections.abc import Sequence
from dataclasses import replace
from inspect import getsource

from forebay.api.pods import trust_store
from forebay.api.pods.container import ContainerSpec, Volume, secret_volume
from forebay.api.v1alpha1.workload import CaSource, PodOptions

CONTAINER = "private-ca"
PYTHON = "/opt/forebay/bin/python"
"""The path of the Python interpreter in Forebay's service image and Spark image."""
BUNDLES = Volume("ca-bundles", "/etc/forebay/ca-bundles", {"emptyDir": {"sizeLimit": "16Mi"}})
JAVA_OPTIONS = "JDK_JAVA_OPTIONS"


def merging_container(main: ContainerSpec, sources: Sequence[CaSource]) -> ContainerSpec:
    """Describe the init container that merges the private CAs with those of the system.

    It gets the main container's requests and limits, so that it satisfies the same quotas without making the pod any
    larger.
    """
    volumes = [_source_volume(f"ca-{number}", source) for number, source in enumerate(sources)]
    files = (f"{volume.path}/{source.reference.key}" for volume, source in zip(volumes, sources, strict=True))
    command = (PYTHON, "-c", getsource(trust_store), BUNDLES.path, *files)
    return ContainerSpec(CONTAINER, main.image, command, (BUNDLES, *volumes), main.resources, reports_errors=True)


def trusting(container: ContainerSpec, options: PodOptions) -> ContainerSpec:
    """Return a copy of a container that trusts the CA bundle which the pod's init container writes.

    Python, Arrow, obstore and deltalake find the bundle through `SSL_CERT_FILE`, and Java through a JVM option.
    """
    variables = {**container.variables, "SSL_CERT_FILE": f"{BUNDLES.path}/{trust_store.PEM_FILE}"}
    if container.runs_java:
        store = f"-Djavax.net.ssl.trustStore={BUNDLES.path}/{trust_store.JAVA_FILE}"
        variables[JAVA_OPTIONS] = f"{store} {options.variables.get(JAVA_OPTIONS, '')}".rstrip()
    return replace(container, variables=variables, volumes=(*container.volumes, replace(BUNDLES, read_only=True)))


def _source_volume(name: str, source: CaSource) -> Volume:
    """Describe the volume that mounts a private CA from a Secret or ConfigMap.

    The volume is optional, so that the init container reports a missing key. Otherwise the kubelet would just keep
    waiting.
    """
    reference = source.reference
    path = f"/etc/forebay/{name}/{reference.name}"
    if source.secret_ref:
        return secret_volume(name, path, reference.name, {reference.key: reference.key}, optional=True)
    items = [{"key": reference.key, "path": reference.key}]
    return Volume(name, path, {"configMap": {"name": reference.name, "items": items, "optional": True}}, read_only=True)
