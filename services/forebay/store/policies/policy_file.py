"""Saves the last valid version of each policy in `policies.json`. All functions block.

If a configured policy is invalid when the Store starts, the saved version is used instead.
"""

import json
from collections.abc import Mapping
from pathlib import Path

import structlog

from forebay.api.v1alpha1 import StorePolicy
from forebay.common.errors import FieldError
from forebay.msgstore import MessageStoreError, RealDisk, replace
from forebay.store.policies.matching import Policy

log = structlog.stdlib.get_logger(__name__)

NAME = "policies.json"


def read(directory: Path) -> dict[str, Policy]:
    """Read the last valid policies from `policies.json`, and return them by resource name.

    A missing or damaged file gives no policies, because the configuration supplies the valid ones anyway.
    """
    try:
        resources = map(StorePolicy.model_validate, json.loads((directory / NAME).read_bytes()))
        return {item.metadata.name: Policy.of(item) for item in resources}
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, TypeError, RecursionError, FieldError) as error:
        log.warning("the last valid policies cannot be read", file=str(directory / NAME), problem=str(error))
        return {}


def write(directory: Path, policies: Mapping[str, Policy]) -> bool:
    """Save the policies to `policies.json`, and return whether that worked.

    An error is only logged. A full disk must not prevent applying a policy that would free space.
    """
    manifests = [{"metadata": {"name": name}, "spec": policy.spec.given()} for name, policy in policies.items()]
    try:
        replace(RealDisk(directory), NAME, json.dumps(manifests).encode())
    except (OSError, MessageStoreError) as error:
        log.warning("the policies cannot be saved", file=str(directory / NAME), problem=str(error))
        return False
    return True
