"""The write-ahead log that all queues of a Store share, so that a commit needs only one record and one sync.

Begin with `records` for the format, then read `log` and `logged_index`. The package uses these terms:

- section: the part of one log record that holds the changes of one queue index.
- young entries: the newest entries of a queue index, which are kept in memory apart from its segments.
- weight: a record's size in bytes, plus a fixed amount per item to account for the cost of replaying it.
- trim: to copy the data that is still needed out of old log files, and then delete those files.
"""
