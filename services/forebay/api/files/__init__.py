"""Reads manifests from files, without the resource models."""
