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
    """The Outfeeds that an Outfeed's Peerfeeds target, or the endpoints of a Shovel."""
    secrets: Mapping[str, Mapping[str, str]] = field(repr=False)

    def composition(self, previous: Composition | None) -> Composition:
        """Compose the configuration. What has not changed is taken from `previous`.

        Raises `ReconcileError` if the Spill's Secret is missing. Any other missing Secret does not block it: the
        service applies the rest and reports what it lacks.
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
    """Read the Spill, target Outfeeds and Secrets of a service. Paused resources keep their stored form.

    `has_secrets` is whether the service or its children can refer to Secrets; a Spill always can.
    Raises `MissingError` until the service's Spill is ready.
    """
    key, spill_name = Key(*identity_of(body)), referenced_name(body, "spillRef") if needs_spill else ""
    spill = (
        frozen(await usable_spill(context, key, spill_name, body["metadata"]["uid"]), stored) if spill_name else None
    )
    # A finalizer must not keep a deleted user's access alive.
    children = [each for each in children if each["kind"] != STORE_USER.kind or not is_terminating(each)]
    children = frozen_children(children, stored)
    names = target_names(children)
    outfeeds = await context.kube.list_all(OUTFEED, key.namespace) if names else []
    targets = [frozen(each, stored) for each in outfeeds if name_of(each) in names]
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
    """Return the Spill's URL, including any password, from a valid composition."""
    spill = next(manifest for manifest in composition.manifests if manifest["kind"] == SPILL.kind)
    if "url" in spill["spec"]:
        return str(spill["spec"]["url"])
    reference = spill["spec"]["urlFrom"]["secretRef"]
    return composition.secrets[f"{spill['metadata']['namespace']}/{reference['name']}"][reference["key"]].reveal()


async def list_children(context: ReconcileContext, key: Key, kind: Kind, field: str) -> list[Body]:
    """Return the resources of `kind` whose `spec.<field>` names the service, which need not exist.

    A service detaches the data of a child that its configuration omits. One that names no parent, e.g. from another API
    version, therefore raises `ReconcileError`.
    """
    for child in await context.index.children(kind, key.namespace, ""):
        raise ReconcileError("Invalid", f"{kind.kind} {name_of(child)} has no spec.{field}.name: fix or delete it")
    return await context.index.children(kind, key.namespace, key.name)


def target_names(children: Sequence[Body]) -> set[str]:
    """Return the names of the Outfeeds that Peerfeeds target."""
    return {referenced_name(child, "target") for child in children if child["kind"] == PEERFEED.kind} - {""}


async def usable_spill(context: ReconcileContext, key: Key, name: str, uid: str) -> Body:
    """Return a service's Spill once its status lists the service, which guarantees later cleanup of its keys."""
    spill = await context.kube.find(SPILL, key.namespace, name)
    if spill is None:
        raise MissingError("SpillMissing", f"Spill {name} does not exist; create it, or correct spec.spillRef.name")
    recorded = {service["uid"] for service in spill.get("status", {}).get("services", [])}
    if uid not in recorded:
        context.put(Key("Spill", key.namespace, name))
        raise MissingError("SpillNotReady", f"Spill {name} is not ready yet; see kubectl describe spill {name}")
    return spill
