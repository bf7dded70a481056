"""The conduit service: reliable publish/subscribe over UDP unicast and multicast, for lossy networks.

This package puts a gRPC interface and Redis storage around the protocol in `forebay.protocols.conduit`, which it calls
the core. Begin with `service.py`, and then read `node.py`.

Terms:

- A sample is one published payload, and a resource is the URI that it is published under.
- A peer is another node, reached over UDP or TCP. A client is a program that uses this node over gRPC.
- An attachment is one client's session, which owns that client's declarations.
- A spool is the queue in Redis in which a publisher's samples wait while its transmit window is full.
- A durable subscription stores samples in Redis until a consumer acknowledges them.
"""
