"""Rules that a Store and its clients share."""
