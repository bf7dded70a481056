"""Selects the services to run from the manifests, and the Outfeed that receives the articles of `--offer`.

It also validates the options `--name` and `--start-later`.
"""

from collections.abc import Iterator, Sequence
from difflib import get_close_matches

from forebay.api import Manifests
from forebay.api.v1alpha1 import Compaction, Outfeed, Peerfeed, Store, StoreUser
from forebay.api.v1alpha1 import Service as ServiceResource
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup
from forebay.common.command_errors import InputError
from forebay.hosting.service_kind import KINDS, service_resources
from forebay.hosting.spill_compactions import packs_by_threshold


def all_services(manifests: Manifests) -> Sequence[ServiceResource]:
    """Return all service resources. Raises `InputError` if there are none."""
    found = service_resources(manifests)
    if not found:
        raise _nothing_to_run(" or ".join(KINDS))
    return found


def cluster_only(manifests: Manifests) -> Iterator[str]:
    """Yield a warning for each resource or setting that needs Kubernetes."""
    for store in manifests.of(Store):
        if store.spec.mirrors:
            yield f"Store {store.metadata.name} runs without its mirrors, which need Kubernetes"
    anonymous = {(store.metadata.name, store.spec.mqtt.anonymous_user) for store in manifests.of(Store)}
    for user in manifests.of(StoreUser):
        if not user.spec.has_credentials and (user.spec.store_ref.name, user.username) not in anonymous:
            name = user.metadata.name
            yield f"StoreUser {name} has no password, which only Kubernetes generates: set spec.passwordFrom"
    for compaction in manifests.of(Compaction):
        yield from _cluster_only_parts(compaction)
    for backup in manifests.of(ScheduledBackup):
        yield f"ScheduledBackup {backup.metadata.name} needs Kubernetes: schedule `forebay backup upload` yourself"
    for service in service_resources(manifests):
        if isinstance(service, Store | Outfeed) and service.spec.restore_from:
            remedy = "use `forebay backup download` and `forebay restore`"
            yield f"{service.kind} {service.metadata.name}: spec.restoreFrom needs Kubernetes: {remedy}"


def _cluster_only_parts(compaction: Compaction) -> Iterator[str]:
    name = compaction.metadata.name
    if packs_by_threshold(compaction.spec):
        if compaction.spec.limits:
            yield f"Compaction {name} only packs: spec.limits needs Kubernetes, or `forebay spark compact`"
        if compaction.spec.schedule:
            yield f"Compaction {name}: spec.schedule needs Kubernetes: only spec.threshold starts runs"
    elif not compaction.spec.is_continuous:
        yield f"Compaction {name} needs Kubernetes: run its job with `forebay spark`"
    elif compaction.spec.object_storage:
        yield f"Compaction {name}: spec.objectStorage needs Kubernetes: the credentials come from the environment"


def select_service[R: ServiceResource](manifests: Manifests, model: type[R], name: str) -> R:
    """Return the service of the kind `model` that `name` identifies, as NAME or NAMESPACE/NAME.

    An empty `name` matches every service of that kind. Raises `InputError` unless exactly one service matches.
    """
    resources = manifests.of(model)
    kind = model.__name__
    if not resources:
        raise _nothing_to_run(kind)
    found = [
        resource for resource in resources if not name or name in (resource.metadata.name, namespaced_name(resource))
    ]
    if len(found) == 1:
        return found[0]
    names = ", ".join(namespaced_name(resource) for resource in found or resources)
    if found:
        raise InputError(f"the manifests contain several matching {kind}s", f"Set --name to one of: {names}.")
    raise InputError(f"the manifests contain no {kind} {name}", f"Available: {names}.")


def _nothing_to_run(kinds: str) -> InputError:
    return InputError(f"the manifests contain no {kinds} to run", "Add one, or specify other files with -f.")


def outfeed_with_peers(manifests: Manifests) -> Outfeed:
    """Return the only Outfeed that has Peerfeeds. Raises `InputError` if there are none or several."""
    parents = {(peer.metadata.namespace, peer.spec.outfeed_ref.name) for peer in manifests.of(Peerfeed)}
    found = [
        outfeed for outfeed in manifests.of(Outfeed) if (outfeed.metadata.namespace, outfeed.metadata.name) in parents
    ]
    if len(found) == 1:
        return found[0]
    if not found:
        raise InputError("cannot offer articles: no Outfeed has peers", "Add a Peerfeed.")
    names = ", ".join(namespaced_name(outfeed) for outfeed in found)
    raise InputError(f"several Outfeeds have peers: {names}", "Use `forebay outfeed offer --address HOST:PORT`.")


def check_delayed_names(names: Sequence[str], services: Sequence[ServiceResource]) -> None:
    """Raise `InputError` if a name passed to `--start-later` is not that of a service."""
    known = [service.metadata.name for service in services]
    for name in names:
        if name not in known:
            near = get_close_matches(name, known, 1) or known
            raise InputError(f"--start-later: there is no {' or '.join(KINDS)} {name}", f"Did you mean {near[0]}?")


def namespaced_name(resource: ServiceResource) -> str:
    """Return `namespace/name`."""
    return f"{resource.metadata.namespace}/{resource.metadata.name}"
