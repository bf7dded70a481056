"""Selects the resources of other namespaces that enter a Store's configuration."""

import json
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from forebay.api.annotations import PAUSED as PAUSED_ANNOTATION
from forebay.api.store_names import NAME_FIELDS
from forebay.api.v1alpha1.store_grant import Grant
from forebay.util.qualified_names import DEFAULT_HOST
from forebay_operator.body import Body, Identity, identity_of, is_terminating
from forebay_operator.conditions import ResourceIssue, is_paused
from forebay_operator.conditions.common import join_names
from forebay_operator.errors import NotGrantedError, ReconcileError
from forebay_operator.team_names import client_name, configured_name, home_name, home_namespace, is_foreign, relocated
from forebay_operator.teams.confinement import confined, formerly_served, is_suspended, retained

USER = "StoreUser"
SPEC_BYTES = 2048
"""Average size of a namespace's specs, so that it cannot fill the configuration of the others."""
MAX_NAME_LENGTH = 253
PASSWORD_FIELDS = ("passwordFrom", "passwordHashFrom", "secondPasswordFrom")
_REWRITTEN = ("storeRef", *PASSWORD_FIELDS, "certificateName")


def not_granted(child: Body, field: str = "storeRef") -> NotGrantedError:
    """Return the error for a namespace without a grant. It does not reveal whether the Store exists."""
    store = "{namespace}/{name}".format_map(child["spec"][field])
    remedy = f"correct spec.{field}, or ask the Store's owner to extend its spec.grants"
    return NotGrantedError(f"no Store {store} admits namespace {child['metadata']['namespace']}; {remedy}")


class Candidate(NamedTuple):
    """A resource that is confined to its grant. It is kept until either changes, because confining is slow."""

    child: Body
    grant: Grant
    body: Body
    """As it enters the configuration."""
    keys: tuple[tuple[str, ...], ...]
    size: int

    @classmethod
    def of(cls, child: Body, grant: Grant) -> "Candidate":
        """Confine a resource. Raises `ReconcileError`."""
        if is_paused(child):
            raise NotGrantedError(f"only the Store's namespace can pause resources; remove {PAUSED_ANNOTATION}")
        if (excess := len(configured_name(child)) - MAX_NAME_LENGTH) > 0:
            raise ReconcileError(
                "Invalid", f"metadata.name: is too long for another namespace; remove {excess} characters"
            )
        body = confined(child, grant)
        return cls(child, grant, body if child["kind"] == USER else relocated(body), _keys(body), _size(body))


class Admission:
    """The outcome for all children of one Store.

    A user that is not admitted loses its access. A queue or exchange that was admitted once stays in the configuration
    until it is deleted, because the Store would detach its data and purge it later.
    """

    def __init__(
        self,
        grants: Sequence[Grant],
        children: Sequence[Body],
        stored: Iterable[Body] | None,
        listed: Collection[str],
        earlier: "Admission | None" = None,
    ) -> None:
        """`stored` are the manifests that were admitted before, or None if there is no record of that.

        `children` is complete for the `listed` namespaces. Those that `earlier` has seen are not confined again.
        """
        self.children = [each for each in children if not is_foreign(each)]
        """The resources to configure. Users are still in their own namespaces, where their Secrets are."""
        self.issues: dict[Identity, ResourceIssue] = {}
        self._suspended: list[str] = []
        known = earlier._grants if earlier else {}
        self._grants: dict[str, Grant] = {
            each.namespace: known[each.namespace] if known.get(each.namespace) == each else each for each in grants
        }
        self._listed = listed
        self._earlier_candidates = earlier._candidates if earlier else {}
        self._candidates: dict[str, Candidate] = {}
        """By UID."""
        self._taken = {key for each in self.children for key in _keys(each)}
        foreign = [each for each in children if is_foreign(each)]
        uids = set(map(_uid, foreign))
        previous = {
            _uid(each): each for each in stored or () if _uid(each) in uids or home_namespace(each) not in listed
        }
        self._counts = Counter(map(home_namespace, previous.values()))
        self._sizes = Counter[str]()
        self._stored_sizes = {uid: _size(each) for uid, each in previous.items()}
        for uid, manifest in previous.items():
            self._sizes[home_namespace(manifest)] += self._stored_sizes[uid]
        # A name stays with the resource that has it.
        self._holders = {key: uid for uid, each in previous.items() for key in _keys(each)}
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
        """The warnings for the Store."""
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
        """Refuse only growth, so that a lower limit stops nothing that runs."""
        namespace, limit = grant.namespace, grant.max_resources
        if (count and self._counts[namespace] >= limit) or size > max(0, limit * SPEC_BYTES - self._sizes[namespace]):
            problem = f"the grant allows {limit} resources with {limit * SPEC_BYTES:,} bytes of specs"
            raise NotGrantedError(f"{problem}; delete some, or ask the Store's owner to raise maxResources")
        self._counts[namespace] += count
        self._sizes[namespace] += size

    def _retain(self, manifest: Body) -> str:
        """Keep a queue or exchange as far as its grant still allows, and describe that."""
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
    """Return the names that must be unique in a Store: that of the resource, and the one that clients use."""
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
