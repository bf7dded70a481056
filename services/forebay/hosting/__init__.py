"""Runs services: one in a Kubernetes pod, or several in a local process."""
