"""Applies only the revocations of a configuration change that is rejected or paused. No I/O.

Such a change may take access away, but never grants any. Each function gets the running settings (`previous`) and the
unapplied ones (`stated`), and returns the access that both allow. It returns less where the two cannot be compared.
Calling it again with the same unapplied settings changes nothing.
"""
