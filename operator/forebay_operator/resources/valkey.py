"""Builds the Valkey of a managed Spill: a single server that persists to its volume."""

from forebay.api.pods.builder import build_pod
from forebay.api.pods.container import ContainerSpec, Port, Volume, secret_volume
from forebay.api.v1alpha1 import ManagedSpill, Spill
from forebay.api.v1alpha1.workload import PodOptions
from forebay.runtime.aof_repair import STRICT_LOADING, with_repair
from forebay.util.sizes import MEBIBYTE
from forebay_operator.body import Body
from forebay_operator.resources.body import with_memory
from forebay_operator.resources.names import VALKEY_PORT, SpillNames
from forebay_operator.resources.network import MANAGED_PODS, ingress_rule, network_policy, service, service_port
from forebay_operator.resources.pod_spec import pod_base
from forebay_operator.resources.probes import tcp_probes
from forebay_operator.resources.workload import VOLUME, stateful_set
from forebay_operator.settings import Settings
from forebay_operator.valkey_secret import VALKEY_CONF

ROLE = "valkey"
CONFIG, DATA = "/etc/forebay/valkey", "/data"
GRACE_SECONDS = 60
"""Time for the server to flush its data and exit."""


def valkey_objects(spill: Spill, password_hash: str, settings: Settings) -> list[Body]:
    """Return all objects of a managed Valkey except its Secret, in the order to apply them.

    `password_hash` is the password's `digest`: the server reads the password only at startup, so a new one must restart
    it. A single server gets no disruption budget. Raises `ValueError` if the Spill is not managed.
    """
    if spill.spec.managed is None:
        raise ValueError(f"Spill {spill.metadata.name} is not managed")
    name = SpillNames.of(spill).valkey
    return [
        service(spill, ROLE, name, [service_port("valkey", VALKEY_PORT, "redis")]),
        network_policy(spill, ROLE, name, [ingress_rule(VALKEY_PORT, MANAGED_PODS)]),
        valkey_set(spill, spill.spec.managed, password_hash, settings),
    ]


def valkey_set(spill: Spill, managed: ManagedSpill, password_hash: str, settings: Settings) -> Body:
    """Build the Valkey's StatefulSet."""
    name = SpillNames.of(spill).valkey
    server, options = process(spill, managed, settings), managed.pod or PodOptions()
    template = build_pod(pod_base(spill, ROLE, settings, settings.valkey, password=password_hash), options, server)
    template["spec"] |= {"terminationGracePeriodSeconds": GRACE_SECONDS}
    return stateful_set(
        spill,
        ROLE,
        name,
        service=name,
        template=template,
        storage=managed.storage,
        storage_class=managed.storage_class_name or settings.valkey.storage_class,
    )


def process(spill: Spill, managed: ManagedSpill, settings: Settings) -> ContainerSpec:
    """Describe the Valkey container."""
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
        ports={"valkey": Port(VALKEY_PORT)},
        probes=tcp_probes("valkey"),
    )


def command(spill: Spill, managed: ManagedSpill) -> tuple[str, ...]:
    """Return the server's command line: no eviction, and every write goes to an append-only file."""
    options = {
        "dir": DATA,
        "port": str(VALKEY_PORT),
        "appendonly": "yes",
        "appendfsync": spill.spec.durability.value,
        "save": "",
        "maxmemory": str(managed.memory),
        "maxmemory-policy": "noeviction",
        **STRICT_LOADING,
    }
    texts = (text for option, value in options.items() for text in (f"--{option}", value))
    return with_repair(("valkey-server", f"{CONFIG}/{VALKEY_CONF}", *texts), DATA)


def resources(managed: ManagedSpill, wanted: Body) -> Body:
    """Return requests and limits.

    Besides its data, the server needs memory for itself and its clients, and for pages that change while it rewrites
    the append-only file.
    """
    own = 64 * MEBIBYTE
    return with_memory(wanted, managed.memory * 5 // 4 + own, managed.memory * 2 + own)
