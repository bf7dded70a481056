"""Resolving the Redis URL of a Spill resource."""

import pytest

from forebay.api import read_objects
from forebay.common.errors import FieldError
from forebay.runtime.config.document import ConfigDocument
from forebay.runtime.security.secret import Secret
from forebay.spill.resource import spill_url
from support.common.manifests import NAMESPACE, spill

FROM_SECRET = {"urlFrom": {"secretRef": {"name": "redis", "key": "url"}}}


def url(secrets=None, **spec):
    (reading,) = read_objects([spill(**spec)])
    assert not reading.violations
    return spill_url(reading.resource, ConfigDocument(1, (), secrets or {}), None)


def violation_of(**given):
    with pytest.raises(FieldError) as caught:
        url(**given)
    return caught.value.violation


def secret(value):
    return {f"{NAMESPACE}/redis": {"url": Secret(value)}}


def test_spill_url_is_taken_from_the_spec():
    assert url(url="redis://r.example:6379/0") == "redis://r.example:6379/0"


def test_spill_url_is_read_from_a_secret():
    assert url(secret("redis://:hush@r.example"), **FROM_SECRET) == "redis://:hush@r.example"


def managed():
    (reading,) = read_objects([spill(managed={})])
    return reading.resource


def test_managed_spill_resolves_to_the_url_of_its_server():
    assert spill_url(managed(), ConfigDocument(1), lambda each: f"unix:///{each.metadata.name}") == "unix:///main"


def test_managed_spill_is_rejected_where_no_server_can_be_run():
    with pytest.raises(FieldError) as caught:
        spill_url(managed(), ConfigDocument(1), None)
    assert caught.value.violation.field == "spec.managed"


def test_missing_secret_is_reported_on_the_secret_ref_field():
    assert violation_of(**FROM_SECRET).field == "spec.urlFrom.secretRef"


def test_invalid_url_in_a_secret_is_reported_without_revealing_it():
    violation = violation_of(secrets=secret("http://:hush@r.example"), **FROM_SECRET)
    assert violation.field == "spec.urlFrom.secretRef"
    assert violation.description.startswith("is not a valid Redis URL: ")
    assert "hush" not in violation.description
