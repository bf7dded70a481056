"""On-disk formats of the feed log, which records accepted articles and the peers that still need each one.

Begin with `log_segment`. Terms:

- seq: the sequence number of an accepted article.
- segment: a file with the records of 16,384 consecutive sequence numbers.
- slot: the position of a sequence number within its segment.
- release: to record that a peer no longer needs an article.
"""
