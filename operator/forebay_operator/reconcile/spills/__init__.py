"""Reconciles Spills."""
