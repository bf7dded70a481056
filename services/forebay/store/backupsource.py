"""What a backup of a Store contains."""

from forebay.api.v1alpha1 import Store
from forebay.backup.export import BackupSource
from forebay.msgstore.store import TRANSIENT
from forebay.store.backing.queuefolder import DATA
from forebay.store.queueing.storage import INDEXES


def backup_source(store: Store) -> BackupSource:
    """Select everything except what each start discards: transient messages and the on-disk message index."""
    return BackupSource(store, (f"{DATA}/{TRANSIENT}", f"{DATA}/{INDEXES}"), store.spec.storage.free_limit)
