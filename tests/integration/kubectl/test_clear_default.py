"""The changelog's script that removes former defaults, against a real API server."""

import os
import re
import subprocess

import pytest

from support.common.environment import CHECKOUT
from support.kube.access import as_stream, binaries, in_thread
from support.kube.operator_namespace import resource

pytestmark = pytest.mark.slow

WAYS = {"client": ("apply",), "server": ("apply", "--server-side"), "created": ("create",)}


async def test_clear_default_removes_only_what_no_manifest_states(apiserver, namespace):
    # The CRD stores `pause: false` as a default, as earlier ones did with the fields that the script clears.
    spec = {"announcerRef": {"name": "hub"}, "url": "http://tracker.example/announce"}
    for way, verb in WAYS.items():
        manifests = [resource("Forwarder", way, **spec), resource("Forwarder", f"{way}-stated", **spec, pause=False)]
        options = "-n", namespace.name, "--validate=false", "--filename=-"
        apiserver.admin.kubectl(*verb, *options, stdin=as_stream(manifests))
    function = re.search(r"clear_default\(\) \{.*?\n    \}\n", (CHECKOUT / "CHANGELOG.md").read_text(), re.DOTALL)[0]
    script = function.replace("--all-namespaces", f"-n {namespace.name}") + "clear_default forwarders pause false"
    environment = os.environ | {
        "KUBECONFIG": str(apiserver.kubeconfig),
        "PATH": f"{binaries()}{os.pathsep}{os.environ['PATH']}",
    }

    printed = await in_thread(lambda: subprocess.check_output(["/bin/sh", "-c", script], env=environment, text=True))

    assert set(re.findall(r"/(\S+) patched", printed)) == {"client", "server"}
    assert set(re.findall(r"/(\S+) in .* manifest states", printed)) == {"client-stated", "server-stated"}
    assert set(re.findall(r"/(\S+) in .* may be", printed)) == {"created", "created-stated"}
