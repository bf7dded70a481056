"""Checks the object-storage Secret of a ScheduledBackup or a Compaction."""

from forebay.api.v1alpha1 import Compaction
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup
from forebay.api.v1alpha1.workload import CA_KEY, CaReference, CaSource
from forebay.common.bucket_uris import is_azure_or_google
from forebay.common.object_storage.access import unset_keys
from forebay.common.object_storage.clouds import check_credentials
from forebay_operator.errors import MissingError, ReconcileError
from forebay_operator.reconcile.secret_store import SecretStore, secret_bytes
from forebay_operator.resources.object_storage import storage_credentials


async def check_storage_secret(
    secrets: SecretStore, owner: Compaction | ScheduledBackup, *, needs_keys: bool = True
) -> list[CaSource]:
    """Check the Secret with the object storage credentials of a Compaction or ScheduledBackup.

    Return a reference to the private CA in that Secret, if it has one. Raises `ReconcileError` if the named Secret does
    not exist, or if `needs_keys` is True and the credentials are missing.
    """
    spec = owner.spec
    if spec.object_storage is None:
        if needs_keys:
            remedy = "name a Secret in spec.objectStorage, or set its workloadIdentity"
            raise ReconcileError("Invalid", f"{spec.location} needs credentials: {remedy}")
        return []
    if not (name := spec.object_storage.secret_name):
        return []
    where = f"Secret {name} (spec.objectStorage.secretRef)"
    found = await secrets.find(owner.metadata.namespace, name)
    if found is None:
        raise MissingError("SecretMissing", f"{where} does not exist; create it")
    identity = storage_credentials(spec.object_storage, spec.location).variables
    stored = {key: value.decode(errors="replace") for key, value in secret_bytes(found).items()}
    variables = {**stored, **identity, **(spec.pod.variables if spec.pod else {})}
    if needs_keys and is_azure_or_google(spec.location):
        try:
            check_credentials(spec.location, variables)
        except ValueError as error:
            raise MissingError("SecretMissing", f"{where}: {error}") from None
    elif needs_keys and (absent := unset_keys(variables)):
        raise MissingError("SecretMissing", f"{where} has no value for {' and '.join(absent)}; add it")
    return [CaSource(secret_ref=CaReference(name=name))] if secret_bytes(found).get(CA_KEY, b"").strip() else []
