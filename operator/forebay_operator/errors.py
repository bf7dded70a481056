"""The operator's exceptions.

OperatorError
├── SettingsFileError        the settings file is unreadable or invalid
├── KubeError                the API server refused a request, or did not answer
│   ├── NotFoundError        404
│   ├── ConflictError        409: concurrent modification
│   ├── ForbiddenError       403
│   ├── NamespaceTerminatingError  403: the namespace is being deleted
│   ├── InvalidError         400 and 422: invalid request
│   └── UnavailableError     no answer, 401, 429 or 5xx, after all retries
├── LeadershipLostError      another operator took over
├── PendingError             a deleted object has not disappeared yet
├── PostponedError           the rest of an apply may still arrive
└── ReconcileError           a resource cannot be reconciled; carries the reason for its condition
    ├── AuthorityError       a CA's Secret is unusable
    ├── NameTakenError       an object with the required name has another owner
    ├── NotGrantedError      a Store does not admit a resource of another namespace
    └── MissingError         a referenced object does not exist
"""


class OperatorError(Exception):
    """Base class of the operator's errors."""


class SettingsFileError(OperatorError):
    """The settings file is unreadable or invalid."""


class PendingError(OperatorError):
    """A reconcile must wait for Kubernetes to finish deleting an object. The reconcile is retried later."""


class PostponedError(OperatorError):
    """A reconcile is postponed because more objects of the same `kubectl apply` may arrive. This is not a failure."""

    def __init__(self, seconds: float) -> None:
        super().__init__(f"postponed by {seconds:.1f} s")
        self.seconds = seconds


class LeadershipLostError(OperatorError):
    """Another operator has taken over the leader Lease."""


class KubeError(OperatorError):
    """The API server refused a request, or did not answer."""

    def __init__(self, action: str, status: int, message: str) -> None:
        """Create the error for a failed request.

        `action` is e.g. `patch secrets default/hub`. `status` is the HTTP status, or 0 if there was no response.
        """
        super().__init__(f"{action}: {status or 'no answer'}: {message}")
        self.action = action
        self.status = status


class NotFoundError(KubeError):
    """The object or its kind does not exist."""


class ConflictError(KubeError):
    """The object was modified concurrently: read it again and retry."""


class ForbiddenError(KubeError):
    """The operator's service account lacks a permission."""


class NamespaceTerminatingError(KubeError):
    """An object cannot be created because its namespace is being deleted."""


class InvalidError(KubeError):
    """The request is invalid, so a retry cannot succeed."""


class UnavailableError(KubeError):
    """Every attempt got no usable answer, or returned 401, 429 or 5xx.

    It is also raised for a write after the operator has lost its leadership.
    """

    retry_after: float = 0.0
    """Seconds that the API server asked to wait."""


class ReconcileError(OperatorError):
    """A resource cannot be reconciled at present."""

    def __init__(self, reason: str, message: str) -> None:
        """Create the error. `reason` and `message` appear in the resource's Ready condition."""
        super().__init__(message)
        self.reason = reason


class AuthorityError(ReconcileError):
    """The Secret of a certificate authority is unusable."""

    def __init__(self, namespace: str, problem: str) -> None:
        super().__init__(
            "AuthorityDamaged",
            f"the CA of namespace {namespace} is unusable ({problem}): restore its Secret, or delete it to "
            "reissue all certificates",
        )


class NameTakenError(ReconcileError):
    """An object with the required name belongs to another owner."""

    def __init__(self, kind: str, name: str) -> None:
        super().__init__("NameTaken", f"{kind} {name} exists and belongs to another owner; rename or delete it")


class NotGrantedError(ReconcileError):
    """A resource uses a Store in another namespace in a way that the Store's `spec.grants` does not allow."""

    def __init__(self, message: str) -> None:
        super().__init__("NotGranted", message)


class MissingError(ReconcileError):
    """An object that the resource refers to does not exist or is unusable."""
