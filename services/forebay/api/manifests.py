"""Parses and validates manifests, from files or from a configuration document sent to a service.

In files, every violation is an error. A configuration document may come from a newer operator, so there an unknown
field, role or `@` principal is only a warning, and one invalid resource does not affect the others.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, reduce
from pathlib import Path
from typing import Any

from pydantic import ValidationError

from forebay.api.access.unknown_words import unknown_words
from forebay.api.batch_cache import BatchCache, content_key
from forebay.api.errors import ManifestError, SecretError
from forebay.api.files.document import Document
from forebay.api.files.manifest_files import find_documents
from forebay.api.files.secret_manifests import is_secret, read_secret
from forebay.api.inheritance import apply_defaults
from forebay.api.secrets import OptionalReference, Secrets, references, secret_value
from forebay.api.store_names import foreign_namespace, name_violations
from forebay.api.v1alpha1 import API_VERSION, KINDS, Outfeed, Peerfeed, Resource, SecretReference, Service
from forebay.api.violations import Path as FieldPath
from forebay.api.violations import Violation, suggestion, unknown_fields, violations
from forebay.common.plurals import Count

MAX_REPEATS = 10
"""Number of resources for which the same error is reported. One more line counts the others."""


@dataclass(frozen=True)
class Manifests:
    """A set of valid resources and the Secrets supplied with them."""

    resources: tuple[Resource, ...]
    """The resources, in input order."""
    secrets: Secrets = field(default_factory=dict, repr=False)
    """Secret values by `namespace/name`, then by key."""
    warnings: tuple[str, ...] = field(default=(), compare=False)
    """Warnings about parts of the files that were skipped, or that may not mean what their author intended."""

    def of[R: Resource](self, kind: type[R]) -> tuple[R, ...]:
        """Return all resources of a kind."""
        return tuple(resource for resource in self.resources if isinstance(resource, kind))

    def secret(self, namespace: str, reference: SecretReference) -> str:
        """Return the value of a Secret key. Raises `SecretError` if it does not exist."""
        return secret_value(self.secrets, f"{namespace}/{reference.name}", reference.key)


@dataclass
class ParsedManifest:
    """The result of parsing one manifest."""

    kind: str = ""
    namespace: str = ""
    name: str = ""
    uid: str = ""
    generation: int = 0
    resource: Resource | None = None
    """The parsed resource, or None if the manifest itself is invalid.

    A parsed resource can still have violations, which later checks add, such as a duplicate name or a missing Secret.
    """
    violations: list[Violation] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    """One line for each unknown field, role or `@` principal that was ignored."""
    parents: dict[str, tuple[str, str]] = field(default_factory=dict)
    """Kind and name of each resource that this one depends on, by the spec field that refers to it."""

    @property
    def identity(self) -> tuple[str, str, str]:
        """Kind, namespace and name."""
        return self.kind, self.namespace, self.name

    @property
    def title(self) -> str:
        """The manifest's `Kind/name`, for messages. A missing kind or name is left out."""
        return "/".join(filter(None, (self.kind, self.name))) or "manifest"

    def copy(self) -> ParsedManifest:
        """Return a copy whose violations can be changed independently."""
        return replace(self, violations=self.violations.copy())


Check = Callable[[Manifests], Mapping[tuple[str, str, str], Iterable[Violation]]]
"""A function that makes additional checks on manifests that have passed schema validation.

It returns the violations of each resource, keyed by the resource's kind, namespace and name.
"""


def read_files(
    paths: Iterable[Path],
    *,
    partial: bool = False,
    teams: bool = False,
    check: Check | None = None,
) -> Manifests:
    """Read and validate the manifests in files, directories and kustomizations.

    - `partial` allows references to resources and Secrets that are not in the files.
    - `teams` allows resources that refer to a Store in another namespace. Each of those is checked in isolation.

    Raises `ManifestError` with the errors of all files.
    """
    problems: list[str] = []
    warnings: list[str] = []
    documents = list(find_documents(paths, problems, warnings))
    read = [(document, read_object(document.value)) for document in documents if not is_secret(document.value)]
    resources = tuple(parsed.resource for _, parsed in read if parsed.resource)
    secret_documents = [document for document in documents if is_secret(document.value)]
    secrets = _read_secrets(secret_documents, resources, problems, warnings, partial=partial)
    manifests = Manifests(resources, secrets, tuple(warnings))
    local = [parsed for _, parsed in read if not (teams and foreign_namespace(parsed.resource))]
    _check_all(local, secrets, None if problems else check, partial=partial)
    problems += _describe_violations(read)
    if problems:
        raise ManifestError(problems)
    return manifests


