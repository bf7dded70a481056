"""Reconciles Compactions and follows their runs."""
