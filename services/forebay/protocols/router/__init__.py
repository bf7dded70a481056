"""Logic shared by the Router and its clients: addresses, messages, sequencing and flow control.

Only `endpoint` does I/O: it has tasks, a thread pool and the framing of sockets.
"""
