"""Applies revocations to the stored configuration of a Store whose new configuration is blocked or paused."""

from collections.abc import Mapping

from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import Store
from forebay.api.v1alpha1.store_grant import Grant
from forebay.runtime import InvalidArgumentError
from forebay.runtime.config.document import decode
from forebay_operator.body import Body
from forebay_operator.configuration.composition import Composition, composed
from forebay_operator.teams.admission import PASSWORD_FIELDS, Admission


def valid_grants(store: Body) -> list[Grant]:
    """Return a Store's grants, whatever else in its spec is invalid. An invalid grant admits nothing."""
    bodies = (store | {"spec": {"grants": [each]}} for each in store["spec"].get("grants", ()))
    parsed = (read_object(each, lenient=True).resource for each in bodies)
    return [each.spec.grants[0] for each in parsed if isinstance(each, Store)]


def without_revoked(
    document: bytes, admission: Admission, store: Body, passwords: Mapping[str, Mapping[str, str]]
) -> Composition | None:
    """Return an encoded configuration without revoked access; None if it is unreadable.

    `passwords` has the present value of each password field, by the user's UID.
    """
    try:
        stored = decode(1, document)
    except InvalidArgumentError:
        return None
    secrets = {name: {key: value.reveal() for key, value in keys.items()} for name, keys in stored.secrets.items()}
    manifests = [
        _with_access(each, store) if each["kind"] == "Store" else _with_passwords(each, passwords, secrets)
        for each in stored.manifests
    ]
    composition = composed(admission.restricted(manifests), secrets)
    if composition.problem:
        # There is no room for any change, so the users whose passwords have changed are left out.
        kept = [
            old for old, new in zip(stored.manifests, manifests, strict=True) if old is new or old["kind"] == "Store"
        ]
        return composed(admission.restricted(kept, may_grow=False), secrets)
    return composition


def _with_access(stored: Body, current: Body) -> Body:
    """Return a Store with its present grants and access rules. No rules would admit everybody, so that has to wait."""
    spec = dict(stored["spec"])
    if (grants := valid_grants(current)) != valid_grants(stored):
        spec["grants"] = list({each.namespace: each.given() for each in grants}.values())
    rules = current["spec"].get("access")
    if rules and read_object(current | {"spec": {"access": rules}}, lenient=True).resource:
        spec["access"] = rules
    return stored | {"spec": spec}


def _with_passwords(
    stored: Body, passwords: Mapping[str, Mapping[str, str]], secrets: dict[str, dict[str, str]]
) -> Body:
    """Return a user with its present passwords, which are added to `secrets`; anything else as it is."""
    metadata = stored["metadata"]
    current = passwords.get(metadata["uid"])
    references = {field: stored["spec"][field]["secretRef"] for field in PASSWORD_FIELDS if field in stored["spec"]}
    previous = {
        field: value
        for field, each in references.items()
        if (value := secrets.get(f"{metadata['namespace']}/{each['name']}", {}).get(each["key"])) is not None
    }
    if current is None or current == previous:
        return stored
    name = f"passwords-{metadata['uid']}"
    secrets[f"{metadata['namespace']}/{name}"] = dict(current)
    spec = {field: value for field, value in stored["spec"].items() if field not in PASSWORD_FIELDS}
    return stored | {"spec": spec | {field: {"secretRef": {"name": name, "key": field}} for field in current}}
