"""Tracker wire formats: bencoding, HTTP queries and responses, and UDP packets. No I/O."""
