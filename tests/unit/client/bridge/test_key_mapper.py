"""Mapping between conduit URIs and zenoh keys."""

import pytest
import zenoh
from hypothesis import given
from hypothesis import strategies as st

from forebay.client.bridge.key_mapper import KeyMapper
from forebay.protocols.conduit.uri.pattern import Pattern
from forebay.protocols.conduit.uri.syntax import uri_error

PARTS = st.lists(st.text("ab-", min_size=1, max_size=3), min_size=1, max_size=4)
URIS = PARTS.map(lambda parts: "/" + "/".join(parts))
PATTERNS = st.text("ab/*?", min_size=1, max_size=10).map(lambda text: f"/{text}").filter(lambda uri: not uri_error(uri))


@pytest.mark.slow
@given(URIS, st.sampled_from(["", "site", "site/conduit"]))
def test_conduit_uri_round_trips_through_its_zenoh_key(uri, prefix):
    mapper = KeyMapper(prefix)
    key = mapper.to_key(uri)
    assert mapper.to_uri(key) == uri
    assert str(zenoh.KeyExpr(key)) == key


@pytest.mark.slow
@given(PATTERNS, URIS)
def test_key_expression_includes_the_key_of_every_matching_uri(pattern, uri):
    mapper = KeyMapper("site")
    if Pattern(pattern).matches(uri):
        assert zenoh.KeyExpr.autocanonize(mapper.to_key_expression(pattern)).includes(mapper.to_key(uri))


@pytest.mark.parametrize(
    ("pattern", "selector"),
    [
        ("/**", "**"),
        ("**", "**"),
        ("/plant/*/temp", "plant/*/temp"),
        ("/plant/oven-*", "plant/oven-$*"),
        ("/plant/?", "plant/*"),
        ("/plant/o?en*x", "plant/o$*en$*x"),
        ("/plant/a**z/temp", "plant/**"),
    ],
)
def test_pattern_maps_to_the_narrowest_zenoh_key_expression(pattern, selector):
    assert KeyMapper().to_key_expression(pattern) == selector


@pytest.mark.parametrize(
    "key",
    ["elsewhere/a", "site", "site/a.b", "site/a b", "site/é", "site/a*b", "site/**", f"site/{'a' * 300}"],
    ids=["outside", "prefix-alone", "dot", "blank", "letter", "star", "all", "long"],
)
def test_unmappable_zenoh_key_has_no_uri(key):
    assert KeyMapper("site").to_uri(key) is None


def test_wildcard_pattern_has_no_zenoh_key():
    assert KeyMapper().to_key("/plant/*") is None
