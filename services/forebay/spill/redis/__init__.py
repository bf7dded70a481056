"""Redis transport: URLs, connections, server checks, Sentinel and cluster topologies, and Lua scripts.

redis-py implements the protocol, TLS and the Sentinel commands. Pipelining and cluster routing are our own, because
redis-py's clients choose the connection, and reconnect, without the caller knowing. Spools need to know: a lease is
valid only on the server process (`run_id`) that granted it, and WAITAOF covers only the writes of its own connection.
"""
