"""A message distribution system for Kubernetes with five gRPC services, configured by CRDs."""
