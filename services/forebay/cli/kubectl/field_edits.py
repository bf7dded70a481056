"""Changes one field of a resource in a way that a GitOps tool does not revert.

The edit uses its own Kubernetes field manager, because Flux removes the fields of every manager whose name begins with
`kubectl`. Flux and Argo CD both keep the fields of other managers, unless the manifest in Git also sets them.
"""

import json
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from forebay.cli.errors import CliError
from forebay.cli.kubectl.cluster import PLURALS
from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.kubectl import REQUEST_TIMEOUT, Body, Kubectl
from forebay.cli.kubectl.objects import Resource

DISOWN_ATTEMPTS = 3
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"


class Field(NamedTuple):
    """A field of a Forebay resource that the kubectl plugin edits.

    Each such field has a Kubernetes field manager name of its own.
    """

    path: tuple[str, ...]
    manager: str

    @property
    def owned_path(self) -> list[str]:
        """The field's path as Kubernetes writes it in `metadata.managedFields`, with `f:` before each name."""
        return [f"f:{name}" for name in self.path]

    def value_in(self, resource: Resource) -> Any:
        """Return the field's value, or None."""
        return _dig(resource.body, self.path)


def set_field(kubectl: Kubectl, resource: Resource, field: Field, value: str | bool) -> None:
    """Set one field of a Kubernetes resource, using the field manager of `field`.

    `resource` must have been read with its `metadata.managedFields`. Raises `CliError` on failure. It is also an error
    to change a value that the resource's applied manifest sets.
    """
    if field.value_in(resource) != value:
        _check_unstated(resource, field)
        _patch(kubectl, resource, field, "merge", _nested(field.path, value))
    elif (owners := _owners(resource, field)) and all(entry["manager"] != field.manager for entry in owners):
        # A patch that changes no value would leave the field to its present manager alone.
        owner = {"manager": field.manager, "operation": "Update", "apiVersion": resource.body["apiVersion"]}
        owner |= {"fieldsType": "FieldsV1", "fieldsV1": _nested(field.owned_path, {})}
        _patch(kubectl, resource, field, "json", [{"op": "add", "path": "/metadata/managedFields/-", "value": owner}])


def clear_field(kubectl: Kubectl, resource: Resource, field: Field) -> None:
    """Remove a field from a resource, unless the field is already unset or false.

    Raises `CliError`, also if the applied manifest sets the field, because applying it again would undo the change.
    """
    if not field.value_in(resource):
        return
    _check_unstated(resource, field)
    _patch(kubectl, resource, field, "merge", _nested(field.path, None))
    _disown(kubectl, resource, field)


def _disown(kubectl: Kubectl, resource: Resource, field: Field) -> None:
    """Remove the plugin's field manager from a resource's `metadata.managedFields`, after a field was cleared.

    Otherwise that manager would own the default value that the field now has. A later server-side apply that changes
    the value would then fail with a conflict.
    """
    for remaining in reversed(range(DISOWN_ATTEMPTS)):
        current = Resource(kubectl.get(PLURALS[resource.kind], resource.name, "--show-managed-fields"))
        managers = [owner["manager"] for owner in current.metadata.get("managedFields", ())]
        if field.manager not in managers:
            return
        entry = f"/metadata/managedFields/{managers.index(field.manager)}"
        patch = [{"op": "test", "path": f"{entry}/manager", "value": field.manager}, {"op": "remove", "path": entry}]
        try:
            _patch(kubectl, resource, field, "json", patch)
        except KubectlError:  # Another write, such as that of the status, can reorder the entries.
            if not remaining:
                raise
        else:
            return


def _patch(kubectl: Kubectl, resource: Resource, field: Field, patch_type: str, patch: object) -> None:
    # `kubectl apply --server-side` would take over the fields of a client-side apply, and then delete them.
    options = f"--type={patch_type}", f"--field-manager={field.manager}", f"--patch={json.dumps(patch)}"
    kubectl.run("patch", PLURALS[resource.kind], resource.name, *options, REQUEST_TIMEOUT)


def _owners(resource: Resource, field: Field) -> list[Body]:
    entries = resource.metadata.get("managedFields", ())
    return [entry for entry in entries if _dig(entry.get("fieldsV1"), field.owned_path) is not None]


def _check_unstated(resource: Resource, field: Field) -> None:
    if _is_stated(resource, field):
        raise CliError(
            f"the manifest of {resource.title} sets {field.path[-1]}, and applying it again would undo this change",
            "Change the manifest instead, or remove that field from it.",
        )


def _is_stated(resource: Resource, field: Field) -> bool:
    if any(owner["operation"] == "Apply" for owner in _owners(resource, field)):
        return True
    try:
        manifest = json.loads(_dig(resource.metadata, ("annotations", LAST_APPLIED)) or "{}")
    except ValueError:
        return False
    return _dig(manifest, field.path) is not None


def _dig(body: Any, path: Iterable[str]) -> Any:
    for name in path:
        body = body.get(name) if isinstance(body, dict) else None
    return body


def _nested(path: Sequence[str], value: object) -> Body:
    return {path[0]: _nested(path[1:], value) if path[1:] else value}