def _describe_violations(read: Iterable[tuple[Document, ParsedManifest]]) -> Iterator[str]:
    """Yield a line for each violation, without letting one that many resources share hide the others."""
    counts: Counter[str] = Counter()
    for document, parsed in read:
        counts.update(map(str, parsed.violations))
        shown = [violation for violation in parsed.violations if counts[str(violation)] <= MAX_REPEATS]
        for violation in sorted(shown, key=lambda violation: document.line(violation.path)):
            yield f"{document.location(violation.path)}: {parsed.title}: {violation}"
    for violation_text, count in counts.items():
        if count > MAX_REPEATS:
            yield f"{Count(count - MAX_REPEATS, 'more resource'):,}: {violation_text}"


def _read_secrets(
    documents: Sequence[Document],
    resources: Sequence[Resource],
    problems: list[str],
    warnings: list[str],
    *,
    partial: bool,
) -> Secrets:
    """Return the values of the Secrets among the manifests.

    A binary value is an error only if a resource refers to it. A duplicate Secret is an error if a resource refers to
    it, or if `partial` is set.
    """
    needed: dict[str, set[str]] = {}
    for resource in resources if documents else ():
        for _, reference in references(resource):
            needed.setdefault(f"{resource.metadata.namespace}/{reference.name}", set()).add(reference.key)
    secrets: dict[str, dict[str, str]] = {}
    for document in documents:
        try:
            name, values = read_secret(document.value)
        except SecretError as error:
            problems.append(f"{document.location()}: {error}")
            continue
        subject = f"{document.location()}: Secret/{name.partition('/')[2]}"
        # With `partial`, resources that are not in the files may need it.
        if name in secrets and (partial or name in needed):
            problems.append(f"{subject}: is a duplicate; remove or rename one Secret")
        for key in sorted((document.value.get("data") or {}).keys() - values.keys()):
            if key in needed.get(name, ()):
                problems.append(f"{subject}: data.{key} is not UTF-8 text; save it as UTF-8")
            elif partial:
                warnings.append(f"{subject}: data.{key} counts as empty: it is not UTF-8 text; save it as UTF-8")
            else:
                continue
            # If the key were missing, a merge would keep its old value, and a revoked device would stay admitted.
            values[key] = ""
        secrets[name] = values
    return secrets


def _check_all(results: Sequence[ParsedManifest], secrets: Secrets, check: Check | None, *, partial: bool) -> None:
    manifests = Manifests(tuple(parsed.resource for parsed in results if parsed.resource), secrets)
    check_together(results, partial=partial)
    conflicts = name_violations(manifests.resources)
    for parsed in results:
        parsed.violations += conflicts.get(parsed.identity, ())
    for parsed in () if partial else results:
        # A missing certificate Secret fails once for each of its keys.
        parsed.violations += dict.fromkeys(_missing_secrets(parsed, manifests.secrets))
    if check and not any(parsed.violations for parsed in results):
        found = check(manifests)
        for parsed in results:
            parsed.violations += found.get(parsed.identity, ())


_PARSED: BatchCache[object, ParsedManifest] = BatchCache(lambda value: read_object(value, lenient=True), content_key)


def read_objects(values: Sequence[object]) -> list[ParsedManifest]:
    """Parse the manifests that were sent to a service as its configuration. Return one result for each, in order."""
    results = [parsed.copy() for parsed in _PARSED.map(values)]
    check_together(results)
    return results


def parse_ahead(values: Sequence[object]) -> None:
    """Parse manifests into the cache of `read_objects`. Call it in a thread, to keep that work off the event loop."""
    _PARSED.map(values)


def read_object(value: object, *, lenient: bool = False) -> ParsedManifest:
    """Parse one manifest without checking its references.

    `lenient` turns unknown fields, roles and `@` principals into warnings.
    """
    if not isinstance(value, dict):
        return ParsedManifest(
            violations=[Violation((), "is not a mapping; a manifest needs apiVersion, kind, metadata and spec")]
        )
    parsed = identify(value)
    if violation := _unknown_type(value):
        parsed.violations.append(violation)
        return parsed
    model = KINDS[parsed.kind]
    parsed.parents = _named_parents(value, model)
    try:
        parsed.resource = model.model_validate(value, by_name=False)
    except ValidationError as error:
        unknown = unknown_fields(error) if lenient else []
        if unknown:
            return _read_without(unknown, value)
        parsed.violations += violations(error, model)
    if isinstance(parsed.resource, Service):
        # Not a rule of the models: a stored configuration with such a word must stay readable, to revoke access.
        if lenient:
            parsed.warnings += map(str, unknown_words(parsed.resource))
        elif words := list(unknown_words(parsed.resource)):
            parsed.resource, parsed.violations = None, words
    return parsed


def check_together(results: Sequence[ParsedManifest], *, partial: bool = False) -> None:
    """Check the parsed manifests against each other, and add any violations to `results`.

    It finds duplicate names, and Peerfeeds that are invalid with their Outfeed's defaults. Unless `partial` is set, it
    also finds references to missing parent resources.
    """
    seen: set[tuple[str, str, str]] = set()
    for parsed in results:
        if (identity := parsed.identity) in seen and parsed.name:
            parsed.violations.append(Violation(("metadata", "name"), "is a duplicate; remove or rename one resource"))
        seen.add(identity)
    if not partial:
        _check_parents(results, seen)
    _check_inheritance(results)


