"""Derives the credentials that a container needs from a resource's `objectStorage` settings."""

from forebay.api.pods.container import StorageCredentials
from forebay.api.v1alpha1 import ObjectStorage
from forebay.common.bucket_uris import is_azure, is_in_bucket
from forebay.common.object_storage.clouds import identity_variables


def storage_credentials(storage: ObjectStorage | None, location: str) -> StorageCredentials:
    """Return how a pod authenticates to the object storage at `location`.

    The result names the Secret with the credentials, and has the settings for a workload identity if one is used.
    """
    if storage is None:
        return StorageCredentials()
    if not (storage.workload_identity and is_in_bucket(location)):
        return StorageCredentials(storage.secret_name)
    return StorageCredentials(storage.secret_name, identity_variables(location), is_azure(location))
