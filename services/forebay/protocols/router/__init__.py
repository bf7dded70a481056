"""Logic shared by the Router and its clients: addresses, messages, sequencing and flow control.

A Router thread is a named message endpoint in a client process. It is not an OS thread.

Only `endpoint` does I/O: it has tasks, a thread pool and the framing of sockets.
"""
