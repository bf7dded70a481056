"""Creates the pods that a command of the plugin needs while it runs."""

import json
import time
from contextlib import suppress

from forebay.cli.kubectl.errors import ForbiddenError, KubectlError
from forebay.cli.kubectl.kubectl import Body, Kubectl
from forebay.cli.kubectl.objects import TRUE, Pod
from forebay.cli.terminal import echo
from forebay.common.printable import printable_line

POD_SECONDS = 300
POD_TIMEOUT = f"--timeout={POD_SECONDS}s"
CHECK_INTERVAL = "--timeout=2s"
FINAL_PHASES = ("Failed", "Succeeded", "InvalidImageName", "ErrImageNeverPull")
"""Pod phases and container waiting reasons after which a pod will never become ready.

In any other state it is worth waiting. For example, a pending pod can start once the cluster adds a node.
"""
PART_OF = {"app.kubernetes.io/part-of": "forebay"}


def as_temporary(name: str, template: Body) -> Body:
    """Build a Pod manifest from a pod template, for a pod that is needed only while a command runs.

    The pod is never restarted. Its termination grace period is one second, so that it is deleted quickly.
    """
    spec = template["spec"] | {"restartPolicy": "Never", "terminationGracePeriodSeconds": 1}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"] | {"name": name}, "spec": spec}


def create(kubectl: Kubectl, body: Body) -> None:
    """Create an object. Raises `KubectlError`."""
    kubectl.run("create", "--filename=-", stdin=json.dumps(body))


def wait_until_ready(kubectl: Kubectl, name: str, remedy: str) -> None:
    """Wait until a pod is ready. Raises `KubectlError` if it fails or takes too long.

    While waiting, print each new reason that Kubernetes gives for the pod not starting.
    """
    deadline = time.monotonic() + POD_SECONDS
    printed = {""}
    while not _becomes_ready(kubectl, name):
        pod = Pod(kubectl.get("pod", name))
        if pod.ready.status == TRUE:
            return
        cause = printable_line(pod.obstacle or _latest_warning(kubectl, pod))
        if pod.phase in FINAL_PHASES or time.monotonic() >= deadline:
            raise KubectlError(f"pod {name} did not become ready ({pod.phase}: {cause or pod.ready.message})", remedy)
        if cause not in printed:
            printed.add(cause)
            echo(f"Pod {name} is waiting ({pod.phase}): {cause}", err=True)


def _becomes_ready(kubectl: Kubectl, name: str) -> bool:
    try:
        kubectl.run("wait", f"pod/{name}", "--for=condition=Ready", CHECK_INTERVAL)
    except ForbiddenError:
        raise
    except KubectlError:
        return False
    return True


def _latest_warning(kubectl: Kubectl, pod: Pod) -> str:
    """Return the message of a pod's latest warning Event. Only Events report that a volume cannot be mounted."""
    events = []
    with suppress(KubectlError):  # The user may not be allowed to list them.
        events = kubectl.items("events", f"--field-selector=involvedObject.uid={pod.uid},type=Warning")
    latest: Body = max(events, key=lambda event: event.get("lastTimestamp") or "", default={})
    return str(latest.get("message", ""))
