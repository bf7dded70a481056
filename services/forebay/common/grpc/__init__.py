"""gRPC channels, and the limits, heartbeats and error mapping that clients share with servers."""
