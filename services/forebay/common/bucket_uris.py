"""Recognizes the URIs of S3, Azure and Google Cloud Storage.

The regular expressions are also valid in Kubernetes schemas.
"""

import re

S3_BUCKET = "s3a?://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]"
AZURE_CONTAINER = (
    "abfss?://[a-z0-9][a-z0-9-]{1,61}[a-z0-9]@[a-z0-9]{3,24}"
    r"\.dfs\.core\.(windows\.net|usgovcloudapi\.net|chinacloudapi\.cn)"
)
GOOGLE_BUCKET = "gs://[a-z0-9][a-z0-9._-]{1,220}[a-z0-9]"
BUCKET = f"({S3_BUCKET}|{AZURE_CONTAINER}|{GOOGLE_BUCKET})"
FORMS = "s3://BUCKET/PATH, gs://BUCKET/PATH or abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH"


def is_in_bucket(uri: str) -> bool:
    """Return whether a URI is on S3, Azure or Google Cloud Storage."""
    return _is_below(BUCKET, uri)


def is_azure(uri: str) -> bool:
    """Return whether a URI is on Azure Blob Storage."""
    return _is_below(AZURE_CONTAINER, uri)


def is_google(uri: str) -> bool:
    """Return whether a URI is on Google Cloud Storage."""
    return _is_below(GOOGLE_BUCKET, uri)


def is_azure_or_google(uri: str) -> bool:
    """Return whether a URI is on Azure or Google Cloud Storage."""
    return is_azure(uri) or is_google(uri)


def _is_below(bucket: str, uri: str) -> bool:
    return re.match(f"{bucket}(/|$)", uri) is not None
