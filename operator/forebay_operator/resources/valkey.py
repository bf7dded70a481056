"""Builds the Valkey of a managed Spill: a single server that persists to its volume."""

from collections.abc import Collection
from dataclasses import replace

from forebay.api.pods.builder import build_pod
from forebay.api.pods.container import ContainerSpec, Port, Volume, secret_volume
from forebay.api.v1alpha1 import ManagedSpill, Spill
from forebay.api.v1alpha1.workload import PodOptions
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY
from forebay.common.sizes import MEBIBYTE
from forebay.runtime.aof_repair import STRICT_LOADING, with_repair
from forebay_operator.body import Body
from forebay_operator.resources.body import with_memory
from forebay_operator.resources.names import VALKEY_PORT, VALKEY_TLS_PORT, SpillNames
from forebay_operator.resources.network import (
    MANAGED_PODS,
    PASS_THROUGH,
    ingress_rule,
    network_policy,
    service,
    service_port,
)
from forebay_operator.resources.pod_spec import pod_base
from forebay_operator.resources.probes import tcp_probes
from forebay_operator.resources.workload import VOLUME, stateful_set
from forebay_operator.settings import Settings
from forebay_operator.valkey_secret import VALKEY_CONF, Transport

ROLE = "valkey"
CONFIG, DATA = "/etc/forebay/valkey", "/data"
TLS = "/etc/forebay/tls"
PORT_NAMES = {Transport.PLAIN: "valkey", Transport.TLS: "tls"}
PROXY_MEMORY_REQUEST = 64 * MEBIBYTE
PROXY_MEMORY_LIMIT = 256 * MEBIBYTE
GRACE_SECONDS = 60
"""Termination grace period in seconds, in which the Valkey flushes its data and exits."""


def valkey_objects(
    spill: Spill, password_hash: str, settings: Settings, transports: Collection[Transport] = (Transport.PLAIN,)
) -> list[Body]:
    """Return all objects of a managed Valkey except its Secret, in the order to apply them.

    `password_hash` is the password's `digest`: the server reads the password only at startup, so a new one must restart
    it. A single server gets no disruption budget. Raises `ValueError` if the Spill is not managed.
    """
    if spill.spec.managed is None:
        raise ValueError(f"Spill {spill.metadata.name} is not managed")
    name = SpillNames.of(spill).valkey
    ports = []
    if Transport.PLAIN in transports:
        ports.append(service_port(PORT_NAMES[Transport.PLAIN], VALKEY_PORT, "redis"))
    if Transport.TLS in transports:
        ports.append(service_port(PORT_NAMES[Transport.TLS], VALKEY_TLS_PORT, PASS_THROUGH))
    return [
        service(spill, ROLE, name, ports),
        network_policy(spill, ROLE, name, [ingress_rule(port["port"], MANAGED_PODS) for port in ports]),
        valkey_set(spill, spill.spec.managed, password_hash, settings, transports),
    ]


def valkey_set(
    spill: Spill, managed: ManagedSpill, password_hash: str, settings: Settings, transports: Collection[Transport]
) -> Body:
    """Build the Valkey's StatefulSet."""
    name = SpillNames.of(spill).valkey
    server, options = process(spill, managed, settings), managed.pod or PodOptions()
    if Transport.PLAIN not in transports:
        # The kubelet cannot probe loopback.
        server = replace(server, command=(*server.command, "--bind", "127.0.0.1"), ports={}, probes={})
    proxies = [tls_proxy(spill, settings)] if Transport.TLS in transports else []
    base = pod_base(spill, ROLE, settings, settings.valkey, password=password_hash)
    if proxies:
        base = replace(base, annotations={**base.annotations, "kubectl.kubernetes.io/default-container": ROLE})
    template = build_pod(base, options, server, beside=proxies)
    template["spec"] |= {"terminationGracePeriodSeconds": GRACE_SECONDS}
    return stateful_set(
        spill,
        ROLE,
        name,
        service=name,
        template=template,
        storage=managed.volume_size,
        storage_class=managed.storage_class_name or settings.valkey.storage_class,
    )


def process(spill: Spill, managed: ManagedSpill, settings: Settings) -> ContainerSpec:
    """Return the spec of the container that runs the Valkey server of a managed Spill."""
    secret = SpillNames.of(spill).valkey
    return ContainerSpec(
        name=ROLE,
        image=managed.image or settings.image.name,
        command=command(spill, managed),
        volumes=(
            secret_volume("config", CONFIG, secret, {VALKEY_CONF: VALKEY_CONF}),
            Volume(VOLUME, DATA),
        ),
        resources=resources(managed, settings.valkey.resources),
        ports={PORT_NAMES[Transport.PLAIN]: Port(VALKEY_PORT)},
        probes=tcp_probes(PORT_NAMES[Transport.PLAIN]),
    )


def tls_proxy(spill: Spill, settings: Settings) -> ContainerSpec:
    """Describe the container that terminates TLS. It always uses Forebay's image, even if the Valkey has another."""
    name = PORT_NAMES[Transport.TLS]
    files = {key: key for key in (CHAIN, KEY, AUTHORITIES)}
    return ContainerSpec(
        name=name,
        image=settings.image.name,
        command=("forebay", "spill", "tls-proxy", TLS, str(VALKEY_TLS_PORT), str(VALKEY_PORT)),
        volumes=(secret_volume(name, TLS, SpillNames.of(spill).valkey, files),),
        resources=with_memory(settings.valkey.resources, PROXY_MEMORY_REQUEST, PROXY_MEMORY_LIMIT),
        ports={name: Port(VALKEY_TLS_PORT)},
        probes=tcp_probes(name),
    )


def serves(pod: Body, transport: Transport) -> bool:
    """Return whether a Valkey pod has a container port for the given connection type, plain or TLS."""
    ports = (port["name"] for container in pod["spec"]["containers"] for port in container.get("ports", ()))
    return PORT_NAMES[transport] in ports


def command(spill: Spill, managed: ManagedSpill) -> tuple[str, ...]:
    """Return the command line of a Spill's Valkey server.

    The server never evicts keys, and records every write in an append-only file.
    """
    options = {
        "dir": DATA,
        "port": str(VALKEY_PORT),
        "appendonly": "yes",
        "appendfsync": spill.spec.managed_appendfsync,
        "save": "",
        "maxmemory": str(managed.memory),
        "maxmemory-policy": "noeviction",
        **STRICT_LOADING,
    }
    texts = (text for option, value in options.items() for text in (f"--{option}", value))
    return with_repair(("valkey-server", f"{CONFIG}/{VALKEY_CONF}", *texts), DATA)


def resources(managed: ManagedSpill, wanted: Body) -> Body:
    """Return the Kubernetes resource requests and limits for the Valkey container of a managed Spill.

    They allow more memory than the data needs. The extra memory covers the server itself, its client connections, and
    the pages that are copied while it rewrites the append-only file.
    """
    own = 64 * MEBIBYTE
    return with_memory(wanted, managed.memory * 5 // 4 + own, managed.memory * 2 + own)
