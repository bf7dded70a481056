"""Applies the access revocations in a configuration change that is otherwise rejected or paused. No I/O.

Such a change may take access away or replace a password, but never adds a right. The functions compare the running
settings (`previous`) with the unapplied ones (`stated`), and return the access that both allow. Where the two cannot be
compared, they err on the side of less access. Applying the same unapplied settings again changes nothing.
"""
