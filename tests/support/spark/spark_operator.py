"""A fake of Kubeflow's Spark operator, whose image is not available. It creates driver pods for SparkApplications.

The behavior that Forebay relies on follows version 2.5: each attempt runs spark-submit in cluster mode with the same
pod templates and options, states occur in the same order, failed attempts are retried according to the restart
policy, and pods are deleted with their SparkApplication. The submission runs in a pod of the Spark image, and its
whole log is the error message if it fails. There is no webhook, TTL or UI port.

To run it by hand until Ctrl-C, on the cluster of KUBECONFIG: `python -m support.spark.spark_operator NAMESPACE`.
"""

import json
import os
import signal
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Self

from e2e.cluster import Body, Cluster, until
from support.kube.access import KubectlError
from support.spark import spark_crd

ACCOUNT = "spark-operator"
APP = "sparkoperator.k8s.io/app-name"
LAUNCHED = "sparkoperator.k8s.io/launched-by-spark-operator"
KIND = "sparkapplications.sparkoperator.k8s.io"
SUBMIT = "/opt/spark/bin/spark-submit"
TEMPLATES = "/templates"
STEP_SECONDS = 1.0
SUBMIT_SECONDS = 600
SUBMIT_ERROR = "failed to submit spark application: failed to run spark-submit: "
RBAC_RULES = [
    {
        "apiGroups": [""],
        "resources": ["pods", "services", "configmaps"],
        "verbs": ["get", "list", "create", "patch", "update", "delete"],
    },
]


def install_spark_crd(cluster: Cluster) -> None:
    if not cluster.exists("crd", KIND):
        cluster("create", "-f", "-", stdin=json.dumps(spark_crd.definition()))
    until(lambda: cluster.json("get", KIND, "-n", "default"))


class SparkOperator:
    """Reconciles the SparkApplications of one namespace while entered. The CRD must be installed."""

    def __init__(self, cluster: Cluster, namespace: str) -> None:
        self.cluster = cluster
        self.namespace = namespace
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, name="spark operator", daemon=True)
        self.problems: list[str] = []

    def __enter__(self) -> Self:
        self.cluster.apply(*account(self.namespace), namespace=self.namespace)
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def _run(self) -> None:
        while not self._stop.wait(STEP_SECONDS):
            try:
                self.step()
            except KubectlError as error:
                # For example, an object was just deleted. The next step sees that.
                self.problems.append(str(error))

    def step(self) -> None:
        """Reconcile every application once."""
        pods = {body["metadata"]["name"]: body for body in self.cluster.items("pods", self.namespace, APP)}
        for app in self.cluster.items(KIND, self.namespace):
            if change := next_status(app, pods, datetime.now(UTC), self._read_log):
                self._transition(app, change)

    def _read_log(self, pod: str) -> str:
        return self.cluster("logs", pod, "-n", self.namespace)

    def _transition(self, app: Body, status: Body) -> None:
        """Perform the actions of a state transition, then update the status."""
        state = status["applicationState"]["state"]
        if state == "SUBMITTED":
            self.cluster.apply(*submission(app, status["submissionAttempts"]), namespace=self.namespace)
        elif state == "PENDING_RERUN":
            name = f"{app['metadata']['name']}-driver"
            self.cluster("delete", "pod", name, "-n", self.namespace, "--ignore-not-found")
        self.cluster(
            *("patch", KIND, app["metadata"]["name"], "-n", self.namespace, "--subresource=status", "--type=merge"),
            *("-p", json.dumps({"status": status})),
        )


def state_of(app: Body) -> str:
    return str(app.get("status", {}).get("applicationState", {}).get("state", ""))


