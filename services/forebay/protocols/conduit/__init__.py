"""The conduit protocol, shared by the service and the client library. Only `transport` uses sockets.

Begin with `node`, then read `session`, `conduits` and `declarations`. Terms:

- sample: one published message.
- peer: another node with which this node has a session. A device is a peer with its own identity and rights.
- zhe: the C implementation of this protocol for small devices.
- conduit: a numbered channel that carries samples in order, to one peer or to the multicast group.
- declaration: a node's announcement of a resource, publisher, subscriber or selection.
- resource: a URI with a numeric ID. A selection is a URI pattern with an ID.
- position: the index of a sample among all samples of its publisher.
- extras: the protocol extensions that two nodes negotiate.
- SYNCH, ACKNACK: a sender's request for an acknowledgement, and the receiver's answer.
- housekeeping: the periodic step that runs timers and sends what is due.
"""
