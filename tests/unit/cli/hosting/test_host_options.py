"""The host settings that follow from a service's resource."""

from pathlib import Path

import pytest

from forebay.api.v1alpha1 import Announcer, ConduitNode, Router
from forebay.cli.hosting.host_options import HostOptions
from forebay.runtime.grpc.server import PENDING_CALL_BYTES


@pytest.mark.parametrize(("model", "spec"), [(Announcer, {}), (ConduitNode, {}), (Router, {"domain": "east"})])
def test_waiting_calls_fit_in_the_memory_limit(model, spec):
    resource = model.model_validate({"metadata": {"name": "main"}, "spec": spec | {"memory": "512MiB"}})
    settings = HostOptions(Path("unused")).settings(resource)
    assert settings.grpc.pending_calls * PENDING_CALL_BYTES < resource.spec.memory / 3
