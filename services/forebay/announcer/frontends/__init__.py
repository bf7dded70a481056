"""The client-facing HTTP, UDP and gRPC frontends, and the announce handler that they share."""
