"""Decides which queues, exchanges, users and policies from other namespaces a Store accepts.

The decision follows the Store's `spec.grants`.
"""

import json
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from forebay.api.annotations import PAUSED as PAUSED_ANNOTATION
from forebay.api.store_names import NAME_FIELDS
from forebay.api.v1alpha1.store_grant import Grant
from forebay.common.qualified_names import DEFAULT_HOST
from forebay_operator.body import Body, Identity, identity_of, is_terminating
from forebay_operator.conditions import ResourceIssue, is_paused
from forebay_operator.conditions.common import join_names
from forebay_operator.errors import NotGrantedError, ReconcileError
from forebay_operator.team_names import client_name, configured_name, home_name, home_namespace, is_foreign, relocated
from forebay_operator.teams.confinement import confined, formerly_served, is_suspended, retained

USER = "StoreUser"
SPEC_BYTES = 2048
"""Average size in bytes that a Store allows for the spec of each resource from another namespace.

Multiplied by the number of resources that the namespace may have, it limits how much of the Store's configuration one
namespace can fill.
"""
MAX_NAME_LENGTH = 253
PASSWORD_FIELDS = ("passwordFrom", "passwordHashFrom", "secondPasswordFrom")
_REWRITTEN = ("storeRef", *PASSWORD_FIELDS, "certificateName")


def not_granted(child: Body, field: str = "storeRef") -> NotGrantedError:
    """Return the error for a resource whose namespace is not listed in its Store's `spec.grants`.

    The message does not reveal whether the Store exists.
    """
    store = "{namespace}/{name}".format_map(child["spec"][field])
    remedy = f"correct spec.{field}, or ask the Store's owner to extend its spec.grants"
    return NotGrantedError(f"no Store {store} admits namespace {child['metadata']['namespace']}; {remedy}")


class Candidate(NamedTuple):
    """A resource from another namespace, restricted to what the Store's `spec.grants` allows that namespace.

    Computing this is slow, so it is cached until the resource or the grant changes.
    """

    child: Body
    grant: Grant
    body: Body
    """The restricted manifest, which is included in the Store's configuration if the resource is accepted."""
    keys: tuple[tuple[str, ...], ...]
    size: int

    @classmethod
    def of(cls, child: Body, grant: Grant) -> Candidate:
        """Prepare a resource from another namespace for a Store's configuration.

        The resource is restricted to what `grant`, its namespace's entry in the Store's `spec.grants`, allows. Raises
        `ReconcileError` if it exceeds the grant, is invalid, or has the annotation that pauses it.
        """
        if is_paused(child):
            raise NotGrantedError(f"only the Store's namespace can pause resources; remove {PAUSED_ANNOTATION}")
        if (excess := len(configured_name(child)) - MAX_NAME_LENGTH) > 0:
            raise ReconcileError(
                "Invalid", f"metadata.name: is too long for another namespace; remove {excess} characters"
            )
        body = confined(child, grant)
        return cls(child, grant, body if child["kind"] == USER else relocated(body), _keys(body), _size(body))