def next_status(app: Body, pods: Mapping[str, Body], now: datetime, read_log: Callable[[str], str]) -> Body | None:
    """Return an application's next status, or None if it is unchanged."""
    status, policy = app.get("status", {}), app["spec"]["restartPolicy"]
    state, name = state_of(app), app["metadata"]["name"]
    submissions, executions = status.get("submissionAttempts", 0), status.get("executionAttempts", 0)
    if state in ("", "PENDING_RERUN"):
        if f"{name}-driver" in pods:
            return None
        attempts = {"submissionAttempts": submissions + 1, "executionAttempts": executions + 1}
        return make_status("SUBMITTED", lastSubmissionAttemptTime=stamp(now), **attempts)
    if state == "SUBMITTED":
        submitter = pods.get(submitter_name(app, submissions), {})
        if phase(submitter) == "Failed":
            return make_status("SUBMISSION_FAILED", SUBMIT_ERROR + read_log(submitter["metadata"]["name"]))
    if state == "SUBMISSION_FAILED":
        retries = policy.get("onSubmissionFailureRetries", 0)
        return retry_or_fail(status, submissions <= retries, policy.get("onSubmissionFailureRetryInterval", 0), now)
    if state == "FAILING":
        retries = policy.get("onFailureRetries", 0)
        return retry_or_fail(status, executions <= retries, policy.get("onFailureRetryInterval", 0), now)
    if state in ("SUBMITTED", "RUNNING"):
        return status_from_driver(state, pods.get(f"{name}-driver", {}), now)
    if state == "SUCCEEDING":
        return make_status("COMPLETED")
    return None


def status_from_driver(state: str, driver: Body, now: datetime) -> Body | None:
    """Derive the next status from the phase of the driver pod."""
    if not driver and state == "RUNNING":
        return make_status("FAILING", "driver pod not found", terminationTime=stamp(now))
    if phase(driver) == "Running" and state == "SUBMITTED":
        return make_status("RUNNING", driverInfo={"podName": driver["metadata"]["name"]})
    if phase(driver) == "Succeeded":
        return make_status("SUCCEEDING", terminationTime=stamp(now))
    if phase(driver) == "Failed":
        return make_status("FAILING", f"driver container failed with {message(driver)}", terminationTime=stamp(now))
    return None


def retry_or_fail(status: Body, can_retry: bool, interval: int, now: datetime) -> Body | None:
    """Return the status for a retry once it is due, or FAILED if no retries remain."""
    if not can_retry:
        return make_status("FAILED", status["applicationState"].get("errorMessage", ""), terminationTime=stamp(now))
    last = datetime.fromisoformat(status["lastSubmissionAttemptTime"])
    waited = (now - last).total_seconds()
    return make_status("PENDING_RERUN") if waited >= interval * status["submissionAttempts"] else None


def make_status(state: str, problem: str = "", **more: Any) -> Body:
    return {"driverInfo": {}, **more, "applicationState": {"state": state, "errorMessage": problem}}


def stamp(moment: datetime) -> str:
    return moment.strftime("%Y-%m-%dT%H:%M:%SZ")


def phase(pod: Body) -> str:
    return str(pod.get("status", {}).get("phase", ""))


def message(pod: Body) -> str:
    """Describe how a pod's container exited."""
    for container in pod["status"].get("containerStatuses", []):
        ended = container["state"].get("terminated", {})
        return f"ExitCode: {ended.get('exitCode')}, Reason: {ended.get('reason')}"
    return "no container"


def submitter_name(app: Body, attempt: int) -> str:
    return f"{app['metadata']['name']}-submit-{attempt}"


