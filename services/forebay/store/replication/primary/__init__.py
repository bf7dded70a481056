"""The primary's side of replication, as described in docs/contributing/store-replication.md."""
