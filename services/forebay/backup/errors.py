"""Errors of backup and restore."""

from forebay.common.errors import ForebayError


class BackupError(ForebayError):
    """A backup or a restore cannot be completed."""


class ArchiveError(BackupError):
    """An archive is truncated, damaged, unsafe or of an unknown format."""


class TargetExistsError(BackupError):
    """A restore would overwrite data."""


class LocationError(BackupError):
    """A location in object storage cannot be used until a setting changes."""