class Admission:
    """Decides which queues, exchanges, users and policies are included in a Store's configuration.

    A user that is rejected loses its access. A queue or exchange that was accepted once stays in the configuration
    until its resource is deleted, or a resource in the Store's own namespace takes its name. If it were left out, the
    Store would stop serving its data and eventually delete it.
    """

    def __init__(
        self,
        grants: Sequence[Grant],
        children: Sequence[Body],
        stored: Iterable[Body] | None,
        listed: Collection[str],
        earlier: Admission | None = None,
    ) -> None:
        """Accept or reject each of the Store's resources in `children`.

        `children` must contain all resources of the namespaces in `listed`. `stored` are the manifests that were
        accepted before, or None if they are unknown. For unchanged resources, the results of the `earlier` decision are
        reused.
        """
        self.children = [child for child in children if not is_foreign(child)]
        """The resources to include in the Store's configuration.

        StoreUsers from other namespaces still have their original namespace here, because their Secrets are in that
        namespace. They are moved to the Store's namespace later.
        """
        self.issues: dict[Identity, ResourceIssue] = {}
        self._suspended: list[str] = []
        known = earlier._grants if earlier else {}
        self._grants: dict[str, Grant] = {
            item.namespace: known[item.namespace] if known.get(item.namespace) == item else item for item in grants
        }
        self._listed = listed
        self._earlier_candidates = earlier._candidates if earlier else {}
        self._candidates: dict[str, Candidate] = {}
        """A cache of the resources after they were restricted to what their namespace may use, by UID.

        The next `Admission` of the same Store reuses it.
        """
        self._taken = {key for child in self.children for key in _keys(child)}
        foreign = [child for child in children if is_foreign(child)]
        uids = set(map(_uid, foreign))
        previous = {
            _uid(body): body for body in stored or () if _uid(body) in uids or home_namespace(body) not in listed
        }
        self._counts = Counter(map(home_namespace, previous.values()))
        self._sizes = Counter[str]()
        self._stored_sizes = {uid: _size(body) for uid, body in previous.items()}
        for uid, manifest in previous.items():
            self._sizes[home_namespace(manifest)] += self._stored_sizes[uid]
        # A name stays with the resource that had it in the stored configuration.
        self._holders = {key: uid for uid, body in previous.items() for key in _keys(body)}
        for child in sorted(foreign, key=_seniority):
            self._decide(child, previous.pop(_uid(child), None))
        for manifest in previous.values():
            self._retain(manifest)
        if stored is None:
            # These come last, so that they take no name from an admitted queue.
            for child in foreign:
                if identity_of(child) in self.issues and (former := formerly_served(child)):
                    self._retain(relocated(former))
        self._unreadable = sorted(self._grants.keys() & map(home_namespace, previous.values()))

    @property
    def warnings(self) -> list[ResourceIssue]:
        """The warnings to show in the Store's status about resources from other namespaces.

        They name the resources that were suspended because their namespace lost its permission, and the namespaces that
        the operator cannot read.
        """
        message = f"suspended, with their messages: {join_names(self._suspended)}; restore spec.grants, or delete them"
        found = [ResourceIssue("GrantRevoked", message)] if self._suspended else []
        if self._unreadable:
            problem = f"the operator cannot read namespace {join_names(self._unreadable)}, whose queues may fill up"
            remedy = "restore its access, or remove the namespace from spec.grants"
            found.append(ResourceIssue("NamespaceNotAllowed", f"{problem}; {remedy}"))
        return found

    def _decide(self, child: Body, previous: Body | None) -> None:
        if child["kind"] == USER and is_terminating(child):
            return
        try:
            candidate = self._admitted(child, previous)
            self._add(candidate.body, candidate.keys)
        except ReconcileError as error:
            effect = self._retain(previous) if previous else ""
            self.issues[identity_of(child)] = ResourceIssue(error.reason, f"{error}{effect}")

    def _admitted(self, child: Body, previous: Body | None) -> Candidate:
        grant = self._grants.get(child["metadata"]["namespace"])
        if grant is None:
            raise not_granted(child)
        candidate = self._earlier_candidates.get(_uid(child))
        if candidate is None or candidate.child is not child or candidate.grant is not grant:
            candidate = Candidate.of(child, grant)
        self._candidates[_uid(child)] = candidate
        if any(key in self._taken or self._holders.get(key, _uid(child)) != _uid(child) for key in candidate.keys):
            field = NAME_FIELDS[child["kind"]]
            name = candidate.body["spec"][field]
            raise ReconcileError(
                "NameTaken", f"spec.{field}: another {child['kind']} has the name {name!r}; choose another"
            )
        self._charge(
            grant, int(previous is None), candidate.size - (self._stored_sizes[_uid(child)] if previous else 0)
        )
        return candidate

    def _charge(self, grant: Grant, count: int, size: int) -> None:
        """Add `count` resources and `size` bytes of specs to what a namespace uses in the Store.

        The addition is refused if it exceeds the limits in `grant`, the namespace's entry in the Store's `spec.grants`.
        Only growth is refused, so lowering a limit does not affect existing resources.
        """
        namespace, limit = grant.namespace, grant.max_resources
        if (count and self._counts[namespace] >= limit) or size > max(0, limit * SPEC_BYTES - self._sizes[namespace]):
            problem = f"the grant allows {limit} resources with {limit * SPEC_BYTES:,} bytes of specs"
            raise NotGrantedError(f"{problem}; delete some, or ask the Store's owner to raise maxResources")
        self._counts[namespace] += count
        self._sizes[namespace] += size

    def _retain(self, manifest: Body) -> str:
        """Keep the previously accepted version of a queue, exchange or policy in the Store's configuration.

        If its namespace may no longer use it, it is kept in a suspended form, which moves no messages. Return a phrase
        that tells the user what happened, to append to an error message. For a StoreUser, or if another resource has
        taken the name, nothing is kept and the phrase is empty.
        """
        if manifest["kind"] == USER or not self._taken.isdisjoint(_keys(manifest)):
            return ""
        kept = retained(manifest, self._grants.get(home_namespace(manifest)))
        self._add(kept, _keys(kept))
        if not is_suspended(kept):
            return "; the previous configuration remains in effect"
        self._suspended.append(f"{manifest['kind']} {home_name(manifest)}")
        return "; it is suspended, and no message is deleted"

    def _add(self, body: Body, keys: Iterable[tuple[str, ...]]) -> None:
        self.children.append(body)
        self._taken.update(keys)


def _keys(body: Body) -> tuple[tuple[str, ...], ...]:
    """Return the keys by which name collisions between a Store's resources are detected.

    One key has the resource's name in the configuration. The other has the name that clients use, if there is one.
    """
    kind, spec = body["kind"], body["spec"]
    if kind not in NAME_FIELDS:  # Clients know a StoreImport by no name.
        return ((kind, configured_name(body)),)
    return (kind, configured_name(body)), (kind, spec.get("virtualHost", DEFAULT_HOST), client_name(body))


def _seniority(child: Body) -> tuple[str, Identity]:
    return child["metadata"]["creationTimestamp"], identity_of(child)


def _uid(body: Body) -> str:
    return str(body["metadata"]["uid"])


def _size(body: Body) -> int:
    return len(json.dumps({name: value for name, value in body["spec"].items() if name not in _REWRITTEN}))
