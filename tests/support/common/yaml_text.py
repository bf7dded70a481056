"""Reads YAML with libyaml. PyYAML's own parser needs seconds for the chart's CRDs."""

import yaml

from forebay.api.files.document import Loader


def load_yaml(text):
    return yaml.load(text, Loader)  # noqa: S506 - it is a safe loader


def load_yaml_documents(text):
    """Return the documents that are not empty."""
    return [document for document in yaml.load_all(text, Loader) if document]
