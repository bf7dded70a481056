"""Applies revocations to the stored configuration of a Store whose new configuration is blocked or paused."""

from forebay.api.manifests import read_object
from forebay.api.v1alpha1 import Store
from forebay.api.v1alpha1.store_grant import Grant
from forebay.runtime import InvalidArgumentError
from forebay.runtime.config.document import decode
from forebay_operator.body import Body
from forebay_operator.configuration.composition import Composition, composed
from forebay_operator.teams.admission import Admission


def valid_grants(store: Body) -> list[Grant]:
    """Return a Store's grants, whatever else in its spec is invalid. An invalid grant admits nothing."""
    bodies = (store | {"spec": {"grants": [each]}} for each in store["spec"].get("grants", ()))
    parsed = (read_object(each, lenient=True).resource for each in bodies)
    return [each.spec.grants[0] for each in parsed if isinstance(each, Store)]


def without_revoked(document: bytes, admission: Admission) -> Composition | None:
    """Return an encoded configuration without revoked access; None if it is unreadable."""
    try:
        stored = decode(1, document)
    except InvalidArgumentError:
        return None
    secrets = {name: {key: value.reveal() for key, value in keys.items()} for name, keys in stored.secrets.items()}
    composition = composed(admission.restricted(stored.manifests), secrets)
    if composition.problem:
        return composed(admission.restricted(stored.manifests, may_grow=False), secrets)
    return composition
