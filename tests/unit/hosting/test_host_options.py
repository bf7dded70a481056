"""The host settings that follow from a service's resource."""

from pathlib import Path

import pytest

from forebay.api.v1alpha1 import Announcer, ConduitNode, Router, Store
from forebay.common.errors import AddressError
from forebay.hosting.host_options import HostOptions
from forebay.runtime.grpc.server import PENDING_CALL_BYTES, bind


@pytest.mark.parametrize(("model", "spec"), [(Announcer, {}), (ConduitNode, {}), (Router, {"domain": "east"})])
def test_waiting_calls_fit_in_the_memory_limit(model, spec):
    resource = model.model_validate({"metadata": {"name": "main"}, "spec": spec | {"memory": "512MiB"}})
    settings = HostOptions(Path("unused")).settings(resource)
    assert settings.grpc.pending_calls * PENDING_CALL_BYTES < resource.spec.memory / 3


def test_grpcs_follows_the_address_of_grpc_and_never_listens_without_tls():
    spec = {"listeners": {"grpc": {"address": "127.0.0.1"}, "grpcs": {}}}
    store = Store.model_validate({"metadata": {"name": "main"}, "spec": spec})
    settings = HostOptions(Path("unused"), insecure=True).settings(store).grpc
    assert settings.login_listen == "127.0.0.1:7671"
    with pytest.raises(AddressError, match="grpcs needs a certificate"):
        bind(None, settings, None)
