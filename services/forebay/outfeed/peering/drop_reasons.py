"""The reasons for which a peer's articles are dropped, as counters and the outcome log name them."""

EXPIRED = "limit-age"
OVER_LIMIT = "limit-article-bytes"
OVER_ENTRY_LIMIT = "limit-bytes"
DISK_FULL = "disk-full"
PURGED = "purged"
WITHDRAWN = "withdrawn"
