"""Decides which settings the policies of a Store give a queue or exchange. No I/O."""
