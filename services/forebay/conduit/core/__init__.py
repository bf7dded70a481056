"""Sans-I/O protocol core of a conduit node, shared by the service and the client library: no sockets, clock or
tasks.
"""
