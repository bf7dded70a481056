"""Runs the archive job: its options, its passes over the queues, the archiver of each queue, and its status."""
