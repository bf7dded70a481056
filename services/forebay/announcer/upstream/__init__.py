"""HTTP and UDP clients for upstream trackers."""
