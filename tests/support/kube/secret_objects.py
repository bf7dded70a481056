"""Builders for Secrets and for references to their keys."""

from base64 import b64encode

from support.kube.operator_harness import secret


def source(name, key="password"):
    return {"secretRef": {"name": name, "key": key}}


def with_texts(name, **texts):
    return secret(name) | {"data": {key: b64encode(text.encode()).decode() for key, text in texts.items()}}
