"""Revokes the access to a service that a rejected or paused change of its spec would remove."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import Any

from forebay.api.access.expansion import ADMIT_NOBODY, Rules
from forebay.api.access.methods import WHOLE, forms
from forebay.api.access.policy import Policy, make_policy, policy_of
from forebay.api.access.principals import NOBODY, client_principal
from forebay.api.model import Model
from forebay.api.narrowing.devices import with_stated_devices
from forebay.api.narrowing.nntp_listener import with_stated_listener_rules
from forebay.api.narrowing.stated import stated_field
from forebay.api.v1alpha1 import AccessRule, ConduitNode, Outfeed, Resource, Service
from forebay.api.v1alpha1.announcer import MAX_INFO_HASHES, TorrentList, TorrentListMode
from forebay.api.v1alpha1.metadata import MAX_ACCESS_RULES
from forebay.api.v1alpha1.router import MAX_NAMES, MAX_RULES, DomainAccess, NameAccess
from forebay.api.v1alpha1.store_grant import MAX_GRANTS, MAX_PATTERNS, Grant, covers


def narrowed_service[R: Resource](previous: R, spec: Any, *, in_cluster: bool = False) -> R:
    """Return a service without the access that a new, possibly invalid `spec` removes.

    Its other settings keep their previous values, apart from the passwords and TLS settings of an NNTP listener.
    """
    model = type(previous.spec)
    changes = {}
    for name in _FIELDS.keys() & model.model_fields.keys():
        before = getattr(previous.spec, name)
        stated = stated_grants(spec, before) if name == "grants" else stated_field(model, spec, name, before)
        if stated != before and (common := _FIELDS[name](before, stated)) != before:
            changes[name] = common
    if isinstance(previous, Service) and (access := _narrowed_access(previous, spec, in_cluster)) is not None:
        changes["access"] = access
    service = previous.model_copy(update={"spec": previous.spec.model_copy(update=changes)}) if changes else previous
    if isinstance(service, ConduitNode):
        return with_stated_devices(service, spec)  # type: ignore[return-value]
    return with_stated_listener_rules(service, spec) if isinstance(service, Outfeed) else service  # type: ignore[return-value]


def _narrowed_access(previous: Service, spec: Any, in_cluster: bool) -> tuple[AccessRule, ...] | None:
    """Return access rules that allow only what both the running service and the new `spec` allow.

    Return None if the new `spec.access` is unchanged or takes no access away.
    """
    model = type(previous.spec)
    rules = stated_field(model, spec, "access", previous.spec.access)
    if rules == previous.spec.access:
        return None
    clients = stated_field(model, spec, "clients", previous.spec.clients)
    before = policy_of(previous, in_cluster=in_cluster)
    stated = make_policy(rules, previous.kind, previous.metadata.namespace, clients, in_cluster=in_cluster)
    common = common_access(_all_rules(before), _all_rules(stated))
    return None if common == _all_rules(before) else common


def common_policy(previous: Policy, stated: Policy) -> Policy:
    """Return a policy that allows only the calls which both policies allow."""
    clients = stated.clients
    if previous.clients is not None and clients is not None:
        clients &= previous.clients
    if previous.trusts_clients and stated.trusts_clients:
        return replace(stated, clients=clients)
    return Policy(common_access(_all_rules(previous), _all_rules(stated)), stated.namespace, clients)


def _all_rules(policy: Policy) -> Rules:
    """Return a policy's rules, with rules for the clients that it admits without any."""
    clients = sorted(policy.clients or ()) if policy.trusts_clients else []
    if len(policy.rules) + len(clients) > MAX_ACCESS_RULES:
        clients = ["*"]  # Unlisted clients are refused in any case.
    return *policy.rules, *(AccessRule(principal=client_principal(client, policy.namespace)) for client in clients)


def stated_grants(spec: Any, previous: Sequence[Grant] = ()) -> tuple[Grant, ...]:
    """Return the valid entries of `grants` in a Store's unvalidated spec.

    An invalid entry is treated as removed. If the list itself is unreadable, return `previous`.
    """
    stated = spec.get("grants", []) if isinstance(spec, Mapping) else None
    if not isinstance(stated, list):
        return tuple(previous)
    grants = []
    for grant in stated[:MAX_GRANTS]:
        with suppress(ValueError):
            grants.append(Grant.model_validate(grant))
    return tuple(grants)


def common_access(previous: Sequence[AccessRule], stated: Sequence[AccessRule]) -> tuple[AccessRule, ...]:
    """Return access rules that allow only the calls which both lists allow.

    Roles and reserved words must already be expanded in both lists.
    """
    rules = _common_rules(previous, stated, "principal", "methods", MAX_ACCESS_RULES, *ADMIT_NOBODY)
    return rules[:MAX_ACCESS_RULES]


def _common_names(previous: Sequence[NameAccess], stated: Sequence[NameAccess]) -> tuple[NameAccess, ...]:
    nobody = NameAccess(principal=NOBODY, names=("*",))
    return _common_rules(previous, stated, "principal", "names", MAX_NAMES, nobody)[:MAX_RULES]


