"""Creates the pods that a command of the plugin needs while it runs."""

import json

from forebay.cli.kubectl.errors import KubectlError
from forebay.cli.kubectl.kubectl import Body, Kubectl
from forebay.cli.kubectl.objects import Pod

POD_TIMEOUT = "--timeout=300s"
PART_OF = {"app.kubernetes.io/part-of": "forebay"}


def as_temporary(name: str, template: Body) -> Body:
    """Return a pod that is not restarted, and whose deletion does not wait for it."""
    spec = template["spec"] | {"restartPolicy": "Never", "terminationGracePeriodSeconds": 1}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"] | {"name": name}, "spec": spec}


def create(kubectl: Kubectl, body: Body) -> None:
    """Create an object. Raises `KubectlError`."""
    kubectl.run("create", "--filename=-", stdin=json.dumps(body))


def wait_until_ready(kubectl: Kubectl, name: str, remedy: str) -> None:
    """Wait for a pod. Raises `KubectlError` with the reason why it is not ready."""
    try:
        kubectl.run("wait", f"pod/{name}", "--for=condition=Ready", POD_TIMEOUT)
    except KubectlError as error:
        ready = Pod(kubectl.get("pod", name)).ready
        raise KubectlError(f"{error.message} ({ready.reason}: {ready.message})", remedy) from error
