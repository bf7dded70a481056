"""The annotations with which an administrator instructs the operator."""

PAUSED = "forebay.dev/paused"
"""Annotation that suspends the reconciliation of a resource while its value is `true`."""
BACKUP_NOW = "forebay.dev/backup-now"
"""Annotation that requests a backup from a ScheduledBackup. Set a new value to request another one."""
PURGE = "forebay.dev/purge"
"""Annotation on a Spill that requests the immediate removal of deleted services' Redis keys.

Its value is the UIDs of those services, separated by commas.
"""
ARGO_CD_OPTIONS = {
    "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
    # Otherwise a retained claim would leave the application out of sync.
    "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
}
"""Annotations that keep Argo CD from deleting a PersistentVolumeClaim after its StatefulSet is gone."""
