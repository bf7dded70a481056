"""Collects the manifests that are generated from RabbitMQ's definitions, and gives them valid names.

It also collects the reports of the settings that could not be converted.
"""

import hashlib
import re
from typing import Any, NamedTuple

from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import API_VERSION
from forebay.common.command_errors import InputError
from forebay.common.qualified_names import DEFAULT_HOST, qualify
from forebay.migration.rabbitmq.definitions import whole_numbers

Manifest = dict[str, Any]
DEFAULT_STORE = "main"
MAX_STEM_LENGTH = 50
MAX_LIMIT = 10_000_000
"""The largest value of a RabbitMQ user or virtual host limit that is imported.

A larger limit is left out, because no Store would ever reach it.
"""


class Subject(NamedTuple):
    """Identifies an object in RabbitMQ, such as a queue, user or policy, by its kind, name and virtual host."""

    kind: str
    name: str
    vhost: str = DEFAULT_HOST

    def __str__(self) -> str:
        return f"{self.kind} {qualify(self.vhost, self.name)}"

    def resource_name(self, store: str = DEFAULT_STORE) -> str:
        """Return the name of the Kubernetes resource that represents this RabbitMQ object in the Store `store`.

        The same object always gets the same name, so that a later import updates the same resource. The name is
        different for each Store.
        """
        qualified = ("" if store == DEFAULT_STORE else f"{store}\0") + qualify(self.vhost, self.name)
        if self.kind.endswith(" policy"):  # Policies of different kinds can have the same name.
            qualified += f"\0{self.kind}"
        stem = re.sub(r"[^a-z0-9]+", "-", qualified.lower())[:MAX_STEM_LENGTH].strip("-") or self.kind
        return stem if stem == qualified else f"{stem}-{hashlib.sha256(qualified.encode()).hexdigest()[:10]}"


def make_manifest(kind: str, name: str, spec: Manifest) -> Manifest:
    """Build the manifest of a Forebay resource, leaving out the spec fields that are None or an empty list."""
    spec = {field: value for field, value in spec.items() if value not in (None, [])}
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": {"name": name}, "spec": spec}


class Resources:
    """The manifests generated from RabbitMQ's definitions, with reports of the settings that were not converted."""

    def __init__(self, store: str) -> None:
        self.store = store
        self.manifests: dict[Subject, Manifest] = {}
        self.secrets: list[Manifest] = []
        self.notes: list[tuple[str, str, str]] = []
        """The notes on what was dropped or changed, as (object, setting, reason)."""

    def note(self, subject: object, setting: str, reason: str) -> None:
        """Record that a setting was dropped or changed."""
        self.notes.append((str(subject), setting, reason))

    def skip(self, subject: object, reason: str) -> None:
        """Add a note that a RabbitMQ object, such as a user or a queue, was not imported."""
        self.note(subject, "(skipped)", reason)

    def limits(self, subject: object, stated: dict[str, Any], fields: dict[str, str]) -> Manifest:
        """Convert the RabbitMQ limits of a user or virtual host to the fields of a Forebay spec.

        `fields` maps each RabbitMQ key to its field name. A negative value means no limit. Raises `InputError`.
        """
        found = {}
        for key, value in whole_numbers(stated).items():
            if key not in fields or type(value) is not int:
                problem = f"the limit {key!r:.60} of the {subject} cannot be converted: {value!r:.60}"
                raise InputError(problem, f"Use only {' and '.join(fields)}, each with an integer.")
            if 0 <= value <= MAX_LIMIT:
                found[fields[key]] = value
        return found

    def problem(self, kind: str, spec: Manifest) -> str:
        """Validate a spec for a resource of this kind, and return the violations, or "" if it is valid."""
        return "; ".join(map(str, read_object(self.manifest(kind, self.store, spec)).violations))

    def add(self, subject: Subject, kind: str, spec: Manifest) -> bool:
        """Add a manifest for a RabbitMQ object, and return True.

        If the spec is invalid or the object already has a manifest, record that it was skipped and return False.
        """
        if problem := "only its first entry counts" if subject in self.manifests else self.problem(kind, spec):
            self.skip(subject, problem)
        else:
            self.manifests[subject] = self.manifest(kind, subject.resource_name(self.store), spec)
        return not problem

    def manifest(self, kind: str, name: str, spec: Manifest) -> Manifest:
        """Build the manifest of a resource that belongs to the Store, without adding it."""
        return make_manifest(kind, name, spec if kind == "Store" else {"storeRef": {"name": self.store}, **spec})
