"""Builds the Secrets from which applications connect, through a mount or through `envFrom`."""

from urllib.parse import quote

from forebay.api.v1alpha1 import ConduitNode, Service, Store, StoreUser
from forebay.api.v1alpha1.store import MQTT_LISTENERS
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.common.security.certificates import AUTHORITIES, CHAIN, KEY, Certificates
from forebay_operator.body import Body
from forebay_operator.principals import server_name
from forebay_operator.resources.labels import INSTANCE
from forebay_operator.resources.names import ServiceNames
from forebay_operator.resources.secrets import secret

PASSWORD = "FOREBAY_PASSWORD"  # noqa: S105 the name of a key
DEFAULT_VIRTUAL_HOST = "FOREBAY_DEFAULT_VIRTUAL_HOST"
"""The key under which a connection Secret names the client's default virtual host.

Every connection Secret of a Store has this key. If a pod loads several Secrets with `envFrom`, the address and the
virtual host then both come from the last one.
"""
MAX_LABEL_LENGTH = 63


def client_secret(service: Service, client: str, certificates: Certificates) -> Body:
    """Build the connection Secret for a client listed in `spec.clients`."""
    names, data = ServiceNames.of(service), _endpoint(service, certificates.authorities) | _identity(certificates)
    if isinstance(service, Store):
        data |= _encoded({DEFAULT_VIRTUAL_HOST: DEFAULT_HOST})
    if isinstance(service, ConduitNode):
        data |= _encoded({"FOREBAY_PODS": ",".join(_pod_addresses(service))})
    return secret(service, names.role, names.client(client), "kubernetes.io/tls", data)


def user_secret_name(user: str) -> str:
    """Return the name of a StoreUser's Secret."""
    return f"{user}-storeuser"


def user_secret(
    store: Store, user: StoreUser, password: str, trusted: bytes, certificates: Certificates | None
) -> Body:
    """Build the Secret with the address and credentials with which an application logs in as a StoreUser.

    It is placed in the user's namespace. `password` is empty if the operator does not know the password.
    """
    texts = {"FOREBAY_USERNAME": user.username} | (
        {PASSWORD: password} | _uris(store, user, password) if password else {}
    )
    hosts = {permission.virtual_host for permission in user.spec.permissions}
    # With several virtual hosts, it is unclear which one an unqualified name means.
    texts[DEFAULT_VIRTUAL_HOST] = hosts.pop() if len(hosts) == 1 else DEFAULT_HOST
    data = _endpoint(store, trusted) | _encoded(texts) | (_identity(certificates) if certificates else {})
    body = secret(user, "storeuser", user_secret_name(user.metadata.name), "Opaque", data)
    body["metadata"]["labels"][INSTANCE] = user.metadata.name[:MAX_LABEL_LENGTH].rstrip(".-")
    return body


def _host(service: Service) -> str:
    return server_name(ServiceNames.of(service).main, service.metadata.namespace)


def _pod_addresses(node: ConduitNode) -> list[str]:
    """Return the gRPC address of each pod of a ConduitNode, in the form `SERVICE_NAME@POD_HOST:PORT`.

    Clients verify the TLS certificate against the name before the `@`. A certificate that the user has provided might
    contain only the Service's name, and not the names of the pods.
    """
    names = ServiceNames.of(node)
    domain = server_name(names.pods, names.namespace)
    port = node.spec.listeners.grpc.port
    return [f"{_host(node)}@{names.main}-{pod}.{domain}:{port}" for pod in range(node.spec.replicas)]


def _endpoint(service: Service, trusted: bytes) -> dict[str, bytes]:
    host, port = _host(service), service.spec.listeners.grpc.port
    texts = {
        "FOREBAY_HOST": host,
        "FOREBAY_PORT": str(port),
        "FOREBAY_ADDRESS": f"{host}:{port}",
        "FOREBAY_URI": f"grpcs://{host}:{port}",
    }
    return _encoded(texts) | {AUTHORITIES: trusted, "FOREBAY_CA_CRT": trusted}


def _identity(certificates: Certificates) -> dict[str, bytes]:
    chain, key = certificates[:2]
    return {CHAIN: chain, KEY: key, "FOREBAY_TLS_CRT": chain, "FOREBAY_TLS_KEY": key}


def _uris(store: Store, user: StoreUser, password: str) -> dict[str, str]:
    """Return a StoreUser's connection URIs, by Secret key such as `AMQP_URI`.

    There is one for each enabled AMQP or MQTT listener. They use the virtual host of the user's first permission, or
    the default virtual host if the user has no permissions.
    """
    host = user.spec.permissions[0].virtual_host if user.spec.permissions else DEFAULT_HOST
    amqp = user.username, f"/{quote(host, safe='')}"
    mqtt = user.username if host == DEFAULT_HOST else f"{host}:{user.username}", ""
    uris = {}
    for scheme, (login, path) in ({"amqp": amqp, "amqps": amqp} | dict.fromkeys(MQTT_LISTENERS, mqtt)).items():
        if listener := store.spec.listeners.user_listeners.get(scheme):
            credentials = f"{quote(login, safe='')}:{quote(password, safe='')}"
            uris[f"{scheme.upper()}_URI"] = f"{scheme}://{credentials}@{_host(store)}:{listener.port}{path}"
    return uris


def _encoded(texts: dict[str, str]) -> dict[str, bytes]:
    return {key: text.encode() for key, text in texts.items()}
