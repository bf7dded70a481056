"""Derives the Redis URL and the client settings from a Spill resource."""

import ssl
from collections.abc import Callable
from pathlib import Path

from forebay.api.v1alpha1 import Announcer, ConduitNode, Durability, Outfeed, Router, SecretReference, Spill
from forebay.api.v1alpha1.spill import Persistence, SpillSpec
from forebay.common.errors import FieldError
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.host_environment import ManagedUrl
from forebay.runtime.leases.holder import holder
from forebay.spill.errors import SpillSettingsError
from forebay.spill.redis.address import Address, encode_options, parse_url, with_options
from forebay.spill.redis.connection import check_ca_bundle, check_key_pair
from forebay.spill.settings import SpillSettings

"""A function that returns the URL of the Redis server that Forebay runs for a managed Spill resource."""
ReadSecret = Callable[[SecretReference, str], str]
"""A function that returns the value of a referenced Secret key.

Its second argument is the name of the referring field, for error messages.
"""


def spill_url(spill: Spill, document: ConfigDocument, managed: ManagedUrl | None) -> str:
    """Return the Redis URL for a Spill resource, with its TLS and persistence settings as query options.

    `managed` returns the URL of a Redis server that Forebay runs itself. It is None if this process cannot run one.
    Raises `FieldError` if the URL is missing or invalid.
    """

    def read(reference: SecretReference, source: str) -> str:
        return document.referenced(spill.metadata.namespace, reference.name, reference.key, source).reveal()

    return resolve_url(spill, read, managed)


def resolve_url(spill: Spill, read: ReadSecret, managed: ManagedUrl | None) -> str:
    """Return the Redis URL of a Spill resource, with its TLS and persistence settings as URL options.

    `read` supplies the values of the Secrets that the resource refers to.
    """
    spec = spill.spec
    if spec.managed:
        if managed is None:
            raise FieldError("spec.managed", "this process cannot run a managed server: specify url or urlFrom instead")
        if spec.tls:
            raise FieldError(
                "spec.tls", "is not for a managed server: set managed.tls instead, or specify url or urlFrom"
            )
        return with_options(managed(spill), _options(spec, read))
    source = "spec.urlFrom.secretRef" if spec.url_from else "spec.url"
    url = with_options(read(spec.url_from.secret_ref, source) if spec.url_from else spec.url or "", "")
    if spec.tls and not _parsed(source, url).tls:
        raise FieldError("spec.tls", "the URL does not use TLS: change its scheme from redis to rediss, or remove tls")
    url = with_options(url, _options(spec, read))
    if not _parsed(source, url).persistent and spec.durability is Durability.ALWAYS:
        raise FieldError("spec.durability", "always conflicts with persistence=optional in the URL: remove one")
    return url


def _options(spec: SpillSpec, read: ReadSecret) -> str:
    options = {"persistence": "optional"} if spec.persistence is Persistence.OPTIONAL else {}
    if spec.tls and spec.tls.authorities_from:
        source = "spec.tls.authoritiesFrom.secretRef"
        options["ssl_ca_data"] = read(spec.tls.authorities_from.secret_ref, source)
        try:
            check_ca_bundle(options["ssl_ca_data"])
        except ssl.SSLError as error:
            raise FieldError(source, "must hold CA certificates in PEM format") from error
    if spec.tls and (client := spec.tls.client):
        options["ssl_cert_data"] = read(client.certificate_from.secret_ref, "spec.tls.client.certificateFrom.secretRef")
        options["ssl_key_data"] = read(client.key_from.secret_ref, "spec.tls.client.keyFrom.secretRef")
        try:
            check_key_pair(options["ssl_cert_data"], options["ssl_key_data"])
        except ssl.SSLError as error:
            raise FieldError("spec.tls.client", "must be a PEM certificate and its unencrypted key") from error
    return encode_options(options)


def client_settings(url: str, durability: Durability | None, directory: Path) -> SpillSettings:
    """Return the settings for a service's Redis client.

    The service's data `directory` stores the ID under which it holds leases.
    """
    return SpillSettings(
        url=url,
        durability="always" if durability is Durability.ALWAYS else "everysec",
        holder=holder(directory),
        is_service=True,
    )


def is_used(spill: Spill, resource: Announcer | ConduitNode | Outfeed | Router | None) -> bool:
    """Return whether `resource` refers to this Spill."""
    if resource is None or resource.spec.spill_ref is None:
        return False
    return (spill.metadata.namespace, spill.metadata.name) == (
        resource.metadata.namespace,
        resource.spec.spill_ref.name,
    )


def _parsed(source: str, url: str) -> Address:
    try:
        return parse_url(url)
    except SpillSettingsError as error:
        raise FieldError(source, f"is not a valid Redis URL: {error}") from error


def placeholder_url(spill: Spill) -> str:
    """Return a valid URL for a managed Spill. Nothing connects to it."""
    return f"redis://{spill.metadata.name}.invalid"


def planned_url(managed: ManagedUrl | None) -> ManagedUrl | None:
    """Return a version of the `managed` callback that has no side effects, or None if `managed` is None.

    The real callback starts or reconfigures a Redis server and returns its URL. The replacement only returns a
    placeholder URL.
    """
    return None if managed is None else placeholder_url
