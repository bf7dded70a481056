"""Helper pods that run a Python program in the Forebay image."""

from base64 import b64encode
from importlib.metadata import distribution
from io import BytesIO
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile

from packaging.requirements import Requirement

from e2e.cluster import Body
from e2e.namespace import ClusterNamespace
from e2e.release import CPU_REQUEST, Release

SLEEP = "import time; time.sleep(86400)"
PACKAGES = "/tmp/packages"
UNPACK = (
    "import base64, io, sys, zipfile; zipfile.ZipFile(io.BytesIO(base64.b64decode(input()))).extractall(sys.argv[1])"
)


def helper_pod(release: Release, name: str, program: str | Path = SLEEP, *arguments: object) -> Body:
    """Build a pod with an `app` label that meets the restricted Pod Security Standard."""
    text = program.read_text() if isinstance(program, Path) else program
    container = {
        "name": "helper",
        "image": release.image,
        "imagePullPolicy": "IfNotPresent",
        "resources": CPU_REQUEST,  # otherwise it starves on a busy node
        "command": ["python3", "-c", text, *map(str, arguments)],
        "env": [{"name": "PYTHONPATH", "value": PACKAGES}],
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    security = {"runAsNonRoot": True, "runAsUser": 10001, "seccompProfile": {"type": "RuntimeDefault"}}
    # The program ignores SIGTERM, so a longer grace period would only waste time.
    spec = {"containers": [container], "securityContext": security, "terminationGracePeriodSeconds": 1}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "labels": {"app": name}}, "spec": spec}


def copy_package(namespace: ClusterNamespace, pod: str, name: str) -> None:
    """Copy an installed pure-Python distribution and its dependencies into such a pod, which cannot download them."""
    buffer = BytesIO()
    with ZipFile(buffer, "w", ZIP_DEFLATED) as archive:
        for member, path in _package_files(name).items():
            archive.writestr(member, path.read_bytes())
    command = "exec", "-i", "-n", namespace.namespace, pod, "--", "python3", "-c", UNPACK, PACKAGES
    namespace.cluster(*command, stdin=b64encode(buffer.getvalue()).decode())


def _package_files(name: str) -> dict[str, Path]:
    package = distribution(name)
    files = {
        str(each): Path(each.locate()) for each in package.files or () if not {"..", "__pycache__"} & {*each.parts}
    }
    for requirement in map(Requirement, package.requires or ()):
        if requirement.marker is None or requirement.marker.evaluate({"extra": ""}):
            files |= _package_files(requirement.name)
    return files


def helper_service(name: str, port: int) -> Body:
    """A Service in front of such a pod."""
    spec = {"selector": {"app": name}, "ports": [{"port": port}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec}
