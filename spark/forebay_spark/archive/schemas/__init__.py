"""Defines, versions and fills the columns of a Delta table that are derived from message bodies."""
