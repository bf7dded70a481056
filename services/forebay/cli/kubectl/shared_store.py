"""Lets a team call a Store that runs in another namespace, by logging in as one of the team's StoreUsers.

A port-forward directly to the Store is not used, for two reasons. The team has no Kubernetes permissions in the Store's
namespace, and the Store would treat the connection as coming from its own machine. Instead, the port-forward goes to a
temporary relay pod in the team's namespace, which connects to the Store as any application does.
"""

import base64
import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from secrets import token_hex

from forebay.api.access.principals import KUBECTL
from forebay.api.pods.builder import TEMPORARY, build_pod
from forebay.api.pods.container import ContainerSpec, Port
from forebay.api.pods.defaults import ANNOTATION, default_base
from forebay.api.v1alpha1.workload import PodOptions
from forebay.cli.errors import CliError, InputError, UnreachableError
from forebay.cli.kubectl import relay_server
from forebay.cli.kubectl.background_tunnel import BackgroundTunnel
from forebay.cli.kubectl.cluster import PLURALS, suggest
from forebay.cli.kubectl.credentials import secret_files
from forebay.cli.kubectl.errors import ForbiddenError, KubectlError
from forebay.cli.kubectl.kubectl import LOOPBACK, REQUEST_TIMEOUT, Body, Kubectl
from forebay.cli.kubectl.objects import NAME, Object, Resource
from forebay.cli.kubectl.temporary_pod import PART_OF, as_temporary, create, wait_until_ready
from forebay.cli.store.login import logged_in
from forebay.common.errors import PermissionDeniedError, UnavailableError
from forebay.common.qualified_names import DEFAULT_HOST
from forebay.common.termination import always_cleaning_up

RELAY = "forebay-relay"
READY_FILE = f"{TEMPORARY.path}/ready"
RESOURCES = {"requests": {"cpu": "10m", "memory": "64Mi"}, "limits": {"cpu": "500m", "memory": "64Mi"}}
"""CPU and memory requests and limits of the pod that relays connections to a shared Store.

All four values are set, because a ResourceQuota can refuse a pod that omits one.
"""
START_SECONDS = 120


@dataclass(frozen=True)
class TeamLogin:
    """The address, virtual host and credentials with which a StoreUser calls a Store in another namespace."""

    user: str
    virtual_host: str
    host: str
    port: int
    pod_defaults: Body
    files: dict[str, bytes] = field(repr=False)


def users_of_shared_store(kubectl: Kubectl, name: str) -> list[Resource]:
    """Return this namespace's StoreUsers that refer to the named Store in another namespace.

    `name` has the form `NAME` or `NAME.NAMESPACE`. The list is empty if the user may not list StoreUsers. Raises
    `KubectlError`.
    """
    users: list[Resource] = []
    with suppress(ForbiddenError):
        users = [Resource(body) for body in kubectl.items(PLURALS["StoreUser"])]
    foreign = (user for user in users if user.parent_key[0] != user.namespace)
    return [user for user in foreign if name in (user.parent_key[2], _store_of(user))]


def _store_of(user: Resource) -> str:
    namespace, _, name = user.parent_key
    return f"{name}.{namespace}"


def choose_user(users: Sequence[Resource], client: str) -> Resource:
    """Return the StoreUser to log in as, which is the one that `--client` names.

    If `client` is the default, `kubectl`, and no usable StoreUser has that name, return the only usable one. A
    StoreUser is usable if its certificate comes from the operator. Raises `InputError`.
    """
    stores = sorted(set(map(_store_of, users)))
    if len(stores) > 1:
        raise InputError("several shared Stores have this name", f"Specify one of {', '.join(stores)}.")
    usable = {user.name: user for user in users if not (user.spec.get("certificateName") or user.spec.get("devices"))}
    if not usable:
        problem = f"no StoreUser of Store {stores[0]} has a certificate from the operator"
        raise InputError(problem, "Create one without certificateName and devices.")
    if client in usable:
        return usable[client]
    if client != KUBECTL:
        problem = f"Store {stores[0]} has no StoreUser {client} with a certificate in this namespace"
        raise InputError(problem, suggest(client, sorted(usable)))
    if len(usable) > 1:
        problem = f"Store {stores[0]} has several StoreUsers in this namespace"
        raise InputError(problem, f"Choose one with --client: {', '.join(sorted(usable))}.")
    return next(iter(usable.values()))


