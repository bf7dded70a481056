"""The plugin's exceptions, and their derivation from kubectl's error output.

CliError
└── KubectlError        kubectl is missing or failed
    ├── ForbiddenError  the user lacks a permission
    ├── NotFoundError   the object or kind does not exist
    └── ClusterError    the cluster is unreachable
"""

import re

from forebay.cli.errors import UNREACHABLE, USAGE_ERROR, CliError

FORBIDDEN = re.compile(r"\(Forbidden\)|is forbidden: ")
NOT_FOUND = re.compile(r"\(NotFound\)")
UNKNOWN_KIND = re.compile(r"doesn't have a resource type|no matches for kind")
UNREACHABLE_PATTERN = re.compile(
    r"connection to the server|Unable to connect|\(Unauthorized\)|must be logged in|getting credentials|"
    r"in configuration|context \S+ does not exist|i/o timeout|deadline exceeded|\(ServiceUnavailable\)|"
    r"stat \S+: no such file"
)
POLICY = re.compile(r"(failed|exceeded) quota|usage per |violates PodSecurity|denied (the )?request")
NOISE = re.compile(r"[EWI]\d{4} |Warning: ")
PREFIX = re.compile(r"^(error: |Error from server \(\w+\): )")
INSTALL_REMEDY = "Install Forebay in this cluster: helm install forebay charts/forebay"
RBAC_REMEDY = "Ask a cluster administrator for this permission; `kubectl auth can-i --list` shows yours."
POLICY_REMEDY = "Change the request, or the namespace's quota or admission policy."
CONTEXT_REMEDY = "Check that this is the right cluster: `kubectl config current-context`, --context and --kubeconfig."


class KubectlError(CliError):
    """kubectl is missing or failed. The message is kubectl's own."""


class ForbiddenError(KubectlError):
    """The kubeconfig's user lacks a permission."""


class NotFoundError(KubectlError):
    """The object or its kind does not exist."""

    status = USAGE_ERROR


class ClusterError(KubectlError):
    """The API server is unreachable, or authentication failed."""

    status = UNREACHABLE


def parse_failure(stderr: str) -> KubectlError:
    """Convert kubectl's standard error to an exception with a remedy."""
    line = last_error_line(stderr)
    message = PREFIX.sub("", line)
    if UNKNOWN_KIND.search(line):
        return NotFoundError(message, INSTALL_REMEDY)
    if POLICY.search(line):
        return KubectlError(message, POLICY_REMEDY)
    if FORBIDDEN.search(line):
        return ForbiddenError(message, RBAC_REMEDY)
    if UNREACHABLE_PATTERN.search(line):
        return ClusterError(message, CONTEXT_REMEDY)
    return NotFoundError(message) if NOT_FOUND.search(line) else KubectlError(message)


def last_error_line(stderr: str) -> str:
    """Return the last line of kubectl's error output that is neither a log entry nor a warning.

    If there are only such lines, return the last of them.
    """
    lines = [line.strip() for line in stderr.splitlines() if line.strip()]
    plain = [line for line in lines if not NOISE.match(line)] or lines
    return plain[-1] if plain else "kubectl failed without an error message"