def submission(app: Body, attempt: int) -> list[Body]:
    """Return the submission pod and the ConfigMap of its pod templates."""
    metadata, name = app["metadata"], submitter_name(app, attempt)
    owner = {"apiVersion": app["apiVersion"], "kind": app["kind"], "name": metadata["name"], "uid": metadata["uid"]}
    head = {"name": name, "ownerReferences": [owner], "labels": {APP: metadata["name"]}}
    files = {f"{part}.json": json.dumps(template(app, part, owner)) for part in ("driver", "executor")}
    container = {
        "name": "submit",
        "image": app["spec"]["image"],
        "imagePullPolicy": "IfNotPresent",
        "command": [SUBMIT, *arguments(app, attempt)],
        "resources": {"requests": {"cpu": "100m"}},  # otherwise it starves on a busy node
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": [{"name": "templates", "mountPath": TEMPLATES}, {"name": "tmp", "mountPath": "/tmp"}],
        "securityContext": {
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "runAsNonRoot": True,
            "runAsUser": 10001,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    spec = {
        "serviceAccountName": ACCOUNT,
        "restartPolicy": "Never",
        "activeDeadlineSeconds": SUBMIT_SECONDS,
        "containers": [container],
        "volumes": [{"name": "templates", "configMap": {"name": name}}, {"name": "tmp", "emptyDir": {}}],
    }
    return [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": head, "data": files},
        {"apiVersion": "v1", "kind": "Pod", "metadata": head, "spec": spec},
    ]


def template(app: Body, part: str, owner: Body) -> Body:
    """Return a pod template owned by the SparkApplication. Spark adds the driver as an owner of executors."""
    own = app["spec"][part]["template"]
    return {"apiVersion": "v1", "kind": "Pod", **own, "metadata": {**own["metadata"], "ownerReferences": [owner]}}


def arguments(app: Body, attempt: int) -> list[str]:
    """Return the arguments of spark-submit."""
    words = ["--master", "k8s://https://kubernetes.default.svc", "--deploy-mode", app["spec"]["mode"]]
    words += ["--name", app["metadata"]["name"]]
    for timeout in ("connectionTimeout", "requestTimeout"):  # a busy machine exceeds the default of 10 seconds
        words += ["--conf", f"spark.kubernetes.submission.{timeout}=120000"]
    for key, value in configuration(app, attempt):
        words += ["--conf", f"{key}={value}"]
    return [*words, app["spec"]["mainApplicationFile"], *app["spec"]["arguments"]]


def configuration(app: Body, attempt: int) -> Iterator[tuple[str, Any]]:
    """Yield the Spark properties that the Spark operator would set."""
    spec, metadata = app["spec"], app["metadata"]
    kubernetes = "spark.kubernetes"
    yield f"{kubernetes}.namespace", metadata["namespace"]
    yield f"{kubernetes}.container.image", spec["image"]
    yield f"{kubernetes}.container.image.pullPolicy", spec["imagePullPolicy"]
    yield f"{kubernetes}.submission.waitAppCompletion", "false"
    yield f"{kubernetes}.driver.pod.name", f"{metadata['name']}-driver"
    yield f"{kubernetes}.authenticate.driver.serviceAccountName", spec["driver"]["serviceAccount"]
    yield "spark.executor.instances", spec["executor"]["instances"]
    yield from spec["sparkConf"].items()
    for part in ("driver", "executor"):
        yield f"{kubernetes}.{part}.podTemplateFile", f"{TEMPLATES}/{part}.json"
        yield f"{kubernetes}.{part}.podTemplateContainerName", f"spark-kubernetes-{part}"
        yield f"{kubernetes}.{part}.request.cores", spec[part]["coreRequest"]
        yield f"spark.{part}.cores", spec[part]["cores"]
        yield f"spark.{part}.memory", spec[part]["memory"]
        yield f"{kubernetes}.{part}.label.{APP}", metadata["name"]
        yield f"{kubernetes}.{part}.label.{LAUNCHED}", "true"
        yield f"{kubernetes}.{part}.label.sparkoperator.k8s.io/submission-id", f"{metadata['uid']}-{attempt}"
    for key, value in metadata.get("labels", {}).items():
        yield f"{kubernetes}.driver.label.{key}", value


def account(namespace: str) -> list[Body]:
    """Return the service account and RBAC objects of the submission pod."""
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": ACCOUNT}
    group = "rbac.authorization.k8s.io/v1"
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": ACCOUNT}},
        {"apiVersion": group, "kind": "Role", "metadata": {"name": ACCOUNT}, "rules": RBAC_RULES},
        {
            "apiVersion": group,
            "kind": "RoleBinding",
            "metadata": {"name": ACCOUNT},
            "roleRef": role,
            "subjects": [{"kind": "ServiceAccount", "name": ACCOUNT, "namespace": namespace}],
        },
    ]


def main(namespace: str) -> None:
    cluster = Cluster(Path(os.environ["KUBECONFIG"]))
    cluster.guard()
    install_spark_crd(cluster)
    with SparkOperator(cluster, namespace), suppress(KeyboardInterrupt):
        signal.pause()


if __name__ == "__main__":
    main(*sys.argv[1:])
