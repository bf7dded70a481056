"""Exceptions raised by the message store and the queue indexes."""


class MessageStoreError(Exception):
    """Base of all errors of this package."""


class DiskFullError(MessageStoreError):
    """A batch of writes does not fit on the disk, and none of it was stored.

    Space that is reserved for emergencies counts as free only for urgent writes. Free some space, and retry. This is
    also raised if a write fails for lack of file descriptors.
    """


class StoreFailedError(MessageStoreError):
    """A write or sync failed, so the state of the disk is unknown. Fatal: check the disk and restart."""


class StoreClosedError(MessageStoreError):
    """The store or its committer has been closed."""


class MessageTooLargeError(MessageStoreError):
    """A body exceeds the maximum length of a record."""


class SnapshotError(MessageStoreError):
    """An index snapshot is damaged or has another version. The store scans the message files instead."""


class FormatError(MessageStoreError):
    """A file has a newer or unknown format. Upgrade, or move the file out of the directory."""
