"""Message store verification: checksums, reference counts and garbage."""
