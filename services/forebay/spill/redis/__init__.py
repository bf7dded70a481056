"""Access to Redis: URLs, connections, server checks, Sentinel and cluster support, and Lua scripts.

The redis-py library supplies the protocol, TLS and the Sentinel commands. This package does its own pipelining and
cluster routing, because redis-py's clients pick connections and reconnect without telling the caller.

The queues must know which connection they use, for two reasons. A lease on a queue is valid only on the Redis process
that granted it. And WAITAOF, which waits for a disk sync, covers only the writes sent on the same connection.
"""
