"""gRPC servers: interception, limits on calls and connections, and health checks."""
