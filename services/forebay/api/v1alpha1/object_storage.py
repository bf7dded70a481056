"""The credentials with which a resource's pods reach object storage."""

from typing import ClassVar, Self

from pydantic import model_validator
from pydantic_core import PydanticCustomError

from forebay.api.model import Model
from forebay.api.rules import ClusterRule, Transition, error_context
from forebay.api.v1alpha1.metadata import NamedSecret
from forebay.api.values import Flag

_NO_CREDENTIALS = ("secretRef", "is required; set it, or set workloadIdentity to true")


class ObjectStorage(Model):
    """Endpoint and credentials for S3, Azure Blob Storage or Google Cloud Storage."""

    transitions: ClassVar[tuple[Transition, ...]] = (
        ClusterRule("has(self.secretRef) || (has(self.workloadIdentity) && self.workloadIdentity)", *_NO_CREDENTIALS),
    )

    secret_ref: NamedSecret | None = None
    """Secret whose keys become environment variables, such as `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`,
    `AZURE_STORAGE_ACCOUNT_KEY` or `GOOGLE_SERVICE_ACCOUNT_KEY`. `ca.crt` holds the server's private CA.
    """
    workload_identity: Flag | None = None
    """Whether to use the cloud identity of the account in `spec.pod.serviceAccountName`, which needs no Secret."""

    @property
    def secret_name(self) -> str:
        """The name of the Secret, or an empty string."""
        return self.secret_ref.name if self.secret_ref else ""

    @model_validator(mode="after")
    def check_credentials(self) -> Self:
        """Raise a validation error if there is neither a Secret nor an identity."""
        if not (self.secret_ref or self.workload_identity):
            raise PydanticCustomError("rules", "{text}", error_context([_NO_CREDENTIALS]))
        return self
