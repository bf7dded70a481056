"""The conduit protocol, shared by the service and the client library. It uses no sockets, clock or tasks."""
