"""The pods of a Router: their names, and how a Router is hosted."""

import socket
from pathlib import Path

from forebay.api.manifests import read_object
from forebay.hosting.host_options import HostOptions
from forebay.hosting.replicas import router_pod_environment
from forebay.runtime.host_environment import HostEnvironment


def router(**spec):
    manifest = {"apiVersion": "forebay.dev/v1alpha1", "kind": "Router", "metadata": {"name": "main"}, "spec": spec}
    return read_object(manifest).resource


def test_router_pod_derives_replica_addresses_from_their_ordinals(monkeypatch):
    monkeypatch.setattr(socket, "gethostname", lambda: "main-router-1")
    environment = router_pod_environment("main-router.chat.svc", HostEnvironment(tls=Path("/tls")))
    assert (environment.name, environment.server_name) == ("main-router-1", "main-router.chat.svc")
    assert environment.replica_addresses(router(replicas=3)) == [
        "main-router-0.main-router-pods.chat.svc:7720",
        "main-router-2.main-router-pods.chat.svc:7720",
    ]


def test_router_pod_has_no_server_name_without_tls():
    assert router_pod_environment("main-router.chat.svc", HostEnvironment()).server_name == ""


def test_router_concurrent_call_limit_exceeds_max_processes():
    settings = HostOptions(Path()).settings(router(maxProcesses=100_000))
    assert settings.grpc.concurrent_calls > 100_000
