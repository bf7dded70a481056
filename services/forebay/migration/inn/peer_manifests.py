"""Builds valid Peerfeed manifests from the peers in INN's configuration files.

Fields that fail validation are removed, and each removal is reported to the user.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from forebay.api import Violation, read_objects
from forebay.api.v1alpha1 import API_VERSION
from forebay.api.violations import Path
from forebay.migration.inn.draft import Note, PeerDraft
from forebay.migration.inn.site_names import resource_name
from forebay.outfeed.errors import PatternError
from forebay.outfeed.incoming.wildmat import compile_wildmat
from forebay.outfeed.misconfigured import SELECTION_FIELDS
from forebay.outfeed.sending.handshake import argument_problem

Manifest = dict[str, Any]

REQUIRED_FIELDS = frozenset({"hosts", "outfeedRef"})
"""The Peerfeed fields that must be valid. If one of them is not, the import skips the whole peer."""
PASSWORD = "password"  # noqa: S105 - the name of a key


class PeerManifest(NamedTuple):
    """A generated Peerfeed manifest, with its Secret and the warnings about INN settings that were not converted."""

    manifest: Manifest
    secret: Manifest | None
    """The Secret that the Peerfeed refers to, if any."""
    notes: list[Note]


def peer_manifests(drafts: Iterable[PeerDraft], outfeed: str) -> Iterator[PeerManifest]:
    """Yield a validated Peerfeed manifest, with a unique name, for each peer that was read from INN's files.

    If a peer cannot be converted, its manifest is empty, and its `notes` say why.
    """
    taken: set[str] = set()
    numbers: Counter[str] = Counter()
    for draft in drafts:
        name = base = resource_name(draft.site)
        while name in taken:
            numbers[base] += 1
            name = f"{base}-{numbers[base] + 1}"
        taken.add(name)
        if name != draft.site:
            shared = f", but `forebay channel` takes the site for {base}" if name != base else ""
            draft.note(
                draft.location, "metadata.name", f"not a valid or unique resource name; renamed to {name}{shared}"
            )
        secret = _login(draft, name)
        manifest = _valid_manifest(draft, name, outfeed)
        yield PeerManifest(manifest, secret if "auth" in manifest.get("spec", ()) else None, draft.notes)


def outfeed_manifests(name: str) -> list[Manifest]:
    """Return the manifests of an Outfeed with an NNTP listener, and of its Spill."""
    spill = _manifest("Spill", "main", {"managed": {}})
    # In INN, a dead peer's articles expire from the spool, and the other peers go on.
    spec = {"spillRef": {"name": "main"}, "listeners": {"nntp": {}}, "storage": {"whenFull": "drop-oldest"}}
    return [spill, _manifest("Outfeed", name, spec)]


def _login(draft: PeerDraft, name: str) -> Manifest | None:
    if not draft.username and not draft.password:
        return None
    if not draft.username or not draft.password:
        draft.note(draft.location, "username, password", "one of them is missing, so no login is configured")
        return None
    for key, text in (("username", draft.username), (PASSWORD, draft.password)):
        if problem := argument_problem(text):
            draft.pause_with_note(draft.location, key, f"the value {problem}")
            return None
    secret = f"{name}-login"
    draft.put("auth", {"username": draft.username, "passwordFrom": {"secretRef": {"name": secret, "key": PASSWORD}}})
    draft.put("tls", {"mode": "none"})  # innfeed has no TLS, so the peer may have none either.
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": secret},
        "stringData": {PASSWORD: draft.password},
    }


def _valid_manifest(draft: PeerDraft, name: str, outfeed: str) -> Manifest:
    """Build a peer's Peerfeed manifest, removing each field that fails validation.

    Returns an empty dict if a required field is invalid.
    """
    spec = {"outfeedRef": {"name": outfeed}, **draft.spec}
    while found := _violations(name, outfeed, spec):
        for violation in found:
            top = str(violation.path[1]) if len(violation.path) > 1 else ""
            if top in REQUIRED_FIELDS or top not in spec:
                draft.note(draft.location, violation.field, f"{violation.description}; the peer is skipped")
                return {}
            (draft.pause_with_note if top in SELECTION_FIELDS or top == "auth" else draft.note)(
                draft.location, violation.field, violation.description
            )
        for path in sorted({violation.path[1:] for violation in found}, key=_in_order, reverse=True):
            _remove(spec, path)
        spec |= {"pause": True} if draft.spec.get("pause") else {}
    return _manifest("Peerfeed", name, spec)


def _violations(name: str, outfeed: str, spec: Manifest) -> list[Violation]:
    *_, reading = read_objects([*outfeed_manifests(outfeed), _manifest("Peerfeed", name, spec)])
    return reading.violations or [
        *_pattern_violations(("spec", "groups"), spec.get("groups", ())),
        *_pattern_violations(("spec", "originators", "patterns"), spec.get("originators", {}).get("patterns", ())),
    ]


def _pattern_violations(path: Path, patterns: Iterable[str]) -> Iterator[Violation]:
    """Yield a violation for each wildmat pattern that does not compile, such as one with an empty `[]` range.

    The manifest's schema does not check this, so otherwise only the running service would find the error.
    """
    for at, pattern in enumerate(patterns):
        try:
            compile_wildmat(pattern)
        except PatternError as error:
            yield Violation((*path, at), str(error))


def _in_order(path: Path) -> list[tuple[bool, str | int]]:
    """Return a sort key for the path of a field, in which list indexes are compared as numbers.

    The caller removes fields in reverse order, so that removing a list item does not shift the items still to be
    removed.
    """
    return [(isinstance(part, int), part) for part in path]


def _remove(spec: Manifest, path: Path) -> None:
    """Remove the invalid field or list item at `path` from a Peerfeed's spec.

    If nothing exists at `path`, the validation error concerns the enclosing top-level field, so that whole field is
    removed.
    """
    try:
        holder: Any = spec
        for part in path[:-1]:
            holder = holder[part]
        del holder[path[-1]]
    except KeyError, IndexError:
        del spec[str(path[0])]


def _manifest(kind: str, name: str, spec: Manifest) -> Manifest:
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}
