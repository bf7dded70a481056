"""The annotations with which an administrator instructs the operator."""

PAUSED = "forebay.dev/paused"
"""With the value `true`, it suspends the reconciliation of a resource."""
BACKUP_NOW = "forebay.dev/backup-now"
"""On a ScheduledBackup: every new value starts a backup."""
PURGE = "forebay.dev/purge"
"""On a Spill: the UIDs of deleted services to purge now, separated by commas."""
