"""Protects a ConduitNode or an NNTP listener whose manifest names nobody with a Secret that its namespace shares.

The Secrets have no owner, so that they outlast any one service, and a device that has the key keeps working.
"""

from base64 import b64encode
from collections.abc import Iterator
from dataclasses import replace
from secrets import token_urlsafe
from typing import Any

from forebay.api.generated_credentials import (
    CONDUIT_KEY,
    CONDUIT_SECRET,
    FEEDER_ACCOUNT,
    FEEDER_KEY,
    FEEDER_SECRET,
    SHARED_AUTHENTICATION,
)
from forebay_operator.body import Body
from forebay_operator.configuration import secret_texts
from forebay_operator.errors import ConflictError
from forebay_operator.kube.kinds import CONDUIT_NODE, OUTFEED
from forebay_operator.reconcile.configuration.config_sources import ConfigSources
from forebay_operator.reconcile.secret_store import SecretStore
from forebay_operator.resources.labels import MANAGED_LABELS


def with_default_credentials(service: Body) -> Body:
    """Return a service's manifest with the generated key or account, if it does not say whom to admit."""
    spec = service.get("spec") or {}
    if service["kind"] == CONDUIT_NODE.kind and not (spec.get("authentication") or spec.get("allowAnonymous")):
        return service | {"spec": spec | {"authentication": SHARED_AUTHENTICATION}}
    nntp = _nntp_listener(service)
    if nntp is not None and not (nntp.get("allow") or nntp.get("users")):
        listeners = spec["listeners"] | {"nntp": nntp | {"users": [FEEDER_ACCOUNT]}}
        return service | {"spec": spec | {"listeners": listeners}}
    return service


async def with_generated_secrets(secrets: SecretStore, sources: ConfigSources) -> ConfigSources:
    """Return the sources with the generated Secrets that the service needs, and create those that do not exist.

    An Outfeed also gets the account of each Outfeed that it feeds, if that is the generated one.
    """
    sources = replace(sources, targets=list(map(with_default_credentials, sources.targets)))
    namespace, values = sources.service["metadata"]["namespace"], dict(sources.secrets)
    for name, key in _needed(sources):
        if f"{namespace}/{name}" not in values:
            values[f"{namespace}/{name}"] = secret_texts(await _find_or_create(secrets, namespace, name, key))
    return replace(sources, secrets=values)


def _needed(sources: ConfigSources) -> Iterator[tuple[str, str]]:
    if sources.service["spec"].get("authentication") == SHARED_AUTHENTICATION:
        yield CONDUIT_SECRET, CONDUIT_KEY
    listeners = map(_nntp_listener, (sources.service, *sources.targets))
    if any(listener and listener.get("users") == [FEEDER_ACCOUNT] for listener in listeners):
        yield FEEDER_SECRET, FEEDER_KEY


def _nntp_listener(service: Body) -> Any:
    return service.get("spec", {}).get("listeners", {}).get("nntp") if service["kind"] == OUTFEED.kind else None


async def _find_or_create(secrets: SecretStore, namespace: str, name: str, key: str) -> Body:
    if found := await secrets.find(namespace, name):
        return found
    metadata = {"name": name, "namespace": namespace, "labels": MANAGED_LABELS}
    data = {key: b64encode(token_urlsafe(32).encode()).decode()}
    try:
        return await secrets.put({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}, None)
    except ConflictError:
        # Another service of the namespace was faster.
        if found := await secrets.find(namespace, name):
            return found
        raise
