"""Spark jobs for Forebay: spill compaction, outcome log compaction, feed reports and message store verification."""
