"""What can go wrong between the plugin and a cluster.

CliError
└── KubectlError        kubectl is missing, or said no
    ├── ForbiddenError  the cluster knows us, and does not let us do this
    ├── NotFoundError   the cluster has no such object
    └── ClusterError    the cluster is not reached
"""

import re

from forebay.cli.errors import MISUSED, UNREACHABLE, CliError

FORBIDDEN = re.compile(r"\(Forbidden\)|is forbidden: ")
NOT_FOUND = re.compile(r"\(NotFound\)")
UNKNOWN_KIND = re.compile(r"doesn't have a resource type|no matches for kind")
UNREACHABLE_PATTERN = re.compile(
    r"connection to the server|Unable to connect|\(Unauthorized\)|must be logged in|getting credentials|"
    r"in configuration|context \S+ does not exist|i/o timeout|deadline exceeded|\(ServiceUnavailable\)|"
    r"stat \S+: no such file"
)
NOISE = re.compile(r"[EWI]\d{4} |Warning: ")
PREFIX = re.compile(r"^(error: |Error from server \(\w+\): )")
INSTALL_REMEDY = "Install Forebay in this cluster: helm install forebay charts/forebay"
RBAC_REMEDY = "Ask a cluster administrator for this permission; `kubectl auth can-i --list` shows yours."
CONTEXT_REMEDY = "Check that this is the right cluster: `kubectl config current-context`, --context and --kubeconfig."


class KubectlError(CliError):
    """There is no kubectl, or it ended with an error; the message is its own."""


class ForbiddenError(KubectlError):
    """The user of the kubeconfig may not do this."""


class NotFoundError(KubectlError):
    """The cluster has no object of this name, or does not know its kind."""

    status = MISUSED


class ClusterError(KubectlError):
    """The API server cannot be reached, or not as anybody it knows."""

    status = UNREACHABLE


def parse_failure(stderr: str) -> KubectlError:
    """What kubectl's standard error means."""
    line = last_error_line(stderr)
    message = PREFIX.sub("", line)
    if UNKNOWN_KIND.search(line):
        return NotFoundError(message, INSTALL_REMEDY)
    if FORBIDDEN.search(line):
        return ForbiddenError(message, RBAC_REMEDY)
    if UNREACHABLE_PATTERN.search(line):
        return ClusterError(message, CONTEXT_REMEDY)
    return NotFoundError(message) if NOT_FOUND.search(line) else KubectlError(message)


def last_error_line(stderr: str) -> str:
    """The last line that tells something; entries of a log and warnings only where there is nothing else."""
    lines = [line.strip() for line in stderr.splitlines() if line.strip()]
    plain = [line for line in lines if not NOISE.match(line)] or lines
    return plain[-1] if plain else "kubectl failed without an error message"
