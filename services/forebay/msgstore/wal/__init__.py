"""The write-ahead log that all queues of a Store share, so that a commit is one record and one sync."""
