"""Addresses, and the choice of a proxy."""