def _common_domains(previous: Sequence[DomainAccess], stated: Sequence[DomainAccess]) -> tuple[DomainAccess, ...]:
    nobody = DomainAccess(domain="*", principals=(NOBODY,))
    return _common_rules(previous, stated, "domain", "principals", MAX_NAMES, nobody)[:MAX_RULES]


def _common_rules[M: Model](
    previous: Sequence[M], stated: Sequence[M], subject: str, objects: str, max_objects: int, nobody: M
) -> tuple[M, ...]:
    """Return rules that allow only what both lists of rules allow.

    `subject` names the rule attribute that holds a single glob, such as `principal`. `objects` names the attribute that
    holds a list of globs, such as `methods`. `nobody` is the rule to return if nothing remains.
    """
    if not (previous and stated) or tuple(previous) == (nobody,):
        return tuple(previous or stated)
    includes = _method_includes if objects == "methods" else _glob_includes
    rules: list[M] = []
    for old in previous:
        parts = []
        for new in stated:
            subjects = _common([getattr(old, subject)], [getattr(new, subject)], _glob_includes)
            if subjects and (globs := _common(getattr(old, objects), getattr(new, objects), includes)):
                parts.append(old.model_copy(update={subject: subjects[0], objects: globs[:max_objects]}))
        rules += [old] if old in parts else parts
    return tuple(dict.fromkeys(rules)) or (nobody,)


def _glob_includes(wide: str, narrow: str) -> bool:
    """Return whether the glob `wide` certainly matches every name that the glob `narrow` matches.

    A wildcard in `narrow` counts as covered only by a `*` in `wide`.
    """
    if wide in (narrow, "*"):
        return True
    is_comparable = set(narrow).isdisjoint("*?[") or (set(wide).isdisjoint("?[") and "[" not in narrow)
    return is_comparable and fnmatchcase(narrow, wide)


def _method_includes(wide: str, narrow: str) -> bool:
    """Return whether the glob `wide` certainly matches every gRPC method that the glob `narrow` matches.

    A method's short names, `Service/Method` and `Method`, count as matches too.
    """
    if narrow in WHOLE:
        return wide == narrow or _method_includes(wide, WHOLE[narrow])
    is_name = set(narrow).isdisjoint("*?") and "/" in narrow
    return any(_glob_includes(wide, form) for form in (forms(narrow) if is_name else (narrow,)))


def _common(previous: Iterable[str], stated: Sequence[str], includes: Callable[[str, str], bool]) -> tuple[str, ...]:
    """Intersect two lists of patterns: keep each pattern that some pattern of the other list fully covers."""
    found = []
    for old in previous:
        is_kept = any(includes(new, old) for new in stated)
        found += [old] if is_kept else [new for new in stated if includes(old, new)]
    return tuple(dict.fromkeys(found))


def _common_clients(previous: Sequence[str], stated: Sequence[str]) -> tuple[str, ...]:
    return tuple(client for client in previous if client in stated)


def _common_torrents(previous: TorrentList, stated: TorrentList) -> TorrentList:
    if TorrentListMode.OFF in (previous.mode, stated.mode):
        return previous if stated.mode is TorrentListMode.OFF else stated
    if previous.mode is stated.mode is TorrentListMode.DENY:
        denied = dict.fromkeys((*previous.info_hashes, *stated.info_hashes))
        return previous.model_copy(update={"info_hashes": tuple(denied)[:MAX_INFO_HASHES]})
    allowed, other = (previous, stated) if previous.mode is TorrentListMode.ALLOW else (stated, previous)
    listed = {info_hash.lower() for info_hash in other.info_hashes}
    kept = (
        entry for entry in allowed.info_hashes if (entry.lower() in listed) == (other.mode is TorrentListMode.ALLOW)
    )
    return allowed.model_copy(update={"info_hashes": tuple(kept)})


def _common_grants(previous: Sequence[Grant], stated: Sequence[Grant]) -> tuple[Grant, ...]:
    by_place = {(grant.namespace, grant.virtual_host): grant for grant in stated}
    pairs = ((old, by_place.get((old.namespace, old.virtual_host))) for old in previous)
    return tuple(_common_grant(old, new) for old, new in pairs if new)


def _common_grant(previous: Grant, stated: Grant) -> Grant:
    def includes(wide: str, narrow: str) -> bool:
        return covers([wide], narrow)

    names = _common(previous.names, stated.names, includes)[:MAX_PATTERNS]
    changes = {"names": names}
    for field in ("read", "write"):
        before = getattr(previous, field)
        usable = _common(before + previous.names, stated.names + getattr(stated, field), includes)
        changes[field] = tuple(name for name in usable if name in before or not covers(names, name))[:MAX_PATTERNS]
    return previous.model_copy(update=changes)


_FIELDS: dict[str, Callable[[Any, Any], Any]] = {
    "clients": _common_clients,
    "names": _common_names,
    "domains": _common_domains,
    "torrents": _common_torrents,
    "grants": _common_grants,
}
