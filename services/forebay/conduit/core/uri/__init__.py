"""Validation, matching and indexing of resource URIs and wildcard patterns."""

from forebay.conduit.core.uri.index import UriIndex
from forebay.conduit.core.uri.pattern import matches
from forebay.conduit.core.uri.syntax import MAX_URI, canonical, check_uri, is_pattern, uri_error

__all__ = ["MAX_URI", "UriIndex", "canonical", "check_uri", "is_pattern", "matches", "uri_error"]
