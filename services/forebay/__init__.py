"""A message distribution system for Kubernetes with five gRPC services, configured by CRDs."""

__version__ = "0.13.0"
