"""Keeps the last valid policies in `policies.json`, for a start at which one is invalid. All functions block."""

import json
from collections.abc import Mapping
from pathlib import Path

import structlog

from forebay.api.v1alpha1 import StorePolicy
from forebay.msgstore import MessageStoreError, RealDisk, replace
from forebay.runtime.errors import FieldError
from forebay.store.policies.matching import Policy

log = structlog.stdlib.get_logger(__name__)

NAME = "policies.json"


def read(directory: Path) -> dict[str, Policy]:
    """Return the policies by resource name. The configuration has the valid ones, so damage stops nothing."""
    try:
        resources = map(StorePolicy.model_validate, json.loads((directory / NAME).read_bytes()))
        return {each.metadata.name: Policy.of(each) for each in resources}
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, TypeError, RecursionError, FieldError) as error:
        log.warning("the last valid policies cannot be read", file=str(directory / NAME), problem=str(error))
        return {}


def write(directory: Path, policies: Mapping[str, Policy]) -> bool:
    """Store the policies, and return whether that worked. A full disk must not hold up a policy that would free it."""
    manifests = [{"metadata": {"name": name}, "spec": each.spec.given()} for name, each in policies.items()]
    try:
        replace(RealDisk(directory), NAME, json.dumps(manifests).encode())
    except (OSError, MessageStoreError) as error:
        log.warning("the policies cannot be saved", file=str(directory / NAME), problem=str(error))
        return False
    return True
