"""What a backup of a Store contains."""

from forebay.api.v1alpha1 import Store
from forebay.backup.export import BackupSource
from forebay.msgstore.store import TRANSIENT
from forebay.store.backing.queuefolder import DATA
from forebay.store.queueing.storage import INDEXES
from forebay.store.standby import statefile
from forebay.store.standby.volume import RETAINED

EXCLUDED = (f"{DATA}/{TRANSIENT}", f"{DATA}/{INDEXES}", statefile.NAME, RETAINED)
"""What each start discards, and what belongs to one replica: a restored Store is a new cluster."""


def backup_source(store: Store) -> BackupSource:
    """Select the Store's durable data."""
    return BackupSource(store, EXCLUDED, store.spec.storage.free_limit)
