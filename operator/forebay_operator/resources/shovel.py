"""Builds the Kubernetes objects of a Shovel."""

from forebay.api.pods.container import secret_volume
from forebay.api.v1alpha1 import Shovel
from forebay_operator.body import Body
from forebay_operator.resources.body import with_memory
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.service import grpc_listener, health_listener, service_objects
from forebay_operator.settings import Settings

CLIENT_TLS = "/etc/forebay/client-tls"
"""The path at which a Shovel's client certificate is mounted.

The Shovel looks for this directory next to the directory of its server certificate.
"""


def shovel_objects(shovel: Shovel, settings: Settings, *, monitoring: bool) -> list[Body]:
    """Return all objects of a Shovel except Secrets, in the order to apply them.

    `monitoring` is whether the ServiceMonitor CRD is installed. The pod has no persistent volume: messages stay in the
    source.
    """
    memory = shovel.spec.memory
    return service_objects(
        shovel,
        [grpc_listener(shovel), health_listener(shovel)],
        with_memory(settings.service.resources, memory, memory),
        settings,
        monitoring=monitoring,
        storage=0,
        volumes=[secret_volume("client-tls", CLIENT_TLS, ServiceNames.of(shovel).identity)],
    )
