"""The router service, which delivers messages between named endpoints in client processes, with flow control.

Begin with `switch`, which routes every message, then read `attachment` and `links`. Terms:

- thread, or Router thread: a named message endpoint in a client process. It is not an OS thread.
- attachment: the connection of one client process to the router.
- domain: a set of routers that share one namespace of thread names. These routers are called peers.
- parcel: a batch of messages from one sender to one recipient.
- receipt: a report that tells a sender whether its messages were delivered.
- signal: a flow control message, such as a request to pause.
- freight: the parcels, receipts and signals in one request or response.
- output queue: the queue of outgoing traffic to one process or linked router.
- job: a load-balanced message, which goes to only one member of a group of threads.
- obituary: a notice that a process has crashed.
- cut: a period in which two routers had no link.
"""
