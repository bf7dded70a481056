"""Reads the inputs of a service's configuration: its Spill, children, target Outfeeds and Secrets."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from forebay_operator.body import Body, identity_of, is_terminating, name_of, referenced_name
from forebay_operator.conditions.common import violations_text
from forebay_operator.configuration import Composition, compose
from forebay_operator.errors import MissingError, ReconcileError
from forebay_operator.kube import Kind
from forebay_operator.kube.kinds import OUTFEED, PEERFEED, SPILL, STORE_USER
from forebay_operator.queue import Depth, Key
from forebay_operator.reconcile.configuration.paused import Manifests, frozen, frozen_children
from forebay_operator.reconcile.context import ReconcileContext


@dataclass(frozen=True)
class ConfigSources:
    """The resources and Secret values from which a service's configuration is composed."""

    service: Body
    spill: Body | None
    children: Sequence[Body]
    targets: Sequence[Body]
    """The manifests of the services that this service connects to.

    For an Outfeed, these are the Outfeeds that its Peerfeeds name. For a Shovel, they are its source and destination.
    """
    secrets: Mapping[str, Mapping[str, str]] = field(repr=False)

    def composition(self, previous: Composition | None) -> Composition:
        """Build the service's configuration. Unchanged resources are reused from the `previous` configuration.

        Raises `ReconcileError` if the Secret of the service's Spill (Redis) is missing. Other missing Secrets raise no
        error here. The service applies what it can, and reports the missing Secrets itself.
        """
        composition = compose(self.service, self.spill, self.children, self.targets, self.secrets, previous)
        if self.spill and (missing_secrets := composition.missing_secrets.get(identity_of(self.spill))):
            raise MissingError("SecretMissing", f"Spill {name_of(self.spill)}: {violations_text(missing_secrets)}")
        return composition


async def gather(
    context: ReconcileContext,
    body: Body,
    children: Sequence[Body],
    stored: Manifests,
    depth: Depth,
    *,
    has_secrets: bool,
    needs_spill: bool = True,
) -> ConfigSources:
    """Read the inputs of a service's configuration: its Spill, the Outfeeds that it feeds, and its Secrets.

    For a paused resource, the manifest from the `stored` configuration is used, so that edits have no effect.
    `has_secrets` says whether the service or its child resources can refer to Secrets. A Spill's Secrets are read in
    either case. Raises `MissingError` until the service's Spill is ready.
    """
    key, spill_name = Key(*identity_of(body)), referenced_name(body, "spillRef") if needs_spill else ""
    spill = (
        frozen(await usable_spill(context, key, spill_name, body["metadata"]["uid"]), stored) if spill_name else None
    )
    # A finalizer must not keep a deleted user's access alive.
    children = [child for child in children if child["kind"] != STORE_USER.kind or not is_terminating(child)]
    children = frozen_children(children, stored)
    names = target_names(children)
    outfeeds = await context.kube.list_all(OUTFEED, key.namespace) if names else []
    targets = [frozen(outfeed, stored) for outfeed in outfeeds if name_of(outfeed) in names]
    if spill is None and not has_secrets:
        return ConfigSources(body, None, children, targets, {})
    secrets = await context.referenced.texts(key, [*filter(None, (body, spill)), *children], depth)
    return ConfigSources(body, spill, children, targets, secrets)


def dependencies(service: Body, children: Sequence[Body]) -> list[Key]:
    """Return the resources, apart from its children, whose changes trigger a reconcile of a service."""
    namespace, spill = service["metadata"]["namespace"], referenced_name(service, "spillRef")
    targets = target_names(children) if service["kind"] == OUTFEED.kind else set()
    return [
        *([Key(SPILL.kind, namespace, spill)] if spill else []),
        *(Key(OUTFEED.kind, namespace, name) for name in targets),
    ]


def spill_url(composition: Composition) -> str:
    """Return the Redis URL of a service's Spill, including any password, from the service's configuration.

    The configuration must be valid.
    """
    spill = next(manifest for manifest in composition.manifests if manifest["kind"] == SPILL.kind)
    if "url" in spill["spec"]:
        return str(spill["spec"]["url"])
    reference = spill["spec"]["urlFrom"]["secretRef"]
    return composition.secrets[f"{spill['metadata']['namespace']}/{reference['name']}"][reference["key"]].reveal()


async def list_children(context: ReconcileContext, key: Key, kind: Kind, field: str) -> list[Body]:
    """Return the resources of `kind` that refer to a service in `spec.<field>`. The service need not exist.

    Raises `ReconcileError` if a resource of that kind names no service, e.g. because it was written with another API
    version. It might belong to this service, which would stop serving its data if it were left out of the
    configuration.
    """
    for child in await context.index.children(kind, key.namespace, ""):
        raise ReconcileError("Invalid", f"{kind.kind} {name_of(child)} has no spec.{field}.name: fix or delete it")
    return await context.index.children(kind, key.namespace, key.name)


def target_names(children: Sequence[Body]) -> set[str]:
    """Return the names of the Outfeeds that Peerfeeds target."""
    return {referenced_name(child, "target") for child in children if child["kind"] == PEERFEED.kind} - {""}


async def usable_spill(context: ReconcileContext, key: Key, name: str, uid: str) -> Body:
    """Return the Spill (Redis overflow store) that a service uses, or raise `MissingError` if it is not ready.

    The Spill is ready once its status lists the service. That entry ensures that the service's Redis keys are cleaned
    up after the service is deleted.
    """
    spill = await context.kube.find(SPILL, key.namespace, name)
    if spill is None:
        raise MissingError("SpillMissing", f"Spill {name} does not exist; create it, or correct spec.spillRef.name")
    recorded = {service["uid"] for service in spill.get("status", {}).get("services", [])}
    if uid not in recorded:
        context.put(Key("Spill", key.namespace, name))
        raise MissingError("SpillNotReady", f"Spill {name} is not ready yet; see kubectl describe spill {name}")
    return spill
