"""Shows and evaluates a service's authorization rules, using the service's own authorizer."""

from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from forebay.api.v1alpha1 import AccessRule, Service
from forebay.backup.archive import BACKUP_KINDS
from forebay.cli.errors import IncompleteError, InputError
from forebay.cli.kubectl.cluster import PLURALS, SERVICES, resolve_service, suggest
from forebay.cli.kubectl.credentials import client_names, client_principal
from forebay.cli.kubectl.kubectl import Kubectl
from forebay.cli.options import Output
from forebay.cli.output import print_json, print_table
from forebay.cli.terminal import echo
from forebay.pb.announcer.v1 import announcer_pb2
from forebay.pb.backup.v1 import backup_pb2
from forebay.pb.conduit.v1 import conduit_pb2
from forebay.pb.config.v1 import config_pb2
from forebay.pb.lifecycle.v1 import lifecycle_pb2
from forebay.pb.outfeed.v1 import outfeed_pb2
from forebay.pb.router.v1 import router_pb2
from forebay.pb.shovel.v1 import shovel_pb2
from forebay.pb.store.v1 import store_pb2
from forebay.runtime import PermissionDeniedError
from forebay.runtime.security.access import Authorizer, Caller, is_unlisted_client

FILES = {
    "Outfeed": outfeed_pb2.DESCRIPTOR,
    "Store": store_pb2.DESCRIPTOR,
    "Announcer": announcer_pb2.DESCRIPTOR,
    "Router": router_pb2.DESCRIPTOR,
    "ConduitNode": conduit_pb2.DESCRIPTOR,
    "Shovel": shovel_pb2.DESCRIPTOR,
}
"""The proto file that defines the methods of each service kind."""
OTHER_CLIENT_NOTE = "Note: another service lists this client. If this service has removed it, it is refused here."
OPERATOR = "operator.forebay"
"""The name in the operator's certificate."""
NO_RULES_NOTE = "spec.access is empty: any client with a certificate from the CA may call every method except Apply."
USER_NOTE = "The certificateName of a StoreUser needs no rule to call StoreService; this check ignores StoreUsers."
APPLY_NOTE = f"Only {OPERATOR} may apply configuration; health checks are open to everyone."


class Grant(NamedTuple):
    """One authorization rule."""

    principal: str
    """A name or a glob of names."""
    methods: tuple[str, ...]
    """Methods or globs of methods."""
    clients: tuple[str, ...]
    """The service's clients that the rule matches."""


def show_access(kubectl: Kubectl, reference: str, output: Output) -> None:
    """Print the rules of a service. Raises `CliError`."""
    found = grants(resolve_service(kubectl, reference))
    if output is Output.JSON:
        print_json({"open": not found, "rules": [grant._asdict() for grant in found]})
        return
    if found:
        rows = [(each.principal, " ".join(each.clients) or "none", " ".join(each.methods)) for each in found]
        print_table("", ("principal", "clients", "methods"), rows)
    echo(*([] if found else [NO_RULES_NOTE]), APPLY_NOTE, sep="\n")


def grants(service: Service) -> list[Grant]:
    """Return a service's rules, each with the clients that it matches."""
    return [Grant(rule.principal, rule.methods, matching_clients(rule, service)) for rule in service.spec.access]


def matching_clients(rule: AccessRule, service: Service) -> tuple[str, ...]:
    """Return the clients whose principal matches a rule."""
    namespace = service.metadata.namespace
    names = {client: client_principal(client, namespace) for client in client_names(service)}
    return tuple(client for client, principal in names.items() if fnmatchcase(principal, rule.principal))


def check_access(kubectl: Kubectl, reference: str, caller: str, method: str, output: Output) -> None:
    """Print whether a caller may call a method. Raises `IncompleteError` if not, or `CliError`."""
    service = resolve_service(kubectl, reference)
    principal = client_principal(caller, service.metadata.namespace) if caller in client_names(service) else caller
    full = full_method(service.kind, method)
    is_unlisted = is_unlisted_client(principal, service.metadata.namespace, service.spec.clients)
    if is_unlisted and is_listed_elsewhere(kubectl, principal.partition(".")[0]):
        is_unlisted = False
        echo(OTHER_CLIENT_NOTE, err=True)
    denial = denial_reason(service.spec.access, principal, full, is_unlisted=is_unlisted)
    if output is Output.JSON:
        print_json({"principal": principal, "method": full, "allowed": not denial, "reason": denial})
    elif not denial:
        echo(f"yes: {principal} may call {full}")
    if denial:
        if full.startswith(f"{store_pb2.DESCRIPTOR.package}.StoreService/"):
            echo(USER_NOTE, err=True)
        raise IncompleteError(denial)


def is_listed_elsewhere(kubectl: Kubectl, client: str) -> bool:
    """Return whether a service of the namespace lists a client. Raises `KubectlError`."""
    services = kubectl.items(",".join(PLURALS[kind] for kind in SERVICES))
    return any(client in each.get("spec", {}).get("clients", ()) for each in services)


def denial_reason(rules: Sequence[AccessRule], principal: str, method: str, *, is_unlisted: bool = False) -> str:
    """Return why a principal may not call `package.Service/Method`, or an empty string if it may."""
    authorizer = Authorizer(lambda: rules, OPERATOR)
    authorizer.is_unlisted = lambda _: is_unlisted
    try:
        authorizer.check(Caller((principal,), secure=True, loopback=False), method)
    except PermissionDeniedError as error:
        return error.message
    return ""


def full_method(kind: str, text: str) -> str:
    """Expand `Method` or `Service/Method` to `package.Service/Method`.

    Raises `InputError` if the service kind has no such method.
    """
    known = {form: method for method in methods(kind) for form in forms(method)}
    if text not in known:
        names = [method.rpartition("/")[2] for method in methods(kind)]
        raise InputError(f"{kind} has no method {text}", suggest(text, names))
    return known[text]


def methods(kind: str) -> Iterator[str]:
    """Yield the full names of all methods of a service kind."""
    storage = [backup_pb2.DESCRIPTOR, lifecycle_pb2.DESCRIPTOR] if kind in BACKUP_KINDS else []
    for file in (FILES[kind], config_pb2.DESCRIPTOR, *storage):
        for service in file.services_by_name.values():
            yield from (f"{service.full_name}/{method.name}" for method in service.methods)


def forms(method: str) -> tuple[str, str, str]:
    """Return a method's full name, `Service/Method` and `Method`."""
    service, _, name = method.rpartition("/")
    return method, f"{service.rpartition('.')[2]}/{name}", name
