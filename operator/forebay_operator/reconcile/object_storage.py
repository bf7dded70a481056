"""Checks the object-storage Secret of a ScheduledBackup or a Compaction."""

from forebay.api.v1alpha1 import Compaction
from forebay.api.v1alpha1.scheduledbackup import ScheduledBackup
from forebay.api.v1alpha1.workload import CA_KEY, CaReference, CaSource
from forebay.runtime.s3.access import unset_keys
from forebay_operator.errors import MissingError, ReconcileError
from forebay_operator.reconcile.secret_store import SecretStore, secret_bytes, secret_data


async def check_storage_secret(
    secrets: SecretStore, owner: Compaction | ScheduledBackup, *, needs_keys: bool = True
) -> list[CaSource]:
    """Return the Secret's private CA, if it has one. Raises `ReconcileError` if the credentials are missing."""
    spec = owner.spec
    if spec.object_storage is None:
        if needs_keys:
            raise ReconcileError("Invalid", "an S3 URI needs credentials: name a Secret in spec.objectStorage")
        return []
    name = spec.object_storage.secret_ref.name
    where = f"Secret {name} (spec.objectStorage.secretRef)"
    found = await secrets.find(owner.metadata.namespace, name)
    if found is None:
        raise MissingError("SecretMissing", f"{where} does not exist; create it")
    variables = {**secret_data(found), **(spec.pod.variables if spec.pod else {})}
    if needs_keys and (absent := unset_keys(variables)):
        raise MissingError("SecretMissing", f"{where} has no value for {' and '.join(absent)}; add it")
    return [CaSource(secret_ref=CaReference(name=name))] if secret_bytes(found).get(CA_KEY, b"").strip() else []