def read_login(kubectl: Kubectl, user: Resource) -> TeamLogin:
    """Read a StoreUser's client certificate and its Store's address from the user's Secret.

    Raises `KubectlError`.
    """
    name = f"{user.name}-storeuser"
    found = kubectl.items("secrets", name)
    if not found or "tls.crt" not in found[0].get("data", {}):
        problem = f"StoreUser {user.name} has no certificate in Secret {name}: {user.ready.message}"
        raise KubectlError(problem, f"Check: kubectl forebay status storeuser/{user.name} -n {user.namespace}")
    secret = Object(found[0])
    try:
        host, port = (base64.b64decode(secret.body["data"][f"FOREBAY_{key}"]).decode() for key in ("HOST", "PORT"))
        defaults = json.loads(secret.metadata["annotations"][ANNOTATION])
        permissions = user.spec.get("permissions") or [{}]
        virtual_host = permissions[0].get("virtualHost", DEFAULT_HOST)
        return TeamLogin(user.name, virtual_host, host, int(port), defaults, secret_files(secret))
    except KeyError, ValueError:
        problem = f"Secret {name} lacks the Store's address or the annotation {ANNOTATION}"
        raise KubectlError(problem, "Have the operator upgraded to the plugin's version.") from None


def relay_pod(name: str, login: TeamLogin) -> Body:
    """Build a temporary pod that relays connections to a Store in another namespace.

    The pod is given no credentials.
    """
    listens = {"exec": {"command": ["test", "-e", READY_FILE]}, "periodSeconds": 1, "failureThreshold": START_SECONDS}
    container = ContainerSpec(
        name="relay",
        image=login.pod_defaults["image"]["name"],
        command=("python3", "-m", relay_server.__name__, login.host, str(login.port), READY_FILE),
        volumes=(),
        resources=RESOURCES,
        ports={"grpc": Port(login.port)},
        probes={"startupProbe": listens},
    )
    base = default_base(login.pod_defaults, {NAME: RELAY, **PART_OF})
    return as_temporary(name, build_pod(base, PodOptions(), container))


@contextmanager
def relayed(kubectl: Kubectl, login: TeamLogin) -> Iterator[tuple[str, Path]]:
    """Connect to a Store in another namespace through a temporary relay pod, for the duration of the block.

    Yields the local address that leads to the Store, and the directory with the client certificate. Commands in the
    block use the virtual host of `login`. Raises `CliError`.
    """
    name = f"{RELAY}-{token_hex(4)}"
    with always_cleaning_up(partial(_delete, kubectl, name)):
        create(kubectl, relay_pod(name, login))
        wait_until_ready(
            kubectl, name, f"Check the events: kubectl get events --field-selector=involvedObject.name={name}"
        )
        forward = partial(kubectl.port_forward, name, login.port)
        background = BackgroundTunnel(forward, login.files)
        with always_cleaning_up(background.close), logged_in("", login.virtual_host), _with_remedies(login):
            port, directory = background.open()
            yield f"{login.host}@{LOOPBACK}:{port}", directory


def _delete(kubectl: Kubectl, name: str) -> None:
    with suppress(KubectlError):  # The pod exits by itself, and this must not hide the command's own error.
        kubectl.run("delete", "pod", name, "--ignore-not-found", "--wait=false", REQUEST_TIMEOUT)


@contextmanager
def _with_remedies(login: TeamLogin) -> Iterator[None]:
    try:
        yield
    except UnavailableError as error:
        remedy = f"Check that this namespace may connect to {login.host}:{login.port}, or ask the Store's owner."
        raise UnreachableError(error.message, remedy) from error
    except PermissionDeniedError as error:
        remedy = f"Check the permissions of StoreUser {login.user}, or choose another with --client."
        raise CliError(error.message, remedy) from error
