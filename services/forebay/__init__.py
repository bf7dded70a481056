"""Forebay: message distribution services for Kubernetes."""
