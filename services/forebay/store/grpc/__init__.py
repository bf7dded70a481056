"""gRPC: translates the calls of StoreService to calls of the broker core."""