def _check_inheritance(results: Sequence[ParsedManifest]) -> None:
    """Check each valid Peerfeed again with its Outfeed's defaults and pattern lists filled in.

    Any violations are added to the Peerfeed's entry in `results`.
    """
    # Pydantic makes a failing `isinstance` slow.
    outfeeds = {found.identity: found for parsed in results if type(found := parsed.resource) is Outfeed}
    for parsed in results:
        peerfeed = parsed.resource
        if type(peerfeed) is Peerfeed and not parsed.violations:
            outfeed = outfeeds.get(("Outfeed", parsed.namespace, peerfeed.spec.outfeed_ref.name))
            parsed.violations += apply_defaults(peerfeed, outfeed)[1] if outfeed else ()


def _check_parents(results: Sequence[ParsedManifest], known: set[tuple[str, str, str]]) -> None:
    """Add a violation for each reference to a resource that is not in `known`."""
    names: defaultdict[tuple[str, str], list[str]] = defaultdict(list)
    for kind, namespace, name in known:
        names[kind, namespace].append(name)

    @cache
    def describe_missing(kind: str, namespace: str, name: str) -> str:
        others = sorted(names[kind, namespace])
        remedy = suggestion(name, others) if others else "add it to the manifests"
        return f"{kind} {name} not found in namespace {namespace}; {remedy}"

    for parsed in results:
        for parent_field, (kind, name) in parsed.parents.items():
            if (parent := (kind, parsed.namespace, name)) not in known:
                path = "spec", *parent_field.split("."), "name"
                parsed.violations.append(Violation(path, describe_missing(*parent)))


def _missing_secrets(parsed: ParsedManifest, secrets: Secrets) -> Iterator[Violation]:
    for path, reference in references(parsed.resource):
        try:
            secret_value(secrets, f"{parsed.namespace}/{reference.name}", reference.key)
        except SecretError as error:
            if not isinstance(reference, OptionalReference):
                yield Violation(path, str(error))


def _named_parents(value: Mapping[str, Any], model: type[Resource]) -> dict[str, tuple[str, str]]:
    """Return the kind and name of each resource that a manifest depends on, such as a StoreQueue's Store.

    The keys are the spec fields that hold the references. The rest of the manifest may be invalid.
    """
    spec = _as_dict(value.get("spec"))
    references = {
        parent: reduce(lambda outer, name: _as_dict(outer.get(name)), parent.split("."), spec)
        for parent in model.parents
    }
    named = {
        parent: (model.parents[parent] or _as_str(reference.get("kind")), _as_str(reference.get("name")))
        for parent, reference in references.items()
    }
    return {parent: (kind, name) for parent, (kind, name) in named.items() if kind in KINDS and name}


def identify(value: Mapping[str, Any]) -> ParsedManifest:
    """Return a `ParsedManifest` that holds only the kind and metadata of a possibly invalid manifest."""
    metadata = _as_dict(value.get("metadata"))
    return ParsedManifest(
        kind=_as_str(value.get("kind")),
        namespace=_as_str(metadata.get("namespace", "default")),
        name=_as_str(metadata.get("name")),
        uid=_as_str(metadata.get("uid")),
        generation=_as_int(metadata.get("generation")),
    )


def _as_dict(value: object) -> dict[str, Any]:
    return value if isinstance(value, dict) else {}


def _as_str(value: object) -> str:
    return value if isinstance(value, str) else ""


def _as_int(value: object) -> int:
    return value if isinstance(value, int) and 0 <= value < 2**63 else 0


def _unknown_type(value: Mapping[str, Any]) -> Violation | None:
    version, kind = value.get("apiVersion"), value.get("kind")
    if version != API_VERSION:
        return Violation(("apiVersion",), f"{version!s:.60} is not supported; use {API_VERSION}")
    if not isinstance(kind, str) or kind not in KINDS:
        return Violation(("kind",), f"{kind!s:.60} is not a known kind; {suggestion(str(kind), list(KINDS))}")
    return None


def _read_without(unknown: Iterable[FieldPath], value: dict[str, Any]) -> ParsedManifest:
    for path in unknown:
        value = _without_path(value, path)
    parsed = read_object(value, lenient=True)
    parsed.warnings += [f"{Violation(path, 'is unknown to this version and was ignored')}" for path in unknown]
    return parsed


def _without_path(value: Any, path: FieldPath) -> Any:
    """Return a copy of nested data without the value at `path`."""
    first, *rest = path
    copy = value.copy()
    if rest:
        copy[first] = _without_path(value[first], tuple(rest))
    else:
        del copy[first]
    return copy
