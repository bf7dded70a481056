"""Runs the archive job: its options, its rounds, the archiver of each queue, and its status."""
